package deck

import (
	"bytes"
	"io"
)

const (
	// pieceBytes is how much of a large CSV file is in memory at a time.
	pieceBytes = 2 * maxRowBytes
	// maxWhole limits workbooks and UTF-16 files, which are read into memory as a whole.
	maxWhole = 256 << 20
)

// openLarge is like [open], but reads a CSV file in pieces. The first piece determines the layout.
func openLarge(file *io.SectionReader, l *finder) (table, heading, error) {
	first, err := (&pieces{file: file}).next()
	if err != nil {
		return nil, heading{}, err
	}
	if _, encoding := decode(first); encoding == "UTF-16" || bytes.HasPrefix(first, []byte("PK\x03\x04")) {
		if file.Size() > maxWhole {
			return nil, heading{}, tooMany(maxWhole, "bytes in XLSX or UTF-16")
		}
		whole := make([]byte, file.Size())
		if _, err := file.ReadAt(whole, 0); err != nil {
			return nil, heading{}, err
		}
		return open(whole, l)
	}
	rows, head, err := open(first, l)
	for _, s := range separators() {
		if s.name == head.reading.Separator {
			rows = linesOf(func() io.Reader { return &pieces{file: file} }, s.char)
		}
	}
	return rows, head, err
}

// pieces reads a text file as UTF-8.
type pieces struct {
	file   *io.SectionReader
	offset int64
	text   bytes.Reader // the rest of the current piece
}

// next returns the next whole lines of the file, without decoding them.
func (p *pieces) next() ([]byte, error) {
	piece := make([]byte, min(p.file.Size()-p.offset, pieceBytes))
	if n, err := p.file.ReadAt(piece, p.offset); n < len(piece) {
		return nil, err
	}
	if end := bytes.LastIndexByte(piece, '\n'); len(piece) == pieceBytes && end >= 0 {
		piece = piece[:end+1]
	}
	p.offset += int64(len(piece))
	return piece, nil
}

func (p *pieces) Read(b []byte) (int, error) {
	for p.text.Len() == 0 && p.offset < p.file.Size() {
		piece, err := p.next()
		if err != nil {
			return 0, err
		}
		text, _ := decode(piece)
		p.text.Reset(plainFormulas(text))
	}
	return p.text.Read(b)
}
