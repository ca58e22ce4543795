package fsm

import (
	"iter"
	"slices"
	"time"

	"tandem/cluster/wire"
)

// OrphanLifetime is how long the legs of an ended call may still have to be notified: as long
// as a peer repeats its BYE (RFC 3261 section 17.1.2.2, Timer F), and less than the lifetime
// of a tombstone.
const OrphanLifetime = 32 * time.Second

// Orphan is an ended call whose owner died so soon afterwards that its legs may not have heard
// of the end. The failover target notifies them, by BYE or by a final answer to the INVITE,
// and commits nothing.
type Orphan struct {
	ID          CallID
	ServiceAddr string
	Ended       Time // in the log
	By          Party
	Reason      EndReason
	Status      uint16 // final status of an unanswered call
	Q850        uint8
	Notified    Legs // that know already

	owner  process // the failover target, once there is one
	epochs Epoch   // that have begun since the call ended
	call   packed[Call, *Call]
}

// Call returns the record as the call ended, without offer, media, attempts and history. Owner,
// Incarnation and Epoch are those of the failover target. It takes some microseconds.
func (o *Orphan) Call() *Call {
	c := o.call.unpack()
	c.Owner, c.Incarnation, c.Epoch = o.owner.node, o.owner.incarnation, c.Epoch+o.epochs
	return c
}

// legacy returns what telling the legs of a call takes that ends, or nil when
// they know. The call's record comes when it is over.
func (c *Call) legacy(b *EndCall, e *ending, at Time) *Orphan {
	o := Orphan{Ended: at, By: e.by, Reason: e.reason, Status: e.status, Q850: e.q850, Notified: b.Notified & bothLegs}
	if b.How == EndFact && c.Answered != 0 { // who sent the BYE
		switch b.By {
		case ByCaller:
			o.Notified |= LegA
		case ByCallee:
			o.Notified |= LegB
		}
	}
	if o.Notified == bothLegs || b.How == EndVoid {
		return nil
	}
	return &o
}

// keep takes over the record of a call that is over.
func (o *Orphan) keep(scratch *wire.Codec, c *Call) {
	c.Offer, c.Media, c.Skipped, c.Attempts, c.Owners = nil, nil, nil, nil, nil
	o.call = pack(scratch, c)
	o.label(c)
}

// label copies what an orphan is looked for by.
func (o *Orphan) label(c *Call) {
	o.ID, o.ServiceAddr, o.owner = c.ID, c.ServiceAddr, process{c.Owner, c.Incarnation}
}

// orphanIfMoved is for a call that somebody other than its owner has just ended. After a
// failover the new owner may not have adopted it yet, and now never will.
func (s *State) orphanIfMoved(id CallID) {
	if t := s.ended.edit(id); t != nil && t.Last != nil {
		t.Left = t.Last.Call().Epoch > 1
	}
}

// forgetOrphan drops what telling the legs of a call takes.
func (s *State) forgetOrphan(due dueKey[CallID]) {
	t := s.ended.edit(due.key)
	t.Last, t.Left = nil, false
}

// expireOrphans forgets the orphans whose legs know, or have given up.
func (s *State) expireOrphans() {
	upTo := s.now.Add(-OrphanLifetime)
	for n := 0; n < expiriesPerEntry && s.ix.orphans.len() > 0 && s.ix.orphans.top().at <= upTo; n++ {
		s.forgetOrphan(s.ix.orphans.pop())
	}
}

// inheritOrphans gives to a failover target the calls that ended a moment before their owner
// died, or handed their service address over: it may repeat no BYE then. An empty service
// address stands for all addresses.
func (s *State) inheritOrphans(from NodeID, to *Member, service string) {
	for id, t := range s.endedLately() {
		if t.Last.owner.node != from || service != "" && t.Last.ServiceAddr != service {
			continue
		}
		o := *t.Last
		o.owner = process{to.Node, to.Incarnation}
		o.epochs++
		t = s.ended.edit(id)
		t.Last, t.Left = &o, true
	}
}

// endedLately returns the calls that ended within OrphanLifetime and may have legs to be
// notified, in no order.
func (s *State) endedLately() iter.Seq2[CallID, *tombstone] {
	since := s.head.At.Add(-OrphanLifetime)
	return func(yield func(CallID, *tombstone) bool) {
		for _, due := range slices.Backward(s.ix.orphans.waiting()) {
			if due.at <= since || !yield(due.key, s.ended.get(due.key)) {
				return
			}
		}
	}
}

// Orphans returns the ended calls whose legs a node's process has to tell,
// because their owner died when it might not have done so, by id.
func (s *State) Orphans(n NodeID, incarnation uint64) []Orphan {
	var out []Orphan
	for _, t := range s.endedLately() {
		if t.Left && t.Last.owner == (process{n, incarnation}) {
			out = append(out, *t.Last)
		}
	}
	slices.SortFunc(out, func(a, b Orphan) int { return a.ID.compare(b.ID) })
	return out
}
