package exports

import (
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// SinkProgress records how far delivery to a sink has progressed. It is replicated, so that any node can continue the
// delivery.
type SinkProgress struct {
	// Epoch is the time when the sink was created or its cursor was last set manually. An [AdvanceSink] with a
	// different epoch is rejected, because it reports a delivery that began before the change. Epoch is a time instead
	// of a counter so that it still increases after a restore from backup.
	Epoch core.Time
	// Cursor is the sequence number of the last processed CDR or, for an events sink, a log index.
	Cursor       uint64
	Runner       core.NodeID // node that delivers, as long as it is up
	Delivered    uint64
	DeliveredAt  core.Time
	Lost         uint64 // CDRs deleted before delivery; for events, the number of gaps
	LostAt       core.Time
	Error        string
	FailingSince core.Time
}

// Fields implements [core.Encodable].
func (p *SinkProgress) Fields(c *wire.Codec) {
	wire.Int(c, &p.Epoch)
	c.Uint(&p.Cursor)
	core.WireNode(c, &p.Runner)
	c.Uint(&p.Delivered)
	wire.Int(c, &p.DeliveredAt)
	c.Uint(&p.Lost)
	wire.Int(c, &p.LostAt)
	core.WireDetail(c, &p.Error)
	wire.Int(c, &p.FailingSince)
	c.Extra().End()
}

// AdvanceSink reports that a sink has acknowledged everything after From, up to and including To, or reports a delivery
// error. It is rejected with [core.LostRace] if the cursor has been moved in the meantime.
type AdvanceSink struct {
	Sink      string
	Epoch     core.Time
	From, To  uint64
	Delivered uint64 // number of items in the range that matched the sink's filters
	Gap       bool   // some events in the range were no longer available
	Error     string
}

// Kind returns [core.KindAdvanceSink].
func (*AdvanceSink) Kind() core.Kind { return core.KindAdvanceSink }

// Fields implements [core.Encodable].
func (b *AdvanceSink) Fields(c *wire.Codec) {
	core.WireName(c, &b.Sink)
	wire.Int(c, &b.Epoch)
	c.Uint(&b.From)
	c.Uint(&b.To)
	c.Uint(&b.Delivered)
	c.Bool(&b.Gap)
	core.WireDetail(c, &b.Error)
	c.Extra().End()
}

// AdvanceSink moves a sink's cursor or records a delivery error. The argument from is the reporting node. If delivery
// fails twice in a row, the next node takes over the sink.
func (s *State) AdvanceSink(_ *core.Tx, from core.NodeID, b *AdvanceSink) core.Outcome {
	k := s.sinks.Edit(b.Sink)
	if k == nil {
		return core.Missing(core.Subject{Kind: core.SubjectSink, ID: b.Sink})
	}
	p := &k.Progress
	switch {
	case p.Epoch != b.Epoch || p.Cursor != b.From:
		return core.Reject(core.LostRace, fmt.Sprintf("the cursor is at %d", p.Cursor))
	case b.Error != "" && p.Error == "":
		p.Error, p.FailingSince = b.Error, s.env.Now
		return core.Outcome{}
	case b.Error != "": // try another node: this node's network or records may be at fault
		p.Error, p.Runner = b.Error, s.members.FullNodeAfter(from)
		return core.Outcome{}
	case b.To < b.From || b.To > s.lastCursor(k):
		return core.Invalidf("to", "%d is not between %d and %d", b.To, b.From, s.lastCursor(k))
	}
	p.Cursor, p.Runner, p.Error, p.FailingSince = b.To, from, "", 0
	if b.Delivered > 0 {
		p.Delivered, p.DeliveredAt = p.Delivered+b.Delivered, s.env.Now
	}
	if b.Gap {
		p.Lost, p.LostAt = p.Lost+1, s.env.Now
	}
	return core.Outcome{}
}

// SeekSink makes a sink continue at the CDR with sequence number Next, or at the nearest CDR that is still kept.
// Result.Count is the resulting backlog.
type SeekSink struct {
	Sink string
	Next uint64
}

// Kind returns [core.KindSeekSink].
func (*SeekSink) Kind() core.Kind { return core.KindSeekSink }

// Fields implements [core.Encodable].
func (b *SeekSink) Fields(c *wire.Codec) {
	core.WireName(c, &b.Sink)
	c.Uint(&b.Next)
	c.Extra().End()
}

// SeekSink sets the cursor of a sink that receives CDRs. Reports of deliveries that are in progress are rejected
// afterwards.
func (s *State) SeekSink(_ *core.Tx, b *SeekSink) core.Outcome {
	k := s.sinks.Edit(b.Sink)
	if k == nil {
		return core.Missing(core.Subject{Kind: core.SubjectSink, ID: b.Sink})
	}
	if !k.TakesCDRs() {
		return core.Invalidf("sink", "type %s has no CDRs to go back to", k.Type)
	}
	p := &k.Progress
	p.Cursor = min(max(b.Next, s.ledger.FirstCDRSince(0))-1, s.env.Head.CDRs)
	p.Epoch, p.Error, p.FailingSince = max(s.env.Now, p.Epoch+1), "", 0
	return core.Outcome{Count: s.SinkBacklog(k)}
}

func (s *State) firstCursor(k *Sink) uint64 {
	if k.Backfill {
		return s.ledger.FirstCDRSince(0) - 1
	}
	return s.lastCursor(k)
}

func (s *State) lastCursor(k *Sink) uint64 {
	if k.TakesCDRs() {
		return s.env.Head.CDRs
	}
	return s.env.Index
}

// SinkBacklog returns the number of CDRs that a sink has not yet processed.
func (s *State) SinkBacklog(k *Sink) uint64 {
	if !k.TakesCDRs() {
		return 0
	}
	return s.env.Head.CDRs - k.Progress.Cursor
}

// OldestUndeliveredDay returns the earliest UTC day with a CDR that some sink has not yet processed, or today if there
// is none.
func (s *State) OldestUndeliveredDay() int32 {
	var backlog uint64
	s.sinks.Each(func(_ string, k *Sink) { backlog = max(backlog, s.SinkBacklog(k)) })
	for _, d := range s.ledger.Days() {
		if d.Last > s.env.Head.CDRs-backlog {
			return d.Day
		}
	}
	return core.DayOf(s.env.Head.At)
}

// SkipForgotten moves sink cursors past CDRs that retention has deleted, and counts those CDRs as lost.
func (s *State) SkipForgotten(_ *core.Tx) {
	gone := s.ledger.FirstCDRSince(0) - 1
	for _, k := range s.Sinks() {
		if k.TakesCDRs() && k.Progress.Cursor < gone {
			p := &s.sinks.Edit(k.ID).Progress
			p.Lost, p.LostAt, p.Cursor = p.Lost+gone-p.Cursor, s.env.Now, gone
		}
	}
}

// SinkRunner returns the node that must deliver to a sink, or "" if no node can.
func (s *State) SinkRunner(k *Sink) core.NodeID {
	up := func(n core.NodeID) bool { m := s.members.FindMember(n); return m != nil && m.Up }
	switch {
	case up(core.NodeID(k.Node)):
		return core.NodeID(k.Node)
	case k.Node != "":
		return ""
	case up(k.Progress.Runner):
		return k.Progress.Runner
	}
	return s.members.FullNodeAfter(k.Progress.Runner)
}
