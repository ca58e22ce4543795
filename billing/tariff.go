package billing

import (
	"fmt"
	"math/bits"
	"sort"
	"unicode/utf8"
)

// MaxPrefix is the longest prefix of a tariff: the 15 digits of E.164 and as
// many of technical prefixes before them.
const MaxPrefix = 32

// Row is one row of a Tariff: numbers that begin with Prefix are priced by what
// Value names, such as the index of a rate.
type Row struct {
	Prefix string // of 0-9 * #; empty matches every number
	Value  uint32
}

// RowError says which row a tariff cannot be built from, counted from 0, and
// why.
type RowError struct {
	Row    int
	Prefix string
	Reason string
}

func (e *RowError) Error() string {
	return fmt.Sprintf("row %d, prefix %q: %s", e.Row, e.Prefix, e.Reason)
}

// Tariff finds the longest prefix of a number among up to millions. It is
// immutable, and safe for concurrent use; its zero value has no rows.
//
// It is a radix tree in one array. A node stands for a digit and the digits in
// its label, which all prefixes below it share; the children of a node lie side
// by side in the order of their digits, so that a bit for each digit that has
// one and the index of the first are enough to find any. There are at most two
// nodes a prefix, save for prefixes that differ only behind more digits than a
// label holds.
type Tariff struct {
	nodes []node // the root first; none when there are no rows
	rows  int
}

// node is one node of the tree, 16 bytes.
type node struct {
	shape uint64 // children, value flag, label; see the constants
	first uint32 // index of the first child
	value uint32 // of the prefix that ends here, if the flag says so
}

// The parts of node.shape, from the lowest bit: 12 bits, one for each digit
// that has a child; the value flag; 4 bits for the length of the label; the
// label's digits, 4 bits each, its first the lowest.
const (
	alphabet   = 12
	hasValue   = 1 << alphabet
	lengthAt   = alphabet + 1
	labelAt    = lengthAt + 4
	digitBits  = 4
	digitMask  = 1<<digitBits - 1
	maxLabel   = (64 - labelAt) / digitBits
	noDigit    = digitMask // what digit returns for other characters
	childrenOf = 1<<alphabet - 1
)

// digit returns the rank of a character in the order of strings: # * 0 to 9.
func digit(c byte) uint64 {
	switch {
	case c-'0' <= 9:
		return uint64(c-'0') + 2
	case c == '*':
		return 1
	case c == '#':
		return 0
	}
	return noDigit
}

// BuildTariff builds a tariff from rows in ascending order of their prefixes
// (as Go compares strings). The error is a *RowError.
func BuildTariff(rows []Row) (*Tariff, error) {
	return BuildTariffOf(len(rows), func(i int) Row { return rows[i] }, nil)
}

// BuildTariffOf is [BuildTariff] for n rows that are kept in another form. It calls pause, which
// may be nil, after each thousand or so of them.
func BuildTariffOf(n int, row func(int) Row, pause func()) (*Tariff, error) {
	b := treeBuilder{row: row, pause: pause}
	for i := range n {
		b.step()
		if reason := rowFault(row, i); reason != "" {
			return nil, &RowError{Row: i, Prefix: row(i).Prefix, Reason: reason}
		}
	}
	if n == 0 {
		return &Tariff{}, nil
	}
	b.nodes = make([]node, 1, n+n/4)
	b.build(0, 0, n, 0)
	if cap(b.nodes)-len(b.nodes) > len(b.nodes)/8 {
		b.resize(len(b.nodes))
	}
	return &Tariff{nodes: b.nodes, rows: n}, nil
}

// rowFault says what is wrong with row i behind the rows before it.
func rowFault(row func(int) Row, i int) string {
	prefix := row(i).Prefix
	if len(prefix) > MaxPrefix {
		return fmt.Sprintf("%d characters, at most %d", len(prefix), MaxPrefix)
	}
	for j, c := range prefix {
		if c >= utf8.RuneSelf || digit(byte(c)) == noDigit {
			return fmt.Sprintf("character %d is %q, not one of 0-9 * #", j+1, c)
		}
	}
	if i == 0 || row(i-1).Prefix < prefix {
		return ""
	}
	if row(i-1).Prefix == prefix {
		return "the same prefix as the row before"
	}
	return fmt.Sprintf("out of order behind %q", row(i-1).Prefix)
}

// treeBuilder appends nodes for sorted, valid rows.
type treeBuilder struct {
	row   func(int) Row
	pause func()
	steps int
	nodes []node
}

func (b *treeBuilder) step() {
	const between = 1024
	if b.steps++; b.pause != nil && b.steps%between == 0 {
		b.pause()
	}
}

// resize moves the nodes one by one: nothing could interrupt a copy of all of them, and the garbage
// collector would hold the whole program until it is over.
func (b *treeBuilder) resize(room int) {
	nodes := make([]node, len(b.nodes), room)
	for i, n := range b.nodes {
		b.step()
		nodes[i] = n
	}
	b.nodes = nodes
}

// build fills node at for rows[lo:hi], which share their first depth digits. It
// calls itself at most MaxPrefix deep, as depth grows each time.
func (b *treeBuilder) build(at, lo, hi, depth int) {
	b.step()
	// What the first and the last of sorted rows share, all share.
	head, tail := b.row(lo).Prefix, b.row(hi-1).Prefix
	var n node
	length := 0
	for length < maxLabel && depth < len(head) && head[depth] == tail[depth] {
		n.shape |= digit(head[depth]) << (labelAt + digitBits*length)
		length++
		depth++
	}
	n.shape |= uint64(length) << lengthAt
	if len(head) == depth {
		n.shape |= hasValue
		n.value = b.row(lo).Value
		lo++
	}

	var ends [alphabet + 1]int // of each child's rows; the first element is lo
	ends[0] = lo
	children := 0
	for start := lo; start < hi; start = ends[children] {
		d := b.row(start).Prefix[depth]
		same := sort.Search(hi-start, func(i int) bool { return b.row(start + i).Prefix[depth] != d })
		n.shape |= 1 << digit(d)
		children++
		ends[children] = start + same
	}
	n.first = uint32(len(b.nodes))
	b.nodes[at] = n
	if need := len(b.nodes) + children; need > cap(b.nodes) {
		b.resize(need + need/4)
	}
	b.nodes = b.nodes[:len(b.nodes)+children]
	for i := range children {
		b.build(int(n.first)+i, ends[i], ends[i+1], depth+1)
	}
}

// Len returns the number of rows.
func (t *Tariff) Len() int { return t.rows }

// Lookup returns the value and the length of the longest prefix of number. A
// character that no prefix may have ends the number.
func (t *Tariff) Lookup(number string) (value uint32, prefixLen int, ok bool) {
	s := t.Search()
	for s.next != nil {
		s.enter(*s.next, number)
	}
	return s.Result()
}

// Search is a descent in one tariff along a number. The zero Search finds nothing.
type Search struct {
	tariff *Tariff
	next   *node // nil: the search is over
	value  uint32
	pos    uint8 // digits that have been looked at
	length uint8 // of the longest prefix so far
	found  bool
}

// Search returns a search for [LookupAll].
func (t *Tariff) Search() Search {
	if len(t.nodes) == 0 {
		return Search{}
	}
	return Search{tariff: t, next: &t.nodes[0]}
}

// Result returns what [Tariff.Lookup] would have returned.
func (s *Search) Result() (value uint32, prefixLen int, ok bool) {
	return s.value, int(s.length), s.found
}

// Depth returns how many digits have decided the result: it is that of all numbers which begin
// with them. It is above the length of the number where more digits could lead to another one.
func (s *Search) Depth() int { return int(s.pos) }

// LookupAll looks one number up in many tariffs. A look-up mostly waits for main memory, so they
// descend abreast: the processor then fetches the nodes of one level all at once.
func LookupAll(searches []Search, number string) {
	var level [32]node
	for from := 0; from < len(searches); from += len(level) {
		some := searches[from:min(from+len(level), len(searches))]
		for more := true; more; {
			more = false
			for i := range some {
				if n := some[i].next; n != nil {
					level[i] = *n
				}
			}
			for i := range some {
				if s := &some[i]; s.next != nil {
					s.enter(level[i], number)
					more = more || s.next != nil
				}
			}
		}
	}
}

// enter follows the number through the next node, and chooses the child for the digit behind it.
func (s *Search) enter(n node, number string) {
	s.next = nil
	pos, label := int(s.pos), n.shape>>labelAt
	for range n.shape >> lengthAt & digitMask {
		if pos == len(number) || digit(number[pos]) != label&digitMask {
			s.pos = uint8(pos + 1)
			return
		}
		label >>= digitBits
		pos++
	}
	if n.shape&hasValue != 0 {
		s.value, s.length, s.found = n.value, uint8(pos), true
	}
	children := n.shape & childrenOf
	if s.pos = uint8(pos); children == 0 {
		return
	}
	if s.pos++; pos == len(number) {
		return
	}
	if bit := uint64(1) << digit(number[pos]); children&bit != 0 { // that of noDigit is no child's
		s.next = &s.tariff.nodes[int(n.first)+bits.OnesCount64(children&(bit-1))]
	}
}
