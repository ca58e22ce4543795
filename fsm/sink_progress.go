package fsm

import (
	"fmt"

	"tandem/cluster/wire"
)

// SinkProgress records how far delivery to a sink has progressed. It is replicated, so that any node can continue the
// delivery.
type SinkProgress struct {
	// Epoch is the time when the sink was created or its cursor was last set manually. Reports of deliveries that were
	// in progress at that time are rejected. Because it is a time, it also increases across a restore.
	Epoch Time
	// Cursor is the sequence number of the last processed CDR or, for an events sink, a log index.
	Cursor       uint64
	Runner       NodeID // node that delivers, as long as it is up
	Delivered    uint64
	DeliveredAt  Time
	Lost         uint64 // CDRs deleted before delivery; for events, the number of gaps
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

// AdvanceSink reports that a sink has acknowledged everything after From, up to and including To, or reports a delivery
// error. It is rejected with [LostRace] if the cursor has been moved in the meantime.
type AdvanceSink struct {
	Sink      string
	Epoch     Time
	From, To  uint64
	Delivered uint64 // number of items in the range that matched the sink's filters
	Gap       bool   // some events in the range were no longer available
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
	case b.Error != "": // try another node: this node's network or records may be at fault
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

// SeekSink makes a sink continue at the CDR with sequence number Next, or at the nearest CDR that is still kept.
// Result.Count is the resulting backlog.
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

// FirstCDRSince returns the sequence number of the first retained CDR that was written on or after the given UTC day.
// If there is none, it returns the sequence number that the next CDR will get.
func (s *State) FirstCDRSince(day int32) uint64 {
	for _, d := range s.Days() {
		if d.Day >= day && d.First != 0 {
			return d.First
		}
	}
	return s.head.CDRs + 1
}

// SinkBacklog returns the number of CDRs that a sink has not yet processed.
func (s *State) SinkBacklog(k *Sink) uint64 {
	if !k.TakesCDRs() {
		return 0
	}
	return s.head.CDRs - k.Progress.Cursor
}

// OldestUndeliveredDay returns the earliest UTC day with a CDR that some sink has not yet processed, or today if there
// is none.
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

// skipForgotten moves sink cursors past CDRs that retention has deleted, and counts those CDRs as lost.
func (s *State) skipForgotten() {
	gone := s.FirstCDRSince(0) - 1
	for _, k := range s.Sinks() {
		if k.TakesCDRs() && k.Progress.Cursor < gone {
			p := &s.sinks.edit(k.ID).Progress
			p.Lost, p.LostAt, p.Cursor = p.Lost+gone-p.Cursor, s.now, gone
		}
	}
}

// SinkRunner returns the node that must deliver to a sink, or "" if no node can.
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

// fullNodeAfter returns the next node after n, in name order and wrapping around, that is up and is not a witness. It
// returns "" if there is none.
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
