package tabular

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"tandem/node/office/tabular/internal/xlsx"
)

// Limits on every file. Each kind of file also limits its size and its number of rows.
const (
	MaxRowBytes = 1 << 20 // package csv allocates 40 bytes for each separator in a row
	MaxColumns  = 200
	MaxTitles   = 50 // rows above the header row

	// maxHead is how much of a stream is kept, so that its first rows can be read several times.
	maxHead = 4 * MaxRowBytes
	// maxWorkbook limits the size of a workbook. Excel's largest sheet, with a million rows, needs a fraction of it.
	maxWorkbook = 256 << 20
	// A malicious workbook of a few kilobytes can expand to any size, while real workbooks expand about tenfold.
	maxUnpacked  = 1 << 30
	maxExpansion = 50
	anyUnpacked  = 16 << 20 // allowed for any file, however small
)

// ErrUnreadable is wrapped by every error about the contents of a file.
var ErrUnreadable = errors.New("cannot read the file")

// ErrTooLarge is wrapped in addition to [ErrUnreadable] when a file exceeds a limit.
var ErrTooLarge = xlsx.ErrTooLarge

// Unreadable returns an error about the contents of a file. It wraps [ErrUnreadable] and the operand of a %w.
func Unreadable(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrUnreadable, fmt.Errorf(format, args...))
}

// TooMany returns the error for a file that has more than the given number of something.
func TooMany(most int, what string) error {
	return Unreadable("%w: more than %d %s", ErrTooLarge, most, what)
}

// Rows is an iterator over the rows of a table and their line numbers. The cells are valid only until the next row is
// yielded.
type Rows func(yield func(line int, cells []string) bool) error

// Table is one way to read a file: a sheet of a workbook, or a text file with one of the possible separators.
type Table struct {
	Sheet     string // empty for a text file
	Separator string // comma, semicolon, tab or pipe; empty for a workbook
	Rows      Rows
}

// Dialect describes a text file.
type Dialect struct {
	Encoding  string // see package charset
	Separator string // empty: each separator gives a table
	// Uncomment returns a line without its comment. If it is nil, the file has no comments.
	Uncomment func(line []byte) []byte
	Wide      bool // a row may have more than MaxColumns cells
}

// Open returns the tables of a CSV file or an XLSX workbook, at least one. The caller chooses a table by its first rows.
//
// If the file is an [*io.SectionReader], the tables can be read any number of times. Any other file is a stream. Its first
// rows can be read several times, but the rest only once.
func Open(file io.Reader, d Dialect) ([]Table, error) {
	reopen, err := reopener(file)
	if err != nil {
		return nil, err
	}
	magic, err := io.ReadAll(io.LimitReader(reopen(), 4))
	switch string(magic) {
	case "PK\x03\x04":
		return openWorkbook(reopen())
	case "\xd0\xcf\x11\xe0":
		return nil, Unreadable("the Excel format from before 2007 is not supported: save the file as XLSX or CSV")
	case "%PDF":
		return nil, Unreadable("PDF is not supported: ask the file's author for XLSX or CSV")
	}
	if err != nil {
		return nil, err
	}
	return openText(reopen, d)
}

// reopener returns a function that starts to read the file from its beginning.
func reopener(file io.Reader) (func() io.Reader, error) {
	if whole, ok := file.(*io.SectionReader); ok {
		return func() io.Reader { return io.NewSectionReader(whole, 0, whole.Size()) }, nil
	}
	head, err := io.ReadAll(io.LimitReader(file, maxHead))
	if err != nil || len(head) < maxHead {
		return func() io.Reader { return io.NewSectionReader(bytes.NewReader(head), 0, int64(len(head))) }, err
	}
	unread := &file
	return func() io.Reader { return io.MultiReader(bytes.NewReader(head), &tail{unread: unread}) }, nil
}

// tail reads the part of a stream that is not kept. The first tail that is read takes the stream.
type tail struct {
	unread *io.Reader // shared by all tails of the stream
	taken  io.Reader
}

func (t *tail) Read(b []byte) (int, error) {
	if t.taken == nil {
		if t.taken, *t.unread = *t.unread, nil; t.taken == nil {
			return 0, TooMany(maxHead, "bytes in the first rows")
		}
	}
	return t.taken.Read(b)
}

func openWorkbook(file io.Reader) (sheets []Table, _ error) {
	whole, ok := file.(*io.SectionReader)
	if !ok { // the directory of a ZIP archive is at its end
		content, err := io.ReadAll(io.LimitReader(file, maxWorkbook+1))
		if err != nil {
			return nil, err
		}
		whole = io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))
	}
	if whole.Size() > maxWorkbook {
		return nil, TooMany(maxWorkbook>>20, "MB in a workbook")
	}
	book, err := xlsx.Open(whole, min(anyUnpacked+maxExpansion*whole.Size(), maxUnpacked))
	if err != nil {
		return nil, Unreadable("the workbook cannot be opened: %w", err)
	}
	for _, s := range book.Sheets {
		sheets = append(sheets, Table{Sheet: s.Name, Rows: func(yield func(int, []string) bool) error {
			if err := book.Rows(s, yield); err != nil {
				return Unreadable("sheet %q: %w", Clip(s.Name), err)
			}
			return nil
		}})
	}
	if len(sheets) == 0 {
		return nil, Unreadable("the workbook has no sheets")
	}
	return sheets, nil
}

// IsSheet reports whether the table is a sheet of a workbook.
func (t *Table) IsSheet() bool { return t.Separator == "" }

// Empty reports whether all cells of the table are blank.
func (t *Table) Empty() (empty bool, _ error) {
	empty = true
	err := t.Rows(func(_ int, cells []string) bool { empty = Blank(cells); return empty })
	return empty, err
}
