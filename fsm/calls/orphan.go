package calls

import (
	"iter"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// orphanLifetime is how long after the end of a call its legs may still need to be notified. It equals the time for
// which a peer retransmits a BYE (RFC 3261 section 17.1.2.2, Timer F) and is shorter than the lifetime of a tombstone.
const orphanLifetime = 32 * time.Second

// Orphan is an ended call whose owner died so soon after the end that the legs may not have been notified. The failover
// target notifies them with a BYE or a final response to the INVITE, without committing anything to the log.
type Orphan struct {
	ID          core.CallID
	ServiceAddr string
	Ended       core.Time // log time
	By          core.Party
	Reason      core.EndReason
	Status      uint16 // final status of an unanswered call
	Q850        uint8
	Notified    Legs // legs that already know that the call has ended

	owner  process    // the call's owner or, after a failover, the failover target
	epochs core.Epoch // number of owner changes since the call ended
	call   core.Packed[Call, *Call]
}

// fits reports whether the orphan belongs to the given call and has a valid candidate index.
func (o *Orphan) fits(id core.CallID) bool {
	c := o.Call()
	return c.ID == id && int(c.Candidate) < len(c.Candidates)
}

// Fields implements [core.Encodable].
func (o *Orphan) Fields(c *wire.Codec) {
	switch {
	case c.Decoding():
		o.label(o.call.Read(c))
	case o.epochs > 0:
		o.Call().Fields(c)
	default:
		c.Fixed(o.call)
	}
	wire.Int(c, &o.Ended)
	wire.Enum(c, &o.By, core.ByServer)
	wire.Enum(c, &o.Reason, core.EndTransferred)
	c.U16(&o.Status)
	c.U8(&o.Q850)
	wire.Enum(c, &o.Notified, bothLegs)
	c.Extra().End()
}

// Call returns the call record as it was when the call ended, without the offer, media, attempts and history. Owner,
// Incarnation and Epoch refer to the failover target. Decoding the record takes a few microseconds.
func (o *Orphan) Call() *Call {
	c := o.call.Unpack()
	c.Owner, c.Incarnation, c.Epoch = o.owner.node, o.owner.incarnation, c.Epoch+o.epochs
	return c
}

// legacy returns the information needed to notify the legs of a call that is ending, or nil if no leg needs to be
// notified. The call record is added later, by keep.
func (c *Call) legacy(b *EndCall, e *ending, at core.Time) *Orphan {
	o := Orphan{Ended: at, By: e.by, Reason: e.reason, Status: e.status, Q850: e.q850, Notified: b.Notified & bothLegs}
	if b.How == EndFact && c.Answered != 0 { // the party that sent the BYE needs no notification
		switch b.By {
		case core.ByCaller:
			o.Notified |= LegA
		case core.ByCallee:
			o.Notified |= LegB
		}
	}
	if o.Notified == bothLegs || b.How == EndVoid {
		return nil
	}
	return &o
}

// keep stores the record of an ended call in the orphan. It clears the fields of c that an orphan does not need.
func (o *Orphan) keep(scratch *wire.Codec, c *Call) {
	c.Offer, c.Media, c.Skipped, c.Attempts, c.Owners = nil, nil, nil, nil, nil
	o.call = core.Pack(scratch, c)
	o.label(c)
}

// label copies from c the fields by which orphans are searched.
func (o *Orphan) label(c *Call) {
	o.ID, o.ServiceAddr, o.owner = c.ID, c.ServiceAddr, process{c.Owner, c.Incarnation}
}

// orphanIfMoved marks a call as an orphan if it has ever changed owner. It is called when someone other than the owner
// has just ended the call. After a failover, the new owner may not have adopted the call yet, and now never will.
func (s *State) orphanIfMoved(id core.CallID) {
	if t := s.ended.Edit(id); t != nil && t.Last != nil {
		t.Left = t.Last.Call().Epoch > 1
	}
}

// forgetOrphan discards the information needed to notify the legs of an ended call.
func (s *State) forgetOrphan(due core.Due[core.CallID]) {
	t := s.ended.Edit(due.Key)
	t.Last, t.Left = nil, false
}

// expireOrphans discards orphans older than orphanLifetime. By then their legs have been notified or have timed out.
func (s *State) expireOrphans() {
	upTo := s.env.Now.Add(-orphanLifetime)
	for n := 0; n < core.ExpiriesPerEntry && s.ix.orphans.len() > 0 && s.ix.orphans.top().At <= upTo; n++ {
		s.forgetOrphan(s.ix.orphans.pop())
	}
}

// inheritOrphans assigns to a failover target the calls that ended shortly before their owner died or handed over their
// service address. The former owner may no longer retransmit a BYE for them. An empty service selects all service
// addresses.
func (s *State) inheritOrphans(from core.NodeID, to *members.Member, service string) {
	for id, t := range s.endedLately() {
		if t.Last.owner.node != from || service != "" && t.Last.ServiceAddr != service {
			continue
		}
		o := *t.Last
		o.owner = process{to.Node, to.Incarnation}
		o.epochs++
		t = s.ended.Edit(id)
		t.Last, t.Left = &o, true
	}
}

// endedLately returns the calls that ended within orphanLifetime and whose legs may still need to be notified. The
// order is unspecified.
func (s *State) endedLately() iter.Seq2[core.CallID, *tombstone] {
	since := s.env.Head.At.Add(-orphanLifetime)
	return func(yield func(core.CallID, *tombstone) bool) {
		for _, due := range slices.Backward(s.ix.orphans.waiting()) {
			if due.At <= since || !yield(due.Key, s.ended.Get(due.Key)) {
				return
			}
		}
	}
}

// Orphans returns the ended calls whose legs the given incarnation of node n must notify, because the former owner may
// have died before doing so. They are sorted by call ID.
func (s *State) Orphans(n core.NodeID, incarnation uint64) []Orphan {
	var out []Orphan
	for _, t := range s.endedLately() {
		if t.Left && t.Last.owner == (process{n, incarnation}) {
			out = append(out, *t.Last)
		}
	}
	slices.SortFunc(out, func(a, b Orphan) int { return a.ID.Compare(b.ID) })
	return out
}
