package billing

import (
	"fmt"
	"math/bits"
	"sort"
	"unicode/utf8"
)

// MaxPrefix is the maximum length of a prefix in a tariff. It allows for the 15 digits of E.164 and a technical prefix
// of similar length.
const MaxPrefix = 32

// Row is one row of a Tariff. It maps the numbers that begin with Prefix to Value, which identifies their price, for
// example as the index of a rate.
type Row struct {
	Prefix string // characters 0-9, * and #; empty matches every number
	Value  uint32
}

// RowError describes an invalid row that prevents a tariff from being built. Rows are counted from 0.
type RowError struct {
	Row    int
	Prefix string
	Reason string
}

func (e *RowError) Error() string {
	return fmt.Sprintf("row %d, prefix %q: %s", e.Row, e.Prefix, e.Reason)
}

// Tariff finds the longest matching prefix of a number among up to millions of prefixes. It is immutable and safe for
// concurrent use. Its zero value has no rows.
//
// A tariff is a radix tree stored in one array. Each node represents one digit followed by a label: the further digits
// that all prefixes below the node share. The children of a node are adjacent and sorted by digit, so a bitmap of their
// digits and the index of the first child are enough to find any child. There are at most two nodes per prefix, except
// where a shared run of digits is too long for one label.
type Tariff struct {
	nodes []node // the root first; none when there are no rows
	rows  int
}

// node is one node of the prefix tree in which rates are looked up. It takes 16 bytes.
type node struct {
	shape uint64 // child bitmap, hasValue flag and label, packed as the constants below describe
	first uint32 // index of the first child
	value uint32 // value of the prefix that ends here, if hasValue is set
}

// Layout of node.shape, from the lowest bit: a 12-bit bitmap of the digits that have a child, the hasValue flag, 4 bits
// for the length of the label, and then the label with 4 bits per digit, first digit lowest.
const (
	alphabet   = 12
	hasValue   = 1 << alphabet
	lengthAt   = alphabet + 1
	labelAt    = lengthAt + 4
	digitBits  = 4
	digitMask  = 1<<digitBits - 1
	maxLabel   = (64 - labelAt) / digitBits
	noDigit    = digitMask // the result of the function digit for a character that is not 0-9, * or #
	childrenOf = 1<<alphabet - 1
)

// digit returns the position of c in the sort order #, *, 0 to 9, or noDigit for any other character.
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

// BuildTariffOf builds a tariff from n rows, which it reads through a callback instead of from a slice. The optional
// second callback, pause, is called about once every thousand rows. See [BuildTariff] for the details.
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

// rowFault returns the reason why row i is invalid or out of order, or "" if the row is valid.
func rowFault(row func(int) Row, i int) string {
	prefix := row(i).Prefix
	if len(prefix) > MaxPrefix {
		return fmt.Sprintf("too long: %d characters, but the limit is %d", len(prefix), MaxPrefix)
	}
	for j, c := range prefix {
		if c >= utf8.RuneSelf || digit(byte(c)) == noDigit {
			return fmt.Sprintf("character %d is %q, but only 0-9, * and # are allowed", j+1, c)
		}
	}
	if i == 0 || row(i-1).Prefix < prefix {
		return ""
	}
	if row(i-1).Prefix == prefix {
		return "the previous row has the same prefix"
	}
	return fmt.Sprintf("not sorted: must come before %q", row(i-1).Prefix)
}

// treeBuilder builds the prefix tree of a tariff. The rows must be sorted and valid.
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

// resize moves the tree's nodes to a new array with the given capacity. It copies the nodes one by one, because a bulk
// copy cannot be preempted and the garbage collector would stall the whole program until the copy ends.
func (b *treeBuilder) resize(room int) {
	nodes := make([]node, len(b.nodes), room)
	for i, n := range b.nodes {
		b.step()
		nodes[i] = n
	}
	b.nodes = nodes
}

// build fills in b.nodes[at] and its subtree for rows lo to hi-1, which share their first depth digits. The recursion
// is at most MaxPrefix levels deep, because depth grows with each call.
func (b *treeBuilder) build(at, lo, hi, depth int) {
	b.step()
	// The rows are sorted, so any prefix common to the first and last row is common to all rows.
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

	var ends [alphabet + 1]int // child i covers the rows from ends[i] to ends[i+1]-1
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

// Lookup returns the value and length of the longest prefix that matches number. Matching stops at the first character
// other than 0-9, * and #.
func (t *Tariff) Lookup(number string) (value uint32, prefixLen int, ok bool) {
	s := Search{tariff: t} // This repeats t.Search, because copying its result makes the lookup measurably slower.
	if len(t.nodes) > 0 {
		s.next = &t.nodes[0]
	}
	for s.next != nil {
		s.enter(*s.next, number)
	}
	return s.Result()
}

// Search holds the state of the lookup of one number in one tariff. The zero Search finds nothing.
type Search struct {
	tariff *Tariff
	next   *node // next tree node to visit; nil when the search has finished
	value  uint32
	pos    uint8 // number of digits examined so far
	length uint8 // length of the longest matching prefix so far
	found  bool
}

// Search prepares a lookup in this tariff, to be run by [LookupAll].
func (t *Tariff) Search() Search {
	if len(t.nodes) == 0 {
		return Search{}
	}
	return Search{tariff: t, next: &t.nodes[0]}
}

// Result returns the outcome of a finished search, in the same form as [Tariff.Lookup].
func (s *Search) Result() (value uint32, prefixLen int, ok bool) {
	return s.value, int(s.length), s.found
}

// Depth returns how many leading digits of the phone number decided the result of the prefix search. Every number that
// begins with these digits gets the same result. If more digits could still change the result, Depth is greater than
// the length of the number.
func (s *Search) Depth() int { return int(s.pos) }

// LookupAll looks up one number in many tariffs. A lookup spends most of its time waiting for main memory, so the
// searches advance together, one tree level at a time. This lets the processor fetch their nodes in parallel.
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

// enter performs one step of a search in the prefix tree. It compares the number with the digits stored in node n, and
// then selects the child node for the number's next digit.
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
	s.pos = uint8(pos)
	if children == 0 {
		return
	}
	if s.pos++; pos == len(number) {
		return
	}
	if bit := uint64(1) << digit(number[pos]); children&bit != 0 { // the bit for noDigit is never set in children
		s.next = &s.tariff.nodes[int(n.first)+bits.OnesCount64(children&(bit-1))]
	}
}
