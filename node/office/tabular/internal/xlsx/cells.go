package xlsx

import (
	"regexp"
	"strconv"
	"strings"
)

// Rows calls yield for each row that is present in a sheet, with the row number (from 1) and the cells without trailing
// empty cells. The slice is valid only until the next row.
func (b *Book) Rows(sheet Sheet, yield func(number int, cells []string) bool) error {
	return b.scan(sheet.part, func(s *scanner) {
		r := row{shared: &b.shared}
		for s.next() {
			if !s.opens("row") {
				continue
			}
			if r.read(s); s.err != nil || !yield(r.number, r.cells) {
				return
			}
		}
	})
}

type row struct {
	shared *sharedTexts
	number int
	cells  []string
	value  []byte
	above  [maxColumns + 1]string // the last short value in each column
}

func (r *row) read(s *scanner) {
	given, _ := strconv.ParseUint(string(s.attribute('r')), 10, 30) // the row number is optional
	r.number, r.cells = max(r.number+1, int(given)), r.cells[:0]
	for column, size := 0, 0; !s.closes("row"); {
		reference, value, shared, plain := s.plainCell()
		switch {
		case plain:
			column = columnOf(reference, column+1)
		case !s.next():
			return
		case !s.opens("c"):
			continue
		default:
			column, shared = columnOf(s.attribute('r'), column+1), string(s.attribute('t')) == "s"
			r.value = s.appendValue(r.value[:0], "c")
			value = r.value
		}
		text := r.text(s, column, value, shared)
		switch size += len(text); {
		case text == "":
		case column > maxColumns:
			s.fail("%w: row %d has more than %d columns", ErrTooLarge, r.number, maxColumns)
		case size > maxRowText:
			s.fail("%w: row %d has more than %d kB of text", ErrTooLarge, r.number, maxRowText>>10)
		case column == len(r.cells)+1:
			r.cells = append(r.cells, text)
		default:
			r.cells = append(r.cells, make([]string, max(column-len(r.cells), 0))...)
			r.cells[column-1] = text
		}
	}
}

// text returns the text of a cell. The value of a shared cell is an index into the shared strings.
func (r *row) text(s *scanner, column int, value []byte, shared bool) string {
	if !shared || len(value) == 0 {
		return unescape(r.intern(column, value))
	}
	i, err := strconv.Atoi(string(value))
	if err != nil || i < 0 || i >= len(r.shared.ends) {
		s.fail("row %d refers to the shared string %.20q, which does not exist", r.number, value)
		return ""
	}
	text := r.shared.at(i)
	s.spend(len(text))
	return text
}

// intern converts a value to a string. A short value that repeats the cell above it needs no allocation.
func (r *row) intern(column int, value []byte) string {
	const maxInterned = 256 // bytes; limits the memory that a hostile sheet can keep in use
	if column > maxColumns || len(value) > maxInterned {
		return string(value)
	}
	if r.above[column] != string(value) {
		r.above[column] = string(value)
	}
	return r.above[column]
}

// columnOf returns the column number, starting at 1, of a cell reference such as AB12. If the reference has no column
// letters, it returns its second argument.
func columnOf(reference []byte, otherwise int) (column int) {
	for _, c := range reference {
		if c >= 'A' && c <= 'Z' && column <= maxColumns {
			column = 26*column + int(c-'A') + 1
		}
	}
	if column == 0 {
		return otherwise
	}
	return column
}

// escaped matches the escape sequence for a character that XML cannot represent (ECMA-376 part 1, section 22.9.2.19).
var escaped = regexp.MustCompile(`_x[[:xdigit:]]{4}_`)

func unescape(text string) string {
	if strings.IndexByte(text, '_') < 0 {
		return text
	}
	return escaped.ReplaceAllStringFunc(text, func(code string) string {
		c, _ := strconv.ParseUint(code[2:6], 16, 16) // the pattern has checked the digits
		return string(rune(c))
	})
}

// sharedTexts is the shared string table, whose entries cells refer to by index. The strings are concatenated into
// blocks, because millions of separate strings would keep the garbage collector busy.
type sharedTexts struct {
	blocks []string
	ends   []uint32 // end offset of each string in its block
}

const (
	blockTexts     = 64
	maxSharedTexts = 10_000_000
	maxSharedBytes = 256 << 20
)

func (t *sharedTexts) read(s *scanner) {
	var block, value []byte
	for size := 0; s.next(); {
		if !s.opens("si") {
			continue
		}
		value = s.appendValue(value[:0], "si")
		block = append(block, unescape(string(value))...) // unescape once, so cells share the result
		if t.ends = append(t.ends, uint32(len(block))); len(t.ends)%blockTexts == 0 {
			t.blocks, size, block = append(t.blocks, string(block)), size+len(block), block[:0]
		}
		if len(t.ends) > maxSharedTexts || size > maxSharedBytes {
			s.fail("%w: more than %d shared strings, or more than %d MB of them", ErrTooLarge, maxSharedTexts, maxSharedBytes>>20)
		}
	}
	t.blocks = append(t.blocks, string(block))
}

func (t *sharedTexts) at(i int) string {
	begin := uint32(0)
	if i%blockTexts > 0 {
		begin = t.ends[i-1]
	}
	return t.blocks[i/blockTexts][begin:t.ends[i]]
}
