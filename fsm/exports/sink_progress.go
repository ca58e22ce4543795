package exports

import (
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// SinkProgress records how far delivery to a sink has progressed. It is replicated, so that any node can continue the
// delivery.
type SinkProgress struct {
	// Epoch is the time when an operator last moved the sink's cursor, or the sink's creation time if that never
	// happened. An [AdvanceSink] command with a different epoch is rejected, because its delivery began before the
	// cursor was moved. A time is used because a counter could repeat its values after a restore from backup.
	Epoch core.Time
	// Cursor is the sequence number of the last processed CDR or change. For an events sink it is a log index. For a
	// backup sink it rises by one with each delivery.
	Cursor       uint64
	Runner       core.NodeID // the node that delivers to the sink, as long as that node is up
	Delivered    uint64
	DeliveredAt  core.Time
	Lost         uint64 // CDRs or changes deleted or abandoned before delivery; for events, the number of gaps
	LostAt       core.Time
	Error        string
	FailingSince core.Time
	Restorable   core.Time // the newest moment that a backup sink can restore
	Restores     uint64    // how often the cluster had been restored when the delivery began

	Defect   string    // the latest missing or damaged object that the verification of a backup has found
	DefectAt core.Time // when it was last reported
	Defects  uint64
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
	wire.Int(c, &p.Restorable)
	c.Uint(&p.Restores)
	x := c.Extra()
	wire.Add(&x, 250, &p.Defect, core.WireDetail)
	wire.Add(&x, 251, &p.DefectAt, wire.Int)
	wire.Add(&x, 252, &p.Defects, (*wire.Codec).Uint)
	x.End()
}

// AdvanceSink reports the result of a delivery to a sink. On success, it moves the sink's cursor from position From to
// position To, the last item that the sink has acknowledged. On failure, it carries the error. The command is rejected
// with [core.LostRace] if the cursor has been moved in the meantime.
type AdvanceSink struct {
	Sink       string
	Epoch      core.Time
	From, To   uint64
	Delivered  uint64 // number of items in the range that matched the sink's filters
	Lost       uint64 // items in the range that were no longer available; for events, the number of gaps
	Error      string
	Restorable core.Time // see [SinkProgress]
	Defect     string    // see [SinkProgress]; it allows Restorable to fall, and needs feature level 2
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
	c.Uint(&b.Lost)
	core.WireDetail(c, &b.Error)
	wire.Int(c, &b.Restorable)
	x := c.Extra()
	wire.Add(&x, 250, &b.Defect, core.WireDetail)
	x.End()
}

// AdvanceSink records a node's progress in delivering to a sink (an export destination), or records a delivery error.
// The NodeID argument is the node that tried to deliver. If delivery fails twice in a row, the next node takes over the
// sink.
func (s *State) AdvanceSink(_ *core.Tx, from core.NodeID, b *AdvanceSink) core.Outcome {
	k := s.sinks.Edit(b.Sink)
	if k == nil {
		return core.Missing(core.Subject{Kind: core.SubjectSink, ID: b.Sink})
	}
	p := &k.Progress
	switch {
	case p.Epoch != b.Epoch || p.Cursor != b.From:
		return core.Reject(core.LostRace, fmt.Sprintf("the sink's cursor has moved to %d in the meantime", p.Cursor))
	case s.NeedsTimeline(k):
		*p = s.newProgress(k)
		// Two restores of one backup can get here in the same tick of the clock, and must not share a timeline. The offset
		// is below 100 ms, and 0 at feature level 1.
		p.Epoch += core.Time(s.env.Head.Branches.Current().ID % 100_000)
		return core.Outcome{}
	case b.Error == "" && (b.To < b.From || b.To > s.lastCursor(k)):
		return core.Invalidf("to", "position %d is out of range: use %d to %d", b.To, b.From, s.lastCursor(k))
	}
	if b.Defect != "" && s.env.Since(core.LevelBackupDefects) {
		if b.Defect != p.Defect {
			p.Defects++
		}
		p.Defect, p.DefectAt, p.Restorable = b.Defect, s.env.Now, min(p.Restorable, b.Restorable)
	}
	switch {
	case b.Error != "" && p.Error == "":
		p.Error, p.FailingSince = b.Error, s.env.Now
		return core.Outcome{}
	case b.Error != "": // try another node: this node's network or records may be at fault
		p.Error, p.Runner = b.Error, s.members.FullNodeAfter(from)
		return core.Outcome{}
	}
	p.Cursor, p.Runner, p.Error, p.FailingSince = b.To, from, "", 0
	p.Restorable = max(p.Restorable, min(b.Restorable, s.env.Now))
	if b.Delivered > 0 {
		p.Delivered, p.DeliveredAt = p.Delivered+b.Delivered, s.env.Now
	}
	if b.Lost > 0 {
		p.Lost, p.LostAt = p.Lost+b.Lost, s.env.Now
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

// SeekSink sets the cursor of a sink that receives CDRs. Deliveries that began before the change can no longer advance
// the cursor.
func (s *State) SeekSink(_ *core.Tx, b *SeekSink) core.Outcome {
	k := s.sinks.Edit(b.Sink)
	if k == nil {
		return core.Missing(core.Subject{Kind: core.SubjectSink, ID: b.Sink})
	}
	if k.Type == SinkAudit {
		return core.Invalidf("sink", "the cursor of an audit sink cannot be moved; to send earlier changes again, create a new sink with backfill")
	}
	if !k.TakesCDRs() {
		return core.Invalidf("sink", "a sink of type %s does not receive CDRs, so it has no cursor to move", k.Type)
	}
	p := &k.Progress
	p.Cursor = min(max(b.Next, s.ledger.FirstCDRSince(0))-1, s.env.Head.CDRs)
	p.Epoch, p.Error, p.FailingSince = max(s.env.Now, p.Epoch+1), "", 0
	return core.Outcome{Count: s.SinkBacklog(k)}
}

// Resend makes the sinks that cannot be asked what they hold continue after a CDR, if they have passed it. After a rollback,
// their receivers may have dropped the later CDRs as duplicates.
func (s *State) Resend(after uint64) {
	after = max(after, s.ledger.FirstCDRSince(0)-1)
	for _, k := range s.Sinks() {
		if (k.Type == SinkWebhook || k.Type == SinkNATS || k.Type == SinkRADIUS) && k.Progress.Cursor > after {
			p := &s.sinks.Edit(k.ID).Progress
			p.Cursor, p.Epoch = after, max(s.env.Now, p.Epoch+1)
		}
	}
}

// auditBackfill is the number of past changes that a new audit sink receives if it is set to backfill.
const auditBackfill = 20_000

func (s *State) firstCursor(k *Sink) uint64 {
	switch {
	case !k.Backfill:
		return s.lastCursor(k)
	case k.Type == SinkAudit:
		return s.env.Head.Changes - min(s.env.Head.Changes, auditBackfill)
	}
	return s.ledger.FirstCDRSince(0) - 1
}

func (s *State) lastCursor(k *Sink) uint64 {
	switch {
	case k.TakesCDRs():
		return s.env.Head.CDRs
	case k.Type == SinkAudit:
		return s.env.Head.Changes
	}
	return s.env.Index
}

// SinkBacklog returns the number of CDRs, or of changes in the audit trail, that a sink has not yet processed.
func (s *State) SinkBacklog(k *Sink) uint64 {
	if !k.TakesCDRs() && k.Type != SinkAudit {
		return 0
	}
	return s.lastCursor(k) - k.Progress.Cursor
}

// OldestUndeliveredDay returns the UTC day of the oldest CDR that is still waiting for delivery to a sink. It returns
// today if no CDR is waiting.
func (s *State) OldestUndeliveredDay() int32 {
	var backlog uint64
	s.sinks.Each(func(_ string, k *Sink) {
		if k.TakesCDRs() {
			backlog = max(backlog, s.SinkBacklog(k))
		}
	})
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
