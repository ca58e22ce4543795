// Package xlsx streams the raw cells of a workbook (ECMA-376) as it decompresses the file. It keeps only the shared
// strings in memory, and interprets neither cell formats nor formulas. A "part" is one file in the workbook's ZIP
// archive.
//
// The package exists because excelize, which writes our workbooks, holds a whole sheet in memory and takes five times
// as long to read it: 13 s for a million rows. The tests compare the results of the two readers.
//
//	book, err := xlsx.Open(file, 1<<30)
//	err = book.Rows(book.Sheets[0], func(number int, cells []string) bool { ... })
package xlsx

import (
	"archive/zip"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/klauspost/compress/flate"
)

// Size limits for a workbook.
const (
	maxParts     = 1000
	maxName      = 256       // bytes in the name of a part (a file in the ZIP archive)
	maxRelations = 1000      // relationships per part
	maxRowText   = 128 << 10 // bytes per row; Excel allows 32,767 characters per cell
	maxSheets    = 50
	maxColumns   = 200     // highest column that may have a value
	maxText      = 1 << 20 // bytes in a cell, a shared string, or a part that lists other parts
	// maxPasses limits the total number of bytes read, as a multiple of the limit on the decompressed size. Without
	// this limit, a small file could cause unbounded work: any number of cells can refer to one long shared string, and
	// all sheets can refer to the same file in the archive.
	maxPasses = 4
)

// ErrTooLarge is wrapped by the errors that report an exceeded limit.
var ErrTooLarge = errors.New("too large")

// Book is an open workbook. It is not safe for concurrent use.
type Book struct {
	Sheets []Sheet

	parts  map[string]*zip.File // keyed by lower-case name
	shared sharedTexts
	budget int64 // bytes that may still be read
}

// Sheet is one sheet of a workbook.
type Sheet struct {
	Name string
	part string
}

// Open opens a workbook. It returns an error that wraps ErrTooLarge if the workbook decompresses to more than limit
// bytes.
func Open(file *io.SectionReader, limit int64) (*Book, error) {
	z, err := zip.NewReader(file, file.Size())
	if err != nil {
		return nil, err
	}
	z.RegisterDecompressor(zip.Deflate, flate.NewReader) // faster than the standard library's
	b, size := &Book{parts: map[string]*zip.File{}, budget: maxPasses * limit}, int64(0)
	for _, f := range z.File {
		size += int64(min(f.UncompressedSize64, uint64(limit)+1)) // package zip enforces the declared size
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
		return errors.New("the workbook uses the 1904 date system: save it as CSV")
	}
	for _, s := range workbook.Sheets {
		b.Sheets = append(b.Sheets, Sheet{s.Name, related[s.ID]})
	}
	if texts := related["sharedStrings"]; b.parts[texts] != nil {
		return b.scan(texts, b.shared.read)
	}
	return nil
}

// relations returns the names of the parts (files in the workbook) that the given part refers to. The map holds each
// name under two keys: the relationship ID and the last path element of the relationship type.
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
		return fmt.Errorf("the workbook part %.60q is missing", part)
	}
	r, err := f.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	return with(r)
}

// decode unmarshals a small XML file from the workbook's ZIP archive. For files that may be large, use Book.scan
// instead.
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
