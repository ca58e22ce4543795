package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Day records which CDRs and transfers were written on one UTC day of log time. A node that was offline uses it to find
// out which records it is missing, and to verify that the records another node sends are complete and correct, even
// after the log entries have been discarded (RULES.md, rule 8).
type Day struct {
	Day           int32  // days since 1970-01-01
	First         uint64 // First and Last are CDR sequence numbers; 0: no CDR was written
	Last          uint64
	FirstTransfer uint64 // the same for transfers
	LastTransfer  uint64
	Link          Hash // hash chain link of the CDR Last
}

// DayOf returns the number of the UTC day of a log time.
func DayOf(t Time) int32 {
	const length = Time(24 * time.Hour / time.Microsecond)
	if t < 0 {
		t -= length - 1
	}
	return int32(t / length)
}

// Chain computes the hash chain over a cluster's CDRs. A CDR's link is a keyed hash of the CDR with its Link field set
// to the previous CDR's link, so one link verifies all earlier CDRs.
type Chain struct{ key [16]byte }

// Chain returns the hash chain of this state's CDRs.
func (s *State) Chain() Chain { return Chain{s.head.HashKey} }

// Link returns the link of the CDR r, given the link of the previous CDR. For the very first CDR, before is the zero
// Hash. The value of r.Link is ignored.
func (c Chain) Link(before Hash, r CDR) Hash {
	h := newHasher(c.key)
	return h.link(before, &r)
}

// ErrChain reports that records differ from the records that the cluster wrote.
var ErrChain = errors.New("broken chain of records")

// Verify checks consecutive CDRs, given the link of the CDR before the first. The error wraps [ErrChain] and names the
// first CDR that is wrong or missing.
func (c Chain) Verify(before Hash, rows []CDR) error {
	h := newHasher(c.key)
	for i := range rows {
		r := rows[i]
		if i > 0 && r.Seq != rows[i-1].Seq+1 {
			return fmt.Errorf("record %d behind %d: %w", r.Seq, rows[i-1].Seq, ErrChain)
		}
		if link := h.link(before, &r); link != rows[i].Link {
			return fmt.Errorf("record %d: %w", r.Seq, ErrChain)
		}
		before = rows[i].Link
	}
	return nil
}

// link computes the link of a CDR, stores it in r.Link and returns it.
func (h *hasher) link(before Hash, r *CDR) Hash {
	r.Link = before
	r.fields(h.begin(byte(recordDay)))
	r.Link = h.sum().hash()
	return r.Link
}

// write adds a CDR to the hash chain and to the output of Apply. The caller must have set r.Seq to the next sequence
// number.
func (s *State) write(r *CDR) {
	s.head.CDRs = r.Seq
	s.head.Link = s.hasher.link(s.head.Link, r)
	d := s.today()
	d.First, d.Last, d.Link = cmp.Or(d.First, r.Seq), r.Seq, r.Link
	s.out.CDRs = append(s.out.CDRs, *r)
	s.notifyEnd(r)
}

// today returns the Day record for the current log time, creating it if needed.
func (s *State) today() *Day {
	n := DayOf(s.now)
	if d := s.days.edit(n); d != nil {
		return d
	}
	return s.days.put(n, Day{Day: n})
}

// Days returns the records of all retained days that have CDRs or transfers, oldest first.
func (s *State) Days() []Day {
	out := make([]Day, 0, s.days.len())
	for _, n := range s.days.keys() {
		out = append(out, *s.days.get(n))
	}
	return out
}

// Horizon returns the first UTC day whose CDRs and transfers are retained, and the link of the last CDR before that
// day. Nodes need not fetch older records.
func (s *State) Horizon() (day int32, before Hash) { return s.head.Horizon, s.head.Forgotten }

// forgetDays drops the Day records before b.Before. The current day cannot be dropped, because it is still being
// written.
func (s *State) forgetDays(b *ForgetDays) Result {
	if today := DayOf(s.now); b.Before > today {
		return invalid("before", "day %d is to come, today is %d", b.Before, today)
	}
	var n uint64
	for _, day := range s.days.keys() {
		if day >= b.Before {
			break
		}
		if d := s.days.get(day); d.Last != 0 {
			s.head.Forgotten = d.Link
		}
		s.days.remove(day)
		n++
	}
	s.head.Horizon = max(s.head.Horizon, b.Before)
	s.skipForgotten()
	return Result{Count: n}
}
