package ledger

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Day records which CDRs and transfers were written on one UTC day of log time. A node that was offline uses the Day to
// find out which records it lacks, and to verify the records that it fetches from another node. This works even after
// the log entries have been discarded (RULES.md, rule 8).
type Day struct {
	Day           int32  // days since 1970-01-01
	First         uint64 // First and Last are CDR sequence numbers; 0: no CDR was written
	Last          uint64
	FirstTransfer uint64 // FirstTransfer and LastTransfer are transfer sequence numbers
	LastTransfer  uint64
	Link          core.Hash // value of the CDR hash chain after the day's last CDR
}

// Fields implements [core.Encodable].
func (d *Day) Fields(c *wire.Codec) {
	core.WireInt32(c, &d.Day)
	c.Uint(&d.First)
	c.Uint(&d.Last)
	c.Uint(&d.FirstTransfer)
	c.Uint(&d.LastTransfer)
	c.Fixed(d.Link[:])
	c.Extra().End()
}

// today returns the Day record for the current log time, creating it if needed.
func (s *State) today() *Day {
	n := core.DayOf(s.env.Now)
	if d := s.days.Edit(n); d != nil {
		return d
	}
	return s.days.Put(n, Day{Day: n})
}

// Days returns the records of all retained days that have CDRs or transfers, oldest first.
func (s *State) Days() []Day {
	out := make([]Day, 0, s.days.Len())
	for _, n := range s.days.Keys() {
		out = append(out, *s.days.Get(n))
	}
	return out
}

// Horizon returns the first UTC day whose CDRs and transfers are retained. It also returns the value that the CDR hash
// chain had at the start of that day. Nodes need not fetch older records.
func (s *State) Horizon() (day int32, before core.Hash) {
	return s.env.Head.Horizon, s.env.Head.Forgotten
}

// ForgetDays is the command that deletes the [Day] records of past days whose CDRs and ledger transfers have been
// deleted. It is sent only when no node still needs to copy data of those days from another node.
type ForgetDays struct {
	Before int32 // number of the first UTC day that is kept
}

// Kind returns [core.KindForgetDays].
func (*ForgetDays) Kind() core.Kind { return core.KindForgetDays }

// Fields implements [core.Encodable].
func (b *ForgetDays) Fields(c *wire.Codec) {
	core.WireInt32(c, &b.Before)
	c.Extra().End()
}

// ForgetDays deletes the daily summaries of CDRs and transfers ([Day] records) for all days before b.Before. The
// summary of the current day cannot be deleted, because it is still being updated.
func (s *State) ForgetDays(_ *core.Tx, b *ForgetDays) core.Outcome {
	if today := core.DayOf(s.env.Now); b.Before > today {
		return core.Invalidf("before", "day %d is in the future: today is day %d", b.Before, today)
	}
	var n uint64
	for _, day := range s.days.Keys() {
		if day >= b.Before {
			break
		}
		if d := s.days.Get(day); d.Last != 0 {
			s.env.Head.Forgotten = d.Link
		}
		s.days.Remove(day)
		n++
	}
	s.env.Head.Horizon = max(s.env.Head.Horizon, b.Before)
	return core.Outcome{Count: n}
}

// CountCDR updates the current [Day] after a CDR is written. It stores the CDR's sequence number and its hash in the
// CDR hash chain.
func (s *State) CountCDR(_ *core.Tx, seq uint64, link core.Hash) {
	d := s.today()
	d.First, d.Last, d.Link = cmp.Or(d.First, seq), seq, link
}

// FirstCDRSince returns the sequence number of the first retained CDR that was written on or after the given UTC day.
// If there is none, it returns the sequence number that the next CDR will get.
func (s *State) FirstCDRSince(day int32) uint64 {
	for _, d := range s.Days() {
		if d.Day >= day && d.First != 0 {
			return d.First
		}
	}
	return s.env.Head.CDRs + 1
}
