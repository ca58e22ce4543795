// Package xlsx reads the raw cells of a workbook (ECMA-376) while it unpacks them. It keeps only
// the shared texts in memory, and knows neither formats nor formulas.
//
// It exists because excelize, which writes our workbooks, holds a whole sheet in memory and takes
// five times as long: 13 s for a million rows. The tests compare what the two read.
//
//	book, err := xlsx.Open(file, 1<<30)
//	err = book.Rows(book.Sheets[0], func(number int, cells []string) bool { ... })
package xlsx

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// Bounds of a workbook.
const (
	maxParts     = 1000
	maxName      = 256       // bytes of the name of a part
	maxRelations = 1000      // of one part
	maxRowText   = 128 << 10 // bytes of all cells of a row; Excel allows a cell 32,767 characters
	maxSheets    = 50
	maxColumns   = 200     // that have a value
	maxText      = 1 << 20 // bytes of a cell, of a shared text, or of a part that lists others
	// maxPasses is how often its unpacked size may be read. Any number of cells can name one long
	// text, and all sheets one part.
	maxPasses = 4
)

// ErrTooLarge is wrapped by the errors about a bound.
var ErrTooLarge = errors.New("too large")

// Book is an open workbook. It is not safe for concurrent use.
type Book struct {
	Sheets []Sheet

	parts  map[string]*zip.File // by their names in lower case
	shared sharedTexts
	budget int64 // bytes that may still be read
}

// Sheet is one sheet of a workbook.
type Sheet struct {
	Name string
	part string
}

// Open opens a workbook that unpacks to at most limit bytes.
func Open(file []byte, limit int64) (*Book, error) {
	z, err := zip.NewReader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	b, size := &Book{parts: map[string]*zip.File{}, budget: maxPasses * limit}, int64(0)
	for _, f := range z.File {
		size += int64(min(f.UncompressedSize64, uint64(limit)+1)) // package zip stops a part that has more than it says
		if size > limit || len(z.File) > maxParts {
			return nil, fmt.Errorf("%w: it unpacks to more than %d MB or %d parts", ErrTooLarge, limit>>20, maxParts)
		}
		if len(f.Name) > maxName {
			return nil, fmt.Errorf("%w: a part has a name of more than %d bytes", ErrTooLarge, maxName)
		}
		b.parts[strings.ToLower(strings.ReplaceAll(f.Name, `\`, "/"))] = f
	}
	root, err := b.relations("")
	if err != nil {
		return nil, err
	}
	return b, b.readWorkbook(root["officeDocument"])
}

func (b *Book) readWorkbook(part string) error {
	var workbook struct {
		Properties struct {
			Date1904 bool `xml:"date1904,attr"`
		} `xml:"workbookPr"`
		Sheets []struct {
			Name string `xml:"name,attr"`
			ID   string `xml:"id,attr"`
		} `xml:"sheets>sheet"`
	}
	related, err := b.relations(part)
	switch err = cmp.Or(err, b.decode(part, &workbook)); {
	case err != nil:
		return err
	case len(workbook.Sheets) > maxSheets:
		return fmt.Errorf("%w: more than %d sheets", ErrTooLarge, maxSheets)
	case workbook.Properties.Date1904: // raw dates would be four years early
		return errors.New("it counts its dates from 1904: save it as CSV")
	}
	for _, s := range workbook.Sheets {
		b.Sheets = append(b.Sheets, Sheet{s.Name, related[s.ID]})
	}
	if texts := related["sharedStrings"]; b.parts[texts] != nil {
		return b.scan(texts, b.shared.read)
	}
	return nil
}

// relations returns the parts that a part refers to, by id and by the last word of their type.
func (b *Book) relations(part string) (map[string]string, error) {
	var list struct {
		Relationship []struct {
			ID     string `xml:"Id,attr"`
			Type   string `xml:",attr"`
			Target string `xml:",attr"`
		}
	}
	dir, name := path.Split(part)
	if err := b.decode(dir+"_rels/"+name+".rels", &list); err != nil {
		return nil, err
	}
	if len(list.Relationship) > maxRelations {
		return nil, fmt.Errorf("%w: more than %d relationships", ErrTooLarge, maxRelations)
	}
	related := map[string]string{}
	for _, r := range list.Relationship {
		target, absolute := strings.CutPrefix(strings.ToLower(r.Target), "/")
		if !absolute {
			target = path.Join(dir, target)
		}
		related[r.ID], related[path.Base(r.Type)] = target, target
	}
	return related, nil
}

func (b *Book) read(part string, with func(io.Reader) error) error {
	f := b.parts[part]
	if f == nil {
		return fmt.Errorf("it lacks the part %.60q", part)
	}
	r, err := f.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	return with(r)
}

// decode reads a small part, scan one of any size.
func (b *Book) decode(part string, into any) error {
	return b.read(part, func(r io.Reader) error { return xml.NewDecoder(io.LimitReader(r, maxText)).Decode(into) })
}

func (b *Book) scan(part string, with func(*scanner)) error {
	return b.read(part, func(r io.Reader) error {
		s := newScanner(r, &b.budget)
		with(s)
		return s.err
	})
}
