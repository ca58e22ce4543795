package login

import (
	"bytes"

	"rsc.io/qr"
)

// QRCode returns the rows of the QR code of a text, with 1 for a dark module and 0 for a
// light one, without the quiet zone.
func QRCode(text string) (rows []string, _ error) {
	code, err := qr.Encode(text, qr.M)
	if err != nil {
		return nil, err
	}
	for y := range code.Size {
		row := bytes.Repeat([]byte("0"), code.Size)
		for x := range row {
			if code.Black(x, y) {
				row[x] = '1'
			}
		}
		rows = append(rows, string(row))
	}
	return rows, nil
}
