package login

import (
	"bytes"

	"rsc.io/qr"
)

// QRCode encodes text as a QR code and returns its rows without the quiet zone. In each row, '1' is a dark module and
// '0' a light module.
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
