package calls

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// ended is the record of a call that has been released, or of the callee's part of a transferred call. It is kept in the
// live call for as long as that exists, and then in the tombstone.
type ended struct {
	Evidence talk.Evidence
	Terms    talk.Terms
	Grant    grant
	CDR      *CDR      // the latest CDR, which must not be modified; nil while the call is unsettled
	Settled  core.Time // when the first CDR was booked

	// Claimed is the value of the budgeted waiver for each payer. It was spent on the day ClaimedOn, unless Terms.Denied is set.
	Claimed   []billing.Amount
	ClaimedOn int32

	// These fields restore the CDR if a later verdict changes whether the call counts as answered.
	Mode   cdrs.BillingMode
	Status uint16

	From        core.CallID // see Call.Forwarded
	Vacant      Legs        // see Control.Vacant
	Converted   bool        // the evidence is derived from the conclusions of feature level 1, so the CDR does not show it
	Transferred bool        // the caller has stayed, and talks to another callee
}

// Fields implements [core.Encodable].
func (d *ended) Fields(c *wire.Codec) {
	flag, t := (*wire.Codec).Bool, &d.Terms
	cdrs.WireEvidence(c, &d.Evidence)
	wire.Enum(c, &t.Carrier, talk.Switch)
	c.Bool(&t.Retransmits[0])
	c.Bool(&t.Retransmits[1])
	c.Bool(&t.Verified)
	wire.Int(c, &d.Grant.Time)
	wire.Optional(c, &d.CDR, core.WireEach)
	wire.Int(c, &d.Settled)
	mode, day := int64(d.Mode), int64(d.ClaimedOn)
	c.Int(&mode)
	c.Int(&day)
	if c.Decoding() {
		d.Mode, d.ClaimedOn = cdrs.BillingMode(mode), int32(day)
	}
	x := c.Extra()
	wire.Add(&x, 1, &t.Forwarded, flag)
	wire.Add(&x, 2, &t.Parted[0], wire.Int)
	wire.Add(&x, 3, &t.Parted[1], wire.Int)
	wire.Add(&x, 4, &t.Exempt, flag)
	wire.Add(&x, 5, &t.Ungranted, flag)
	wire.Add(&x, 6, &t.Denied, flag)
	wire.AddSlice(&x, 7, &d.Grant.Prepaid, ledger.MaxPurchasesEach, core.WireEach[ledger.Prepaid])
	wire.AddSlice(&x, 8, &d.Claimed, ledger.MaxResellers+1, wire.Int)
	wire.Add(&x, 9, &d.Status, (*wire.Codec).U16)
	wire.Add(&x, 10, &d.From, core.WireCallID)
	wire.Add(&x, 11, &d.Vacant, func(c *wire.Codec, l *Legs) { wire.Enum(c, l, bothLegs) })
	wire.Add(&x, 12, &d.Transferred, flag)
	wire.Add(&x, 13, &t.Alone, flag)
	wire.Add(&x, 14, &d.Converted, flag)
	x.End()
}

// evidence returns what the state knows about a live call that stops at the given time.
func (s *State) evidence(c *Call, stop core.Time) talk.Evidence {
	t := &c.Takeover
	return talk.Evidence{
		Answered: talk.Time(c.Answered), Alive: talk.Time(max(s.alive(c), c.Started, c.Ringing, c.Answered)),
		Release: talk.Release{Stop: talk.Time(stop), Owner: uint64(c.Epoch)},
		Move:    talk.Move{Since: talk.Time(t.Since), First: talk.Time(t.First), At: talk.Time(t.At), Planned: t.Planned, Outage: len(c.Outages) > 0},
		Awaited: c.Flags&FlagUnacknowledged != 0, Rejected: c.Flags&FlagWithdrawn != 0,
		Talked: c.Talked || c.Forwarded != core.CallID{} && c.Controlled().Vacant == LegA, // level 1 does not set Call.Talked
	}
}

// release returns the record of a call that the command b ends as of the time stop. The end was committed at the time released.
// It adds the outages that b reports to c.
func (s *State) release(c *Call, b *EndCall, stop, released core.Time) *ended {
	c.addOutagesOf(b, stop)
	k, decided := c.candidate(), b.How == EndDecision
	d := &ended{
		Evidence: s.evidence(c, stop), Grant: grant{c.Granted, c.Prepaid}, From: c.Forwarded, Vacant: c.Controlled().Vacant,
		Terms: talk.Terms{
			Carrier: talk.Party(c.carrierSide()), Verified: c.Flags&FlagProven != 0, Forwarded: c.Forwarded != core.CallID{},
			Alone: c.Controlled().Dialogue != nil && c.Control.Peer == core.CallID{},
			// In a forwarding, only the other call knows the transport of its party.
			Retransmits: [2]bool{c.SourceVia == "udp" && c.Forwarded == core.CallID{}, cmp.Or(k.Via, "udp") == "udp" && k.Forward == ""},
			// A call has no granted time if a price rose while it rang. Without a reseller, only the operator sets prices.
			Exempt: c.Emergency() || c.Granted == 0 && len(c.payerIDs()) == 1, Ungranted: c.Granted == 0,
		},
	}
	d.Evidence.NoMedia, d.Evidence.Accepted, d.Converted = b.NoMedia, b.Accepted, b.Idle > 0
	r := &d.Evidence.Release
	r.By, r.At = talk.Party(b.By), talk.Time(released)
	r.Pending = decided && c.Answered != 0 && b.Notified&legOf(c.carrierSide()) == 0
	switch {
	case b.Reason == core.EndCommitTimeout && b.How != EndVoid:
		r.Cause = talk.TimedOut
	case decided && b.Reason == core.EndReaped:
		r.Cause = talk.Vanished
	case decided && b.Reason == core.EndRestored:
		r.Cause = talk.Restored
	case decided && b.Reason == core.EndUnacknowledged:
		r.Cause = talk.Unacknowledged
	}
	for _, o := range b.observations(stop, b.Epoch == c.Epoch) {
		if o.Sign != talk.SawProof || d.Evidence.Awaited && !d.Terms.Forwarded { // only the original caller's proof counts
			d.Evidence.Merge(o)
		}
	}
	s.askChain(c, d)
	return d
}

// unconnected records that the callee of c had answered, although the answer was never committed. It modifies c.
func (d *ended) unconnected(c *Call) {
	e := &d.Evidence
	e.Answered, e.Unconnected, c.Answered = e.Release.Stop, true, core.Time(e.Release.Stop)
	ringing := c.Answered.Sub(c.Started)
	c.Rate, c.Resellers = c.Rate.Since(ringing), billing.SharesSince(c.Resellers, ringing)
}

// endCallersLeg adds the end of a transferred call to the record of its callee's part. The caller's BYE may have arrived before
// the transfer, and it proves that the caller had received the 200.
func (s *State) endCallersLeg(tx *core.Tx, id core.CallID, b *EndCall, at core.Time) {
	s.observe(tx, id, b.observations(at, false)...)
	c := s.live.Get(id)
	s.revise(tx, id, func(d *ended) {
		d.Evidence.Release.At, d.Evidence.Release.Owner = talk.Time(s.releaseTime(c)), uint64(c.Epoch)
	})
}

// recordOf returns a copy of the record of a call. It returns nil if the call is unknown, has not been released, or has been
// settled without an answer or a forwarding.
func (s *State) recordOf(id core.CallID) *ended {
	if c := s.live.Get(id); c != nil && c.Ended != nil {
		return new(*c.Ended)
	} else if c != nil {
		return s.convertLive(c)
	}
	t := s.ended.Get(id)
	switch {
	case t == nil:
		return nil
	case t.Ended == nil:
		return t.convert()
	}
	return t.Ended.Unpack()
}

// keep stores the record of a call.
func (s *State) keep(id core.CallID, d *ended) {
	c := s.live.Edit(id)
	if c == nil {
		t := s.ended.Edit(id)
		*t = s.entomb(*t, d)
		return
	}
	if c.Ended = d; c.Controlled().Final != nil {
		c.Control = new(*c.Control)
		c.Control.Final, c.Control.Estimate = nil, estimate{}
	}
	if d.Evidence.Proven() {
		s.stopAwaitingProof(id)
	}
}

// entomb returns a tombstone with the record of a settled call.
func (s *State) entomb(t tombstone, d *ended) tombstone {
	t.Ended, t.Final, t.Estimate = core.Pack(s.env.Hasher.Codec, d), nil, estimate{}
	t.Fee, t.Open, t.Unacknowledged = d.CDR.Fee, d.CDR.Estimated, !d.Evidence.Proven()
	return t
}

// latest returns the latest CDR of a call that a callee has answered, or nil.
func (t *tombstone) latest() *CDR {
	switch {
	case t.Ended != nil:
		return t.Ended.Unpack().CDR
	case t.Final != nil:
		return t.Final.Unpack()
	}
	return nil
}

// shifted returns a copy of the record for a clock that has leapt forward.
func (d *ended) shifted(leap time.Duration) *ended {
	d = new(*d)
	d.Evidence.Shift(leap)
	for i, at := range d.Terms.Parted {
		d.Terms.Parted[i] = at.Shifted(leap)
	}
	if d.CDR != nil {
		r := *d.CDR
		r.Outages = slices.Clone(r.Outages)
		postpone(leap, &r.Started, &r.Ringing, &r.Answered, &r.Ended)
		for i := range r.Outages {
			postpone(leap, &r.Outages[i].From, &r.Outages[i].To)
		}
		d.CDR = &r
	}
	return d
}
