package segment

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"

	"tandem/chaos/contain"
	"tandem/cluster/wire"
)

// ErrDamaged means that a file cannot be read.
var ErrDamaged = errors.New("the file is damaged")

// guarded runs code of the Parquet library, which can panic on a damaged file. Any error wraps [ErrDamaged].
func guarded(read func() error) (err error) {
	if p := contain.Catch(func() { err = read() }); p != nil {
		err = p
	}
	if err != nil {
		return fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	return nil
}

// File reads one file. It is not safe for concurrent use.
type File[T any] struct {
	Groups []Group // the row groups in order
	format *Format[T]
	file   *parquet.File
	buffer vector // reused for values that are not kept
}

// Group is a part of a file that is decompressed as a whole.
type Group struct {
	First, Last uint64 // sequence numbers, inclusive
	chunks      []parquet.ColumnChunk
}

func (g Group) rows() int { return int(g.Last - g.First + 1) }

// Open reads the metadata of a file that must hold the rows from first to last.
func (f *Format[T]) Open(in io.ReaderAt, size int64, first, last uint64) (*File[T], error) {
	out := &File[T]{format: f}
	return out, guarded(func() (err error) {
		if out.file, err = parquet.OpenFile(in, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true)); err != nil {
			return err
		}
		for _, g := range out.file.RowGroups() {
			if n := g.NumRows(); n < 1 || n > groupRows {
				return fmt.Errorf("a row group has %d rows", n)
			}
			out.Groups = append(out.Groups, Group{first, first + uint64(g.NumRows()) - 1, g.ColumnChunks()})
			first += uint64(g.NumRows())
		}
		if first != last+1 {
			return fmt.Errorf("its last row is %d instead of %d", first-1, last)
		}
		return nil
	})
}

// Label returns the label that was passed to [Writer.Close].
func (f *File[T]) Label() ([]byte, error) {
	text, _ := f.file.Lookup(labelKey)
	return hex.DecodeString(text)
}

// Condition is met by a row if any of the named columns has a wanted value. It has one of the three tests.
type Condition struct {
	Columns []string
	Equal   []string          // the column, or an element of its list, is one of these texts
	Text    func([]byte) bool // must not keep the text
	Number  func(int64) bool  // a null is passed as 0
	Or      *Condition        // another way to meet the condition; not together with Equal
	Added   bool              // older files lack the columns, and none of their rows meets the condition
}

// Select returns for each row of a group whether it meets all conditions. It returns nil if no row does. It reads only
// the columns that the conditions name.
func (f *File[T]) Select(g Group, conditions []Condition) ([]bool, error) {
	selected := slices.Repeat([]bool{true}, g.rows())
	for _, c := range conditions {
		met := make([]bool, g.rows())
		for c := &c; c != nil; c = c.Or {
			if err := f.mark(g, c, selected, met); err != nil {
				return nil, err
			}
		}
		if selected = met; !slices.Contains(met, true) {
			return nil, nil
		}
	}
	return selected, nil
}

// mark sets met for the selected rows that pass the test of c. It copies no text.
func (f *File[T]) mark(g Group, c *Condition, selected, met []bool) error {
	for _, name := range c.Columns {
		if _, there := f.file.Schema().Lookup(name); !there && c.Added {
			continue
		}
		text, list := f.format.isText(name), f.format.isList(name)
		err := f.eachPage(g, name, func(page parquet.Page, first int) {
			var passes func(i int) bool
			if text {
				passes = c.onTexts(page, list)
			} else {
				f.buffer.numbers = appendNumbers(f.buffer.numbers[:0], page)
				passes = func(i int) bool { return c.Number(f.buffer.numbers[i]) }
			}
			for i := range int(page.NumValues()) {
				met[first+i] = met[first+i] || selected[first+i] && passes(i)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// onTexts returns the test of c for the values of a text page. It tests each entry of a dictionary only once.
func (c *Condition) onTexts(page parquet.Page, list bool) func(i int) bool {
	dictionary := page.Dictionary()
	if dictionary == nil {
		textAt := textsOf(page)
		return func(i int) bool { return c.accepts(textAt(i), list) }
	}
	data, entryAt, accepted := page.Data(), textsOf(dictionary.Page()), make([]bool, dictionary.Len())
	for i := range accepted {
		accepted[i] = c.accepts(entryAt(i), list)
	}
	indexes := data.Int32()
	return func(i int) bool { return accepted[indexes[i]] }
}

func (c *Condition) accepts(text []byte, list bool) bool {
	if c.Text != nil {
		return c.Text(text)
	}
	for more := true; more; more = list {
		element := text
		if list {
			element, text, list = bytes.Cut(text, []byte(","))
		}
		for _, wanted := range c.Equal {
			if string(element) == wanted {
				return true
			}
		}
	}
	return false
}

func (f *Format[T]) isList(name string) bool {
	return slices.ContainsFunc(f.columns, func(c column[T]) bool { return c.Name == name && c.Type == Names })
}

// Rows holds the decompressed columns of a group. It is safe for concurrent use.
type Rows[T any] struct {
	format    *Format[T]
	first     uint64
	columns   []vector
	remainder vector
	only      []int // positions in the group of the rows that were read; nil if all were read
}

// Rows decompresses a group. If selected is a result of [File.Select] instead of nil, only those rows can be decoded,
// and the others take no memory.
func (f *File[T]) Rows(g Group, selected []bool) (*Rows[T], error) {
	rows := &Rows[T]{format: f.format, first: g.First, columns: make([]vector, len(f.format.columns))}
	for i, wanted := range selected {
		if wanted {
			rows.only = append(rows.only, i)
		}
	}
	for i, c := range f.format.columns {
		if c.field == nil && c.id == nil && c.add == nil {
			continue
		}
		if err := f.readRows(g, c.Name, rows.only, &rows.columns[i]); err != nil {
			return nil, err
		}
	}
	return rows, f.readRows(g, remainderColumn, rows.only, &rows.remainder)
}

// Decode sets r to the row with the given sequence number. The row shares no large block of memory with the group.
func (rows *Rows[T]) Decode(seq uint64, r *T) error {
	*r = *new(T)
	at := int(seq - rows.first)
	if rows.only != nil {
		at, _ = slices.BinarySearch(rows.only, at)
	}
	var kept uint64
	d := wire.Decoder([]byte(rows.remainder.texts[at]))
	d.Uint(&kept)
	rows.format.remainder(d, r, func() *T {
		for i := range rows.columns {
			switch c, v := &rows.format.columns[i], &rows.columns[i]; {
			case c.add != nil:
				c.add(r, v.numbers[at])
			case c.id != nil:
				if _, err := hex.AppendDecode(c.id(r)[:0], []byte(v.texts[at])); err != nil {
					d.Fail("call ID: %w", err)
				}
			case c.field == nil || kept&(1<<i) != 0:
			case c.Type == Text:
				*c.field(r) = strings.Clone(v.texts[at])
			default:
				*c.field(r) = v.texts[at]
			}
		}
		return r
	})
	*rows.format.seq(r) = seq
	if err := d.Finish(); err != nil {
		return fmt.Errorf("%w: row %d: %v", ErrDamaged, seq, err)
	}
	return nil
}

// vector holds the values of one column in one group.
type vector struct {
	texts   []string
	numbers []int64
}

// read replaces the contents of v by a column of a group.
func (f *File[T]) read(g Group, name string, v *vector) error {
	v.texts, v.numbers = v.texts[:0], v.numbers[:0]
	text := f.format.isText(name)
	if text {
		v.texts = slices.Grow(v.texts, g.rows())
	} else {
		v.numbers = slices.Grow(v.numbers, g.rows())
	}
	err := f.eachPage(g, name, func(page parquet.Page, _ int) {
		if text {
			v.texts = appendTexts(v.texts, page)
		} else {
			v.numbers = appendNumbers(v.numbers, page)
		}
	})
	if n := len(v.texts) + len(v.numbers); err == nil && n != g.rows() {
		return fmt.Errorf("%w: column %s has %d values for %d rows", ErrDamaged, name, n, g.rows())
	}
	return err
}

// readRows fills the empty vector v with the values at the given ascending positions, or with all values if at is nil.
func (f *File[T]) readRows(g Group, name string, at []int, v *vector) error {
	if at == nil {
		return f.read(g, name, v)
	}
	text := f.format.isText(name)
	return f.eachPage(g, name, func(page parquet.Page, first int) {
		n, _ := slices.BinarySearch(at, first+int(page.NumValues()))
		if text {
			textAt := textsOf(page)
			for _, i := range at[:n] {
				v.texts = append(v.texts, string(textAt(i-first)))
			}
		} else {
			f.buffer.numbers = appendNumbers(f.buffer.numbers[:0], page)
			for _, i := range at[:n] {
				v.numbers = append(v.numbers, f.buffer.numbers[i-first])
			}
		}
		at = at[n:]
	})
}

func (f *Format[T]) isText(name string) bool {
	return !slices.ContainsFunc(f.columns, func(c column[T]) bool { return c.Name == name && !c.Type.isText() })
}

// eachPage calls visit with each page of a column, and with the position in the group of the page's first row. The page
// is valid only during the call.
func (f *File[T]) eachPage(g Group, name string, visit func(page parquet.Page, first int)) error {
	return guarded(func() error {
		leaf, ok := f.file.Schema().Lookup(name)
		if !ok {
			return fmt.Errorf("column %s not found", name)
		}
		pages := g.chunks[leaf.ColumnIndex].Pages()
		defer pages.Close()
		for read := 0; read != g.rows(); {
			page, err := pages.ReadPage()
			if err != nil {
				return fmt.Errorf("column %s: %w", name, err)
			}
			visit(page, read)
			read += int(page.NumValues())
			parquet.Release(page)
		}
		return nil
	})
}

// textsOf returns a function that returns a value of a text page without copying it.
func textsOf(page parquet.Page) func(i int) []byte {
	data := page.Data()
	if dictionary := page.Dictionary(); dictionary != nil {
		indexes := data.Int32()
		return func(i int) []byte { return dictionary.Index(indexes[i]).ByteArray() }
	}
	b, offsets := data.ByteArray()
	return func(i int) []byte { return b[offsets[i]:offsets[i+1]] }
}

func appendTexts(texts []string, page parquet.Page) []string {
	data := page.Data()
	if dictionary := page.Dictionary(); dictionary != nil {
		values := make([]string, dictionary.Len())
		for i := range values {
			values[i] = string(dictionary.Index(int32(i)).ByteArray())
		}
		for _, i := range data.Int32() {
			texts = append(texts, values[i])
		}
		return texts
	}
	b, offsets := data.ByteArray()
	all := string(b)
	for i := 1; i < len(offsets); i++ {
		texts = append(texts, all[offsets[i-1]:offsets[i]])
	}
	return texts
}

func appendNumbers(numbers []int64, page parquet.Page) []int64 {
	data := page.Data()
	if dictionary := page.Dictionary(); dictionary != nil {
		for _, i := range data.Int32() {
			numbers = append(numbers, dictionary.Index(i).Int64())
		}
		return numbers
	}
	values := data.Int64()
	if page.NumNulls() == 0 {
		return append(numbers, values...)
	}
	for _, level := range page.DefinitionLevels() {
		if numbers = append(numbers, 0); level > 0 {
			numbers[len(numbers)-1], values = values[0], values[1:]
		}
	}
	return numbers
}
