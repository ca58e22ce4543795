package history

import (
	"fmt"
	"slices"
	"sort"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Stream is a kind of row. The rows of a stream are numbered from 1 without gaps.
type Stream uint8

// The streams.
const (
	CDRs Stream = iota
	Transfers
	// Audit is the audit trail. It never expires, because a user who shortens the retention period must not be able
	// to remove the evidence of that change.
	Audit
	Streams // the number of streams
)

// String returns the name of the stream's folder and table.
func (s Stream) String() string { return [...]string{"cdrs", "transfers", "audit"}[s] }

// Positions holds a sequence number for each stream.
type Positions [Streams]uint64

// Segment describes a file with consecutive rows that were booked on one UTC day.
type Segment struct {
	Stream      Stream
	First, Last uint64    // sequence numbers, inclusive
	From, To    core.Time // inclusive bounds of the times by which the rows are searched
	Booked      core.Time // when the last row was booked
	Link        core.Hash // the link of the last CDR in the hash chain

	Revision uint32 // counts the rewrites
	Bytes    int64
	Sum      [32]byte // SHA-256 of the file

	Uncharged uint32    // the number of CDRs that the retention of unanswered calls would remove
	Shortened uint32    // the number of digits that have been removed from each phone number
	Recount   core.Time // when a rewrite last changed something that the statistics count
	Folder    core.Time // names the folder of the history bucket that has the file; 0: not uploaded
	Former    core.Time // the folder in which the file was last found missing or damaged; it may reappear there
	Lost      bool      // there is no file, because an operator has abandoned the rows
}

// Fields implements [core.Encodable].
func (g *Segment) Fields(c *wire.Codec) {
	wire.Enum(c, &g.Stream, Audit)
	c.Uint(&g.First)
	c.Uint(&g.Last)
	wire.Int(c, &g.From)
	wire.Int(c, &g.To)
	wire.Int(c, &g.Booked)
	c.Fixed(g.Link[:])
	c.U32(&g.Revision)
	c.Int(&g.Bytes)
	c.Fixed(g.Sum[:])
	c.U32(&g.Uncharged)
	c.U32(&g.Shortened)
	wire.Int(c, &g.Recount)
	wire.Int(c, &g.Folder)
	wire.Int(c, &g.Former)
	c.Bool(&g.Lost)
	c.Extra().End()
}

// Name returns a path such as "cdrs/20261121-000000131073.parquet", which is the same for all revisions.
func (g *Segment) Name() string {
	return fmt.Sprintf("%s/%s-%012d.parquet", g.Stream, g.Booked.Std().Format("20060102"), g.First)
}

// Rows returns the number of rows, including the placeholders of purged CDRs.
func (g *Segment) Rows() uint64 { return g.Last - g.First + 1 }

// InBucket reports whether the history bucket has this revision, so that the copies on the nodes are only a cache.
func (g *Segment) InBucket() bool { return g.Folder != 0 }

func (g *Segment) key() segmentKey { return segmentKey{g.Stream, g.First} }

type segmentKey struct {
	Stream Stream
	First  uint64
}

// Fields implements [core.Encodable].
func (k *segmentKey) Fields(c *wire.Codec) {
	wire.Enum(c, &k.Stream, Audit)
	c.Uint(&k.First)
}

// Catalogue lists the segments, together with the values that are needed to write and verify them. Neither a Catalogue
// nor its segments may be modified.
type Catalogue struct {
	Segments    [Streams][]*Segment // oldest first
	Expired     Positions           // the newest rows that are past their retention period
	ExpiredLink core.Hash           // the link of the newest expired CDR
	Key         [16]byte            // the key of the hash chain
	Serials     core.Serials
}

// All returns the segments of all streams in a new slice.
func (c *Catalogue) All() []*Segment { return slices.Concat(c.Segments[:]...) }

// Sealed returns the sequence number of the newest row that is sealed or has expired.
func (c *Catalogue) Sealed(s Stream) uint64 {
	if list := c.Segments[s]; len(list) > 0 {
		return list[len(list)-1].Last
	}
	return c.Expired[s]
}

// Find returns the segment that has the given row, or nil.
func (c *Catalogue) Find(s Stream, seq uint64) *Segment {
	if i, found := c.search(s, seq); found {
		return c.Segments[s][i]
	}
	return nil
}

func (c *Catalogue) search(s Stream, seq uint64) (i int, found bool) {
	list := c.Segments[s]
	i = sort.Search(len(list), func(i int) bool { return list[i].Last >= seq })
	return i, i < len(list) && list[i].First <= seq
}

// With returns a catalogue in which g is added, or replaces the segment with the same rows.
func (c *Catalogue) With(g *Segment) *Catalogue {
	next, list := *c, c.Segments[g.Stream]
	i, found := c.search(g.Stream, g.First)
	later := list[i:]
	if found {
		later = later[1:]
	}
	next.Segments[g.Stream] = slices.Concat(list[:i], []*Segment{g}, later)
	return &next
}

// SealedLink returns the link from which the hash chain of the unsealed CDRs continues. The link is unknown if the CDR
// that had it is lost.
func (c *Catalogue) SealedLink() (link core.Hash, known bool) {
	if g := c.Find(CDRs, c.Sealed(CDRs)); g != nil {
		return g.Link, !g.Lost
	}
	return c.ExpiredLink, true
}
