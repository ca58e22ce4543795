// Package history holds the catalogue of the cluster's sealed history, and the orders to purge or erase parts of it.
//
// The history consists of three streams of rows: CDRs, transfers and the audit trail. A segment is a Parquet file with
// consecutive rows of one stream. The catalogue has the hash of each segment, so every copy can be checked. The package
// never sees a file: nodes write and copy the files, and record them with [PutSegment] (RULES.md, rule 8).
package history

import (
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// State holds the segments, the unfinished orders and the erasures.
type State struct {
	env     *core.Env
	ledger  *ledger.State
	exports *exports.State
	access  *access.State

	segments table.Table[segmentKey, Segment]
	orders   table.Table[uint64, Order]
	erasures table.Table[uint64, Erasure]

	catalogue *Catalogue // derived from the tables
}

// New returns an empty catalogue.
func New(env *core.Env, l *ledger.State, e *exports.State, a *access.State) *State {
	return &State{
		env: env, ledger: l, exports: e, access: a,
		segments: table.Add(&env.Tables, table.Shape[segmentKey, Segment]{
			Kind: core.RecordSegment, Key: (*segmentKey).Fields, Value: (*Segment).Fields,
			Order: func(a, b segmentKey) int {
				return cmp.Or(cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.First, b.First))
			},
		}),
		orders: table.Add(&env.Tables, table.Shape[uint64, Order]{
			Kind: core.RecordHistoryOrder, Key: core.WireSerial, Value: (*Order).Fields, Order: cmp.Compare[uint64],
		}),
		erasures: table.Add(&env.Tables, table.Shape[uint64, Erasure]{
			Kind: core.RecordErasure, Key: core.WireSerial, Value: (*Erasure).Fields, Order: cmp.Compare[uint64],
		}),
	}
}

// Reindex builds the catalogue from the records.
func (s *State) Reindex(*core.Tx) {
	s.catalogue = s.emptyCatalogue()
	for _, key := range s.segments.Keys() {
		s.catalogue.Segments[key.Stream] = append(s.catalogue.Segments[key.Stream], new(*s.segments.Get(key)))
	}
}

func (s *State) emptyCatalogue() *Catalogue {
	head := &s.env.Head
	c := &Catalogue{Key: head.HashKey, Serials: head.Serials(), ExpiredLink: head.Forgotten}
	if head.Horizon == 0 {
		return c
	}
	c.Expired = Positions{CDRs: head.CDRs, Transfers: head.Transfers}
	for _, d := range s.ledger.Days() {
		if d.First != 0 {
			c.Expired[CDRs] = min(c.Expired[CDRs], d.First-1)
		}
		if d.FirstTransfer != 0 {
			c.Expired[Transfers] = min(c.Expired[Transfers], d.FirstTransfer-1)
		}
	}
	return c
}

// Catalogue returns the current catalogue. It is immutable, so the caller may keep it. Each change creates a new one.
func (s *State) Catalogue() *Catalogue { return s.catalogue }

// Newest returns the sequence number of the newest row in each stream.
func (s *State) Newest() Positions {
	return Positions{CDRs: s.env.Head.CDRs, Transfers: s.env.Head.Transfers, Audit: s.env.Head.Changes}
}

// DropExpired removes the segments of the days that the ledger has forgotten.
func (s *State) DropExpired(*core.Tx) {
	next := s.emptyCatalogue()
	for stream, list := range s.catalogue.Segments {
		for ; len(list) > 0 && list[0].Last <= next.Expired[stream]; list = list[1:] {
			s.segments.Remove(list[0].key())
		}
		next.Segments[stream] = append(next.Segments[stream], list...)
	}
	s.catalogue = next
	s.dropErasures()
}

// UsesBucket reports whether the history bucket may hold the only copy of a segment.
func (s *State) UsesBucket() bool {
	return slices.ContainsFunc(s.catalogue.All(), (*Segment).InBucket)
}

// Command is a command that this package applies.
type Command interface {
	core.Body
	apply(*State, *core.Tx) core.Outcome
}

// Apply applies a command of this package.
func (s *State) Apply(tx *core.Tx, b Command) core.Outcome { return b.apply(s, tx) }

// PutSegment adds a segment to the end of its stream, or replaces a segment that has the same rows. It is rejected with
// [core.Conflict] if another node has been faster.
type PutSegment struct {
	Segment  Segment
	Replaces [32]byte // the hash of the segment that is replaced; zero for a new segment
}

// Kind returns [core.KindPutSegment].
func (*PutSegment) Kind() core.Kind { return core.KindPutSegment }

// Fields implements [core.Encodable].
func (b *PutSegment) Fields(c *wire.Codec) {
	b.Segment.Fields(c)
	c.Fixed(b.Replaces[:])
	c.Extra().End()
}

func (b *PutSegment) apply(s *State, _ *core.Tx) core.Outcome {
	next := b.Segment
	sink, _ := s.exports.HistorySink()
	switch old := s.segments.Get(next.key()); {
	case next.First > next.Last || next.Last > s.Newest()[next.Stream]:
		return core.Invalidf("segment", "rows %d to %d do not exist", next.First, next.Last)
	case next.InBucket() && next.Folder != sink.Progress.Epoch:
		return core.Reject(core.Conflict, "the history sink has changed in the meantime")
	case old == nil && (b.Replaces != [32]byte{} || next.First != s.catalogue.Sealed(next.Stream)+1):
		return core.Reject(core.Conflict, "the segment does not follow the newest sealed row")
	case old != nil && (old.Lost || old.Sum != b.Replaces || old.Last != next.Last || old.Sum != next.Sum && next.Revision <= old.Revision):
		return core.Reject(core.Conflict, "the segment has changed in the meantime")
	}
	s.segments.Put(next.key(), next)
	s.catalogue = s.catalogue.With(&next)
	return core.Outcome{}
}

// AbandonSegment is an operator's decision to continue without rows of which no intact copy exists.
type AbandonSegment struct{ Segment Segment }

// Kind returns [core.KindAbandonSegment].
func (*AbandonSegment) Kind() core.Kind { return core.KindAbandonSegment }

// Fields implements [core.Encodable].
func (b *AbandonSegment) Fields(c *wire.Codec) {
	b.Segment.Fields(c)
	c.Extra().End()
}

func (b *AbandonSegment) apply(s *State, tx *core.Tx) core.Outcome {
	put := PutSegment{Segment: b.Segment, Replaces: b.Segment.Sum}
	put.Segment.Lost, put.Segment.Bytes, put.Segment.Folder, put.Segment.Uncharged = true, 0, 0, 0
	return put.apply(s, tx)
}
