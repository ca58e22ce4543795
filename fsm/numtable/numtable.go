// Package numtable defines the packed format of number tables. A table holds millions of numbers, ranges and prefixes,
// each with an optional value, in a few bytes per row. It can also hold IP networks.
//
// A [Sorter] packs rows, [Merge] combines them into chunks, and [Lookup] searches the chunks without unpacking them. A
// [Chunk] has the same bytes in the log, in a snapshot and in memory, so a replica builds no index and the garbage
// collector has no pointers to scan.
//
// The package stores nothing. The state machine keeps the chunks and their versions.
package numtable

import (
	"sort"
	"strconv"

	"tandem/cluster/wire"
)

const (
	// MaxDigits is the maximum length of a number or value. E.164 allows 15 digits.
	MaxDigits = 17
	// MaxRows is the maximum number of rows in a table.
	MaxRows = 50_000_000
)

// A number is stored as an integer with a 1 prepended to its digits, so "007" becomes 1007. This preserves leading
// zeros and keeps the numbers of a range consecutive. The high bits of a key hold the class of the row, which is range,
// single number, prefix or IP network.
const (
	classRange   = 0 << 60
	classNumber  = 1 << 60
	classPrefix  = 2 << 60
	classNetwork = 3 << 60
	classMask    = 3 << 60
)

// removed is the special value that marks a row as the deletion of an earlier row. It cannot be mistaken for a real
// value, because an encoded number is never zero.
const removed = 0

// row is one line of a table. A range covers the keys from key to key+span.
type row struct{ key, span, value uint64 }

func encode(digits string) (n uint64, ok bool) {
	n = 1
	for i := range len(digits) {
		if digits[i] < '0' || digits[i] > '9' {
			return 0, false
		}
		n = 10*n + uint64(digits[i]-'0')
	}
	return n, len(digits) <= MaxDigits
}

func decode(n uint64) string { return strconv.FormatUint(n&^classMask, 10)[1:] }

// Summary holds the size and other totals of a number table, computed over all its chunks. The zero Summary describes
// an empty table.
type Summary struct {
	Chunks uint32
	Rows   uint32
	Bytes  uint64

	Last     uint64 // the highest key that any row covers
	Ranges   bool
	Prefixes uint32   // bit n is set if the table has a prefix of length n
	Networks [17]byte // bit n is set if the table has a network whose prefix length is n
}

// Fields encodes or decodes the summary.
func (s *Summary) Fields(c *wire.Codec) {
	c.U32(&s.Chunks)
	c.U32(&s.Rows)
	c.Uint(&s.Bytes)
	c.Uint(&s.Last)
	c.Bool(&s.Ranges)
	c.U32(&s.Prefixes)
	c.Fixed(s.Networks[:])
}

// floor returns the table's last row whose key is at most the given key, or the zero row.
func (s *Summary) floor(chunk func(i int) Chunk, key uint64) row {
	behind := sort.Search(int(s.Chunks), func(i int) bool { return chunk(i).first() > key })
	if behind == 0 {
		return row{}
	}
	return chunk(behind - 1).floor(key)
}

// Lookup returns the value of the most specific row that matches n. It tries the exact number, then a range, then the
// longest prefix. The function chunk must return the i-th chunk of the table that s describes.
func Lookup(s *Summary, chunk func(i int) Chunk, n string) (value string, found bool) {
	find := func(class uint64, digits string) bool {
		key, ok := encode(digits)
		if !ok {
			return false
		}
		key |= class
		if r := s.floor(chunk, key); key-r.key <= r.span {
			value, found = decode(r.value), true
		}
		return found
	}
	if find(classNumber, n) || s.Ranges && find(classRange, n) {
		return value, true
	}
	for length := min(len(n), MaxDigits); length > 0; length-- {
		if s.Prefixes>>length&1 != 0 && find(classPrefix, n[:length]) {
			break
		}
	}
	return value, found
}
