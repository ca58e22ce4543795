package numtable

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
)

// Run holds rows of a number table, sorted by key and packed into chunks. It may hold a whole table, or one part of a
// file that is being read.
type Run []Chunk

const (
	// runRows is the number of rows that are sorted at once while a file is read. Each sorted batch is packed before
	// the next is read, so reading needs little more memory than the finished table.
	runRows = 32 * chunkRows
	// maxLine is the maximum length of a line in a file, in bytes.
	maxLine = 4096
)

// Read parses a number table file and returns its rows as sorted lists (runs). Each line starts with NUMBER, FIRST-LAST
// or PREFIX*, and the lines may be in any order. An optional second column follows a comma, semicolon or tab. It holds
// either a value made of digits, or "-" to remove the row.
//
// Read ignores further columns, a header line, empty lines and lines that begin with #. Errors include the line number.
func Read(file io.Reader) ([]Run, error) { return ReadWithNetworks(file, nil) }

// ReadWithNetworks is like [Read], but a line may also start with an IP address or network, which network parses.
func ReadWithNetworks(file io.Reader, network func(string) (Network, error)) (runs []Run, err error) {
	var rows []numbered
	lines, n := bufio.NewScanner(file), 1
	lines.Buffer(make([]byte, maxLine), maxLine)
	for ; lines.Scan() && lines.Err() == nil; n++ { // the last line before a read error may be truncated
		line := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff")))
		if n > MaxRows {
			return nil, fmt.Errorf("the file has more than %d lines", MaxRows)
		}
		if len(line) == 0 || line[0] == '#' || n == 1 && isHeading(line) {
			continue
		}
		r, err := parseRow(line, network)
		if err != nil {
			return nil, fmt.Errorf("line %d: %.64q: %w", n, line, err)
		}
		if rows = append(rows, numbered{r, n}); len(rows) == runRows {
			runs, rows = append(runs, sortRun(rows)), rows[:0]
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w", n, err)
	}
	if len(rows) > 0 {
		runs = append(runs, sortRun(rows))
	}
	return runs, nil
}

func isHeading(line []byte) bool {
	name, _ := cutField(line)
	return len(name) > 0 && name[0] >= 'A' && bytes.Count(name, []byte(":")) < 2 // an IPv6 address can begin with a letter
}

func cutField(line []byte) (field, rest []byte) {
	if i := slices.IndexFunc(line, func(c byte) bool { return c == ',' || c == ';' || c == '\t' }); i >= 0 {
		line, rest = line[:i], line[i+1:]
	}
	return bytes.Trim(line, `"+ `), rest
}

func parseRow(line []byte, network func(string) (Network, error)) (r row, _ error) {
	key, rest := cutField(line)
	value, _ := cutField(rest)
	if network != nil && bytes.ContainsAny(key, ".:") {
		n, err := network(string(key))
		r = n.row()
		if string(value) == "-" {
			r.value = removed
		}
		return r, err
	}
	var ok bool
	r.value, ok = encode(value)
	if string(value) == "-" {
		r.value = removed
	} else if !ok {
		return r, fmt.Errorf("the value after the comma must be a number of at most %d digits", MaxDigits)
	}
	key, isPrefix := bytes.CutSuffix(key, []byte("*"))
	first, last, isRange := bytes.Cut(key, []byte("-"))
	switch r.key, ok = encode(first); {
	case !ok || len(first) == 0 || isRange && isPrefix:
		return r, fmt.Errorf("expected NUMBER, FIRST-LAST or PREFIX*, with at most %d digits", MaxDigits)
	case isPrefix:
		r.key |= classPrefix
	case isRange:
		last = bytes.TrimPrefix(last, []byte("+"))
		end, ok := encode(last)
		if !ok || len(last) != len(first) || end < r.key {
			return r, errors.New("a range needs two numbers of equal length, the lower one first")
		}
		r.span = end - r.key
	default:
		r.key |= classNumber
	}
	return r, nil
}

// numbered is a row of a number table together with its position in the input. The position is either a line number in
// the file or the index of the [Run] that contains the row.
type numbered struct {
	row
	place int
}

// compare orders the rows of a number table by their fields key and span. If both are equal, the row that appeared
// later in the input comes first.
func (a numbered) compare(b numbered) int {
	if a.key != b.key {
		return cmp.Compare(a.key, b.key)
	}
	return cmp.Or(cmp.Compare(a.span, b.span), cmp.Compare(b.place, a.place))
}

func sortRun(rows []numbered) (run Run) {
	slices.SortFunc(rows, numbered.compare)
	var p packer
	for part := range slices.Chunk(rows, chunkRows) {
		for _, r := range part {
			p.add(r.row)
		}
		run = append(run, p.flush())
	}
	return run
}

// cursor iterates over the rows of a [Run], which is a sorted part of a number table.
type cursor struct {
	numbered
	chunk columns
	next  int
	rest  Run
}

func (c *cursor) advance() bool {
	if c.next == c.chunk.keys.count {
		if len(c.rest) == 0 {
			return false
		}
		c.chunk, _ = c.rest[0].columns()
		c.next, c.rest[0], c.rest = 0, nil, c.rest[1:]
	}
	c.row = c.chunk.row(c.next)
	c.next++
	return true
}

// Merge combines several sorted lists of rows (runs) into one number table, and yields the table in chunks. If several
// rows cover the same numbers, the latest row wins. Merge empties the runs as it reads them, to free their memory.
func Merge(runs []Run) iter.Seq[Chunk] {
	return func(yield func(Chunk) bool) {
		var queue []*cursor // sorted so that the next row is at the end
		enqueue := func(c *cursor) {
			if c.advance() {
				at, _ := slices.BinarySearchFunc(queue, c, func(a, b *cursor) int { return b.compare(a.numbered) })
				queue = slices.Insert(queue, at, c)
			}
		}
		for i, run := range runs {
			enqueue(&cursor{numbered: numbered{place: i}, rest: run})
		}
		var p packer
		var last row
		for len(queue) > 0 {
			c := queue[len(queue)-1]
			if (c.key != last.key || c.span != last.span) && c.value != removed {
				p.add(c.row)
			}
			last, queue = c.row, queue[:len(queue)-1]
			enqueue(c)
			if full := len(p.keys) == chunkRows; (full || len(queue) == 0 && len(p.keys) > 0) && !yield(p.flush()) {
				return
			}
		}
	}
}
