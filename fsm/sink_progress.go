package fsm

import (
	"fmt"

	"tandem/cluster/wire"
)

// SinkProgress is how far a sink has got. It is replicated, so that any node can go on.
type SinkProgress struct {
	// Epoch is when the cursor was last set by hand, or the sink created. It fences deliveries
	// that were under way then. Being a time, it also grows across a restore.
	Epoch Time
	// Cursor is the sequence of the last CDR that is done; for events, a log index.
	Cursor       uint64
	Runner       NodeID // delivers for as long as it is up
	Delivered    uint64
	DeliveredAt  Time
	Lost         uint64 // CDRs that were deleted before their delivery; for events, gaps
	LostAt       Time
	Error        string
	FailingSince Time
}

func (p *SinkProgress) fields(c *wire.Codec) {
	wire.Int(c, &p.Epoch)
	c.Uint(&p.Cursor)
	node(c, &p.Runner)
	c.Uint(&p.Delivered)
	wire.Int(c, &p.DeliveredAt)
	c.Uint(&p.Lost)
	wire.Int(c, &p.LostAt)
	detail(c, &p.Error)
	wire.Int(c, &p.FailingSince)
	c.Extra().End()
}

// AdvanceSink reports that a target has acknowledged everything after From up to To, or why
// it has not. It is refused with [LostRace] if somebody else has moved the cursor.
type AdvanceSink struct {
	Sink      string
	Epoch     Time
	From, To  uint64
	Delivered uint64 // what the sink has selected of that range
	Gap       bool   // some events of that range were no longer kept
	Error     string
}

// Kind returns [KindAdvanceSink].
func (*AdvanceSink) Kind() Kind { return KindAdvanceSink }

func (b *AdvanceSink) fields(c *wire.Codec) {
	name(c, &b.Sink)
	wire.Int(c, &b.Epoch)
	c.Uint(&b.From)
	c.Uint(&b.To)
	c.Uint(&b.Delivered)
	c.Bool(&b.Gap)
	detail(c, &b.Error)
	c.Extra().End()
}

func (s *State) advanceSink(from NodeID, b *AdvanceSink) Result {
	k := s.sinks.edit(b.Sink)
	if k == nil {
		return notFound(Subject{SubjectSink, b.Sink})
	}
	p := &k.Progress
	switch {
	case p.Epoch != b.Epoch || p.Cursor != b.From:
		return refuse(LostRace, fmt.Sprintf("the cursor is at %d", p.Cursor))
	case b.Error != "" && p.Error == "":
		p.Error, p.FailingSince = b.Error, s.now
		return Result{}
	case b.Error != "": // the fault may be this node's own: its network, or a gap in its records
		p.Error, p.Runner = b.Error, s.fullNodeAfter(from)
		return Result{}
	case b.To < b.From || b.To > s.lastCursor(k):
		return invalid("to", "%d is not between %d and %d", b.To, b.From, s.lastCursor(k))
	}
	p.Cursor, p.Runner, p.Error, p.FailingSince = b.To, from, "", 0
	if b.Delivered > 0 {
		p.Delivered, p.DeliveredAt = p.Delivered+b.Delivered, s.now
	}
	if b.Gap {
		p.Lost, p.LostAt = p.Lost+1, s.now
	}
	return Result{}
}

// SeekSink has a sink go on with the CDR of sequence Next, or the nearest one that is kept.
// Result.Count is its backlog then.
type SeekSink struct {
	Sink string
	Next uint64
}

// Kind returns [KindSeekSink].
func (*SeekSink) Kind() Kind { return KindSeekSink }

func (b *SeekSink) fields(c *wire.Codec) {
	name(c, &b.Sink)
	c.Uint(&b.Next)
	c.Extra().End()
}

func (s *State) seekSink(b *SeekSink) Result {
	k := s.sinks.edit(b.Sink)
	if k == nil {
		return notFound(Subject{SubjectSink, b.Sink})
	}
	if !k.TakesCDRs() {
		return invalid("sink", "type %s has no CDRs to go back to", k.Type)
	}
	p := &k.Progress
	p.Cursor = min(max(b.Next, s.FirstCDRSince(0))-1, s.head.CDRs)
	p.Epoch, p.Error, p.FailingSince = max(s.now, p.Epoch+1), "", 0
	return Result{Count: s.SinkBacklog(k)}
}

func (s *State) firstCursor(k *Sink) uint64 {
	if k.Backfill {
		return s.FirstCDRSince(0) - 1
	}
	return s.lastCursor(k)
}

func (s *State) lastCursor(k *Sink) uint64 {
	if k.TakesCDRs() {
		return s.head.CDRs
	}
	return s.index
}

// FirstCDRSince returns the sequence of the first kept CDR that was written on a UTC day or
// later; if there is none, that of the next CDR.
func (s *State) FirstCDRSince(day int32) uint64 {
	for _, d := range s.Days() {
		if d.Day >= day && d.First != 0 {
			return d.First
		}
	}
	return s.head.CDRs + 1
}

// SinkBacklog returns how many CDRs a sink has yet to look at.
func (s *State) SinkBacklog(k *Sink) uint64 {
	if !k.TakesCDRs() {
		return 0
	}
	return s.head.CDRs - k.Progress.Cursor
}

// OldestUndeliveredDay returns the first UTC day with a CDR that some sink waits for, or today.
func (s *State) OldestUndeliveredDay() int32 {
	var backlog uint64
	s.sinks.each(func(_ string, k *Sink) { backlog = max(backlog, s.SinkBacklog(k)) })
	for _, d := range s.Days() {
		if d.Last > s.head.CDRs-backlog {
			return d.Day
		}
	}
	return DayOf(s.head.At)
}

// skipForgotten moves cursors past CDRs that retention has deleted, and counts those.
func (s *State) skipForgotten() {
	gone := s.FirstCDRSince(0) - 1
	for _, k := range s.Sinks() {
		if k.TakesCDRs() && k.Progress.Cursor < gone {
			p := &s.sinks.edit(k.ID).Progress
			p.Lost, p.LostAt, p.Cursor = p.Lost+gone-p.Cursor, s.now, gone
		}
	}
}

// SinkRunner returns the node that has to deliver to a sink; empty: none can.
func (s *State) SinkRunner(k *Sink) NodeID {
	up := func(n NodeID) bool { m := s.members.get(n); return m != nil && m.Up }
	switch {
	case up(NodeID(k.Node)):
		return NodeID(k.Node)
	case k.Node != "":
		return ""
	case up(k.Progress.Runner):
		return k.Progress.Runner
	}
	return s.fullNodeAfter(k.Progress.Runner)
}

// fullNodeAfter returns the next full node that is up, in the ring of their names.
func (s *State) fullNodeAfter(n NodeID) (first NodeID) {
	for _, m := range s.Members() {
		switch {
		case !m.Up || m.Witness:
		case m.Node > n:
			return m.Node
		case first == "":
			first = m.Node
		}
	}
	return first
}
