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

// Run is a sequence of chunks sorted by key. It holds a whole table or a part of a file.
type Run []Chunk

const (
	// runRows is the number of rows that are sorted at once. Earlier rows are already packed, so reading a file takes
	// little more memory than the resulting table.
	runRows = 32 * chunkRows
	// maxLine is the maximum length of a line in a file, in bytes.
	maxLine = 4096
)

// Read parses a file into sorted runs. Each line starts with NUMBER, FIRST-LAST or PREFIX*, and the lines may be in any
// order. After a comma, semicolon or tab, a line may have a value that consists of digits, or "-" to remove the row.
// Further columns, a heading, empty lines and lines that begin with # are ignored. An error includes the line number.
func Read(file io.Reader) (runs []Run, err error) {
	var rows []numbered
	lines, n := bufio.NewScanner(file), 1
	lines.Buffer(make([]byte, maxLine), maxLine)
	for ; lines.Scan() && lines.Err() == nil; n++ { // the last line before a read error may be truncated
		line := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff")))
		if n > MaxRows {
			return nil, fmt.Errorf("more than %d lines", MaxRows)
		}
		if len(line) == 0 || line[0] == '#' || n == 1 && isHeading(line) {
			continue
		}
		r, err := parseRow(line)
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
	return len(name) > 0 && name[0] >= 'A'
}

func cutField(line []byte) (field, rest []byte) {
	if i := slices.IndexFunc(line, func(c byte) bool { return c == ',' || c == ';' || c == '\t' }); i >= 0 {
		line, rest = line[:i], line[i+1:]
	}
	return bytes.Trim(line, `"+ `), rest
}

func parseRow(line []byte) (r row, _ error) {
	key, rest := cutField(line)
	value, _ := cutField(rest)
	var ok bool
	if r.value, ok = encode(value); string(value) == "-" {
		r.value = removed
	} else if !ok {
		return r, fmt.Errorf("want a value of at most %d digits", MaxDigits)
	}
	key, isPrefix := bytes.CutSuffix(key, []byte("*"))
	first, last, isRange := bytes.Cut(key, []byte("-"))
	switch r.key, ok = encode(first); {
	case !ok || len(first) == 0 || isRange && isPrefix:
		return r, fmt.Errorf("want NUMBER, FIRST-LAST or PREFIX* of at most %d digits", MaxDigits)
	case isPrefix:
		r.key |= classPrefix
	case isRange:
		last = bytes.TrimPrefix(last, []byte("+"))
		end, ok := encode(last)
		if !ok || len(last) != len(first) || end < r.key {
			return r, errors.New("want a range of two numbers of one length, the lower one first")
		}
		r.span = end - r.key
	default:
		r.key |= classNumber
	}
	return r, nil
}

// numbered is a row with its line number, or with the index of its run.
type numbered struct {
	row
	place int
}

// compare orders rows by key and span. Among equal rows, the latest comes first.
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

// cursor reads the rows of a run.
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

// Merge combines the rows of all runs into one table and yields its chunks. If several rows cover the same numbers, the
// latest row wins. Merge empties the runs as it proceeds, to free their memory.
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
