package calls

import (
	"iter"
	"slices"
	"time"

	"tandem/billing/talk"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// OrphanLifetime is how long the parties of an ended call may still need to be told that it has ended. It equals the
// time for which a BYE is retransmitted (RFC 3261 section 17.1.2.2, Timer F). Tombstones are kept for longer.
const OrphanLifetime = talk.ByeLifetime

// ByeWait replaces [OrphanLifetime] for a registered device, which cannot get its BYE before it has reconnected. The
// device registers again within a minute, and may need a second attempt.
const ByeWait = 3 * time.Minute

// Orphan is an ended call whose owner node died so soon after the end that the two parties may not have been notified.
// The node that takes over sends them a BYE or a final response to the INVITE, without committing anything to the log.
type Orphan struct {
	ID          core.CallID
	ServiceAddr string
	Ended       core.Time // log time
	By          core.Party
	Reason      core.EndReason
	Status      uint16 // final status of an unanswered call
	Q850        uint8
	Relayed     string // see EndCall.Relayed
	Notified    Legs   // legs that already know that the call has ended

	owner  process    // the call's owner or, after a failover, the failover target
	epochs core.Epoch // number of owner changes since the call ended
	call   packedCall
	routed bool // the call's current route index is in range

	// The following fields are set for an answered call.
	mappingGateway string
	registered     Legs // legs to a phone or to a registered routing gateway
}

// fits reports whether o describes the call with the given ID, and that call's current route index is in range.
func (o *Orphan) fits(id core.CallID) bool { return o.ID == id && o.routed }

// Fields implements [core.Encodable].
func (o *Orphan) Fields(c *wire.Codec) {
	switch {
	case c.Decoding():
		o.label(o.call.read(c))
	case o.epochs > 0:
		o.Call().Fields(c)
	default:
		o.call.write(c)
	}
	wire.Int(c, &o.Ended)
	wire.Enum(c, &o.By, core.ByServer)
	wire.Enum(c, &o.Reason, core.LastEndReason)
	c.U16(&o.Status)
	c.U8(&o.Q850)
	wire.Enum(c, &o.Notified, bothLegs)
	x := c.Extra()
	wire.Add(&x, 42, &o.Relayed, wireRelayed)
	x.End()
}

func wireRelayed(c *wire.Codec, s *string) { c.String(s, MaxInvite) }

// Call returns the record of the ended call, without its SDP offer, media, attempts and history. The fields Owner,
// Incarnation and Epoch refer to the node that took over the call. Decoding the record takes a few microseconds.
func (o *Orphan) Call() *Call {
	c := o.call.unpack()
	c.Owner, c.Incarnation, c.Epoch = o.owner.node, o.owner.incarnation, c.Epoch+o.epochs
	return c
}

// legacy returns the Orphan record of a call that is ending. The record holds what is needed to tell the parties that
// the call has ended. It is nil if no party needs to be told. Orphan.keep adds the call record later.
func (c *Call) legacy(b *EndCall, e *ending, at core.Time) *Orphan {
	o := Orphan{Ended: at, By: e.by, Reason: e.reason, Status: e.status, Q850: e.q850, Notified: b.Notified & bothLegs, Relayed: b.Relayed}
	if b.How == EndFact && c.State == CallAnswered { // the party that sent the BYE needs no notification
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

// keep stores the record of an ended call in the Orphan, so that its legs can be notified later. It clears the fields
// of c that are not needed for this.
func (o *Orphan) keep(scratch *wire.Codec, c *Call) {
	c.Offer, c.Media, c.Skipped, c.Attempts, c.Owners, c.Ended = nil, nil, nil, nil, nil, nil
	o.call = pack(scratch, c)
	o.label(c)
}

// label copies a few fields of the call c into the Orphan, so that Orphan records can be searched without decoding the
// whole call.
func (o *Orphan) label(c *Call) {
	o.ID, o.ServiceAddr, o.owner = c.ID, c.ServiceAddr, process{c.Owner, c.Incarnation}
	o.routed = int(c.Candidate) < len(c.Candidates)
	if c.State != CallAnswered || !o.routed {
		return
	}
	if o.mappingGateway = c.MappingGateway; c.Phone != "" {
		o.registered |= LegA
	}
	if k := c.candidate(); k.Phone != "" || k.Registered != "" {
		o.registered |= LegB
	}
}

// awaitsDevice reports whether a BYE of an ended call may still be waiting for a device to reconnect.
func (s *State) awaitsDevice(o *Orphan, now core.Time) bool {
	legs := o.registered
	if g := s.directory.FindMappingGateway(o.mappingGateway); g != nil && g.RegistersBySIP() {
		legs |= LegA
	}
	return legs&^o.Notified != 0 && now.Sub(o.Ended) < ByeWait
}

// mayEndUnnoticed reports whether the call's owner may know nothing of a call that b ends. That can happen if the call
// has changed owners, and a former owner, an operator or a fraud rule ends it. The new owner may not have resumed the
// call yet, and will not resume it now. Such a call becomes an [Orphan], so that its parties are still told.
func (c *Call) mayEndUnnoticed(b *EndCall) bool {
	byFormerOwner := b.Epoch != c.Epoch && !plant.On(plant.UnnoticedEnd)
	return c.Epoch > 1 && (byFormerOwner || b.Reason == core.EndOperator || b.Reason == core.EndBlocked)
}

// forgetOrphan deletes the data that was kept for telling a call's parties that the call has ended.
func (s *State) forgetOrphan(due core.Due[core.CallID]) {
	t := s.ended.Edit(due.Key)
	t.Last, t.Left = nil, false
	s.ix.orphans.remove(t.Branch, due)
}

// expireOrphans discards the Orphan records of calls that ended more than OrphanLifetime ago. By then the parties have
// been told that the call ended, or have timed out. A record that awaits a device is renewed instead.
func (s *State) expireOrphans() {
	upTo := s.env.Now.Add(-OrphanLifetime)
	for n := 0; n < core.ExpiriesPerEntry && s.ix.orphans.Len() > 0 && s.ix.orphans.Top().At <= upTo; n++ {
		due := s.ix.orphans.Top()
		if t := s.ended.Get(due.Key); s.awaitsDevice(t.Last, s.env.Now) {
			s.renewTombstone(due, *t)
		} else {
			s.forgetOrphan(due)
		}
	}
}

// inheritOrphans assigns a node's recently ended calls to another node, which then retransmits their BYEs. It is used
// when the first node has died or has handed over a service address. Only the calls on the given service address are
// reassigned, or all calls if that address is empty.
func (s *State) inheritOrphans(from core.NodeID, to *members.Member, service string) {
	for id, t := range s.endedLately() {
		s.env.Optional(TakeoverJob, (*callStep)(&id), func() {
			if t.Last.owner.node != from || service != "" && t.Last.ServiceAddr != service {
				return
			}
			o := *t.Last
			o.owner = process{to.Node, to.Incarnation}
			o.epochs++
			t = s.ended.Edit(id)
			t.Last, t.Left = &o, true
		})
	}
}

// endedLately returns the ended calls whose legs may still need to be notified. The order is unspecified.
func (s *State) endedLately() iter.Seq2[core.CallID, *tombstone] {
	since := s.env.Head.At.Add(-OrphanLifetime)
	return func(yield func(core.CallID, *tombstone) bool) {
		for _, due := range slices.Backward(s.ix.orphans.Waiting()) {
			t := s.ended.Get(due.Key)
			if (due.At > since || s.awaitsDevice(t.Last, s.env.Head.At)) && !yield(due.Key, t) {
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
