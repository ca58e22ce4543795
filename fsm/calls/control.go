package calls

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/menu"
)

// This file implements third-party call control (see the package comment). Each number that is dialled through the API
// is a separate call with its own routing decision, reservation and CDR, but without a caller's leg. Two calls that
// have one party each can be bridged.

// Control is the desired state of a call, as set by third-party call control commands. The node that owns the call acts
// on the call's legs and media to reach this state.
type Control struct {
	Vacant      Legs        // the leg without a party, because it never had one or a transfer released it
	Peer        core.CallID // the call that this call is bridged to once both are answered
	Pending     core.CallID // the call that is being set up and will be bridged to this call
	Keep        core.Party  // the party that stays when Pending is answered
	PartnerLost core.Time   // when the other call of the bridge ended or was bridged elsewhere; this call must then end
	Settled     uint64      // Seq of the CDR written when the callee was released; talk time after that is not charged
	Final       *CDR        // with Estimate, replaces Call.Ended for a call that was transferred at feature level 1
	Estimate    estimate
	Next        Dial // callbacks only: the party to dial when this call is answered
	Playback    Playback
	Service     string // the service that has answered the call; see [Candidate]
	Referral    Referral
	Joined      core.Time      // when an attended transfer or an INVITE with Replaces bridged the call to Peer
	Referrer    core.CallID    // the call whose party has asked for this call with a REFER
	Dialogue    *menu.Dialogue // the position of the party in a voice menu; nil: it is in no menu
}

// Fields implements [core.Encodable].
func (k *Control) Fields(c *wire.Codec) {
	wire.Enum(c, &k.Vacant, bothLegs)
	core.WireCallID(c, &k.Peer)
	core.WireCallID(c, &k.Pending)
	wire.Enum(c, &k.Keep, core.ByServer)
	wire.Int(c, &k.PartnerLost)
	c.Uint(&k.Settled)
	wire.Optional(c, &k.Final, core.WireEach)
	k.Next.Fields(c)
	k.Playback.Fields(c)
	x := c.Extra()
	wire.Add(&x, 180, &k.Service, core.WireName)
	wire.Add(&x, 181, &k.Dialogue, func(c *wire.Codec, d **menu.Dialogue) { wire.Optional(c, d, core.WireEach[menu.Dialogue]) })
	wire.Add(&x, 190, &k.Referral, core.WireEach[Referral])
	wire.Add(&x, 191, &k.Referrer, core.WireCallID)
	wire.AddIf(&x, 192, &k.Estimate, (*estimate).isSet, core.WireEach[estimate])
	wire.Add(&x, 193, &k.Joined, wire.Int)
	x.End()
}

// Dial specifies the number to call and the account that pays for the call.
type Dial struct {
	Account        string
	MappingGateway string // mapping gateway or "phone:NUMBER" whose rules and prices apply; optional
	Caller         string
	Callee         string
	Gateway        string                   // the only routing gateway to try; empty: normal routing
	Answers        []directory.LookupAnswer // responses of the lookup servers, as in [StartCall]
}

// Fields implements [core.Encodable].
func (d *Dial) Fields(c *wire.Codec) {
	core.WireName(c, &d.Account)
	cdrs.WireSide(c, &d.MappingGateway)
	core.WireName(c, &d.Caller)
	core.WireName(c, &d.Callee)
	core.WireName(c, &d.Gateway)
	wire.Slice(c, &d.Answers, directory.MaxLookups, core.WireEach[directory.LookupAnswer])
	c.Extra().End()
}

// Playback is a request to play a sound to the parties of a call. They hear the sound instead of each other.
type Playback struct {
	Sound  string // the ID of a sound, or a phrase of package media/prompt; empty: none
	To     Legs
	Times  uint16
	HangUp bool      // end the call when the playback ends
	Since  core.Time // start time, set by Apply; playback never starts before the answer
	// Length is the total playing time, including repetitions. Apply sets it. For a spoken phrase, whose length Apply
	// cannot determine, the command must supply the length of a single repetition in this field.
	Length time.Duration
}

// Ends returns when the playback ends in a call that was answered at the given time.
func (p *Playback) Ends(answered core.Time) core.Time { return max(p.Since, answered).Add(p.Length) }

// Fields implements [core.Encodable].
func (p *Playback) Fields(c *wire.Codec) {
	core.WireMemo(c, &p.Sound)
	wire.Enum(c, &p.To, bothLegs)
	c.U16(&p.Times)
	c.Bool(&p.HangUp)
	wire.Int(c, &p.Since)
	wire.Int(c, &p.Length)
	c.Extra().End()
}

// Originate places a call. If Second is set, the call is a callback: when the first party answers, the second party is
// called and the two are bridged. Result.Call is the ID of the first call.
type Originate struct {
	First, Second Dial
	Playback      Playback // played to the first party when it answers
}

// Kind returns [core.KindOriginate].
func (*Originate) Kind() core.Kind { return core.KindOriginate }

// Subject implements [Order].
func (b *Originate) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectAccount, ID: b.First.Account}
}

// Fields implements [core.Encodable].
func (b *Originate) Fields(c *wire.Codec) {
	b.First.Fields(c)
	b.Second.Fields(c)
	b.Playback.Fields(c)
	c.Extra().End()
}

// TransferCall connects one party of an answered call to another number. Result.Call is the ID of the new call. If To
// names no account, the account of the existing call pays for the new call.
type TransferCall struct {
	Call core.CallID
	Keep core.Party // the party that stays; 0: the caller, or the callee if there is no caller
	To   Dial
	// Blind selects a blind transfer: the party that is left behind is disconnected at once. Otherwise that party stays
	// connected until the new call is answered, and a failed transfer changes nothing.
	Blind bool
}

// Kind returns [core.KindTransferCall].
func (*TransferCall) Kind() core.Kind { return core.KindTransferCall }

// Subject implements [Order].
func (b *TransferCall) Subject() core.Subject { return b.Call.Subject() }

// Fields implements [core.Encodable].
func (b *TransferCall) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Enum(c, &b.Keep, core.ByServer)
	b.To.Fields(c)
	c.Bool(&b.Blind)
	c.Extra().End()
}

// Play starts, replaces or stops the playback of an answered call.
type Play struct {
	Call     core.CallID
	Playback Playback
}

// Kind returns [core.KindPlay].
func (*Play) Kind() core.Kind { return core.KindPlay }

// Subject implements [Order].
func (b *Play) Subject() core.Subject { return b.Call.Subject() }

// Fields implements [core.Encodable].
func (b *Play) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	b.Playback.Fields(c)
	c.Extra().End()
}

// Order is implemented by the third-party call control commands.
type Order interface {
	core.Body
	// Subject returns the account or call under which this command is listed in the audit trail.
	Subject() core.Subject
	apply(tx *core.Tx, s *State, by core.NodeID) Result
}

// ApplyOrder applies a third-party call control command that was proposed by the given node.
func (s *State) ApplyOrder(tx *core.Tx, b Order, by core.NodeID) Result { return b.apply(tx, s, by) }

// Controlled returns a copy of Call.Control, or the zero Control if it is nil, as it is for most calls.
func (c *Call) Controlled() Control {
	if c.Control == nil {
		return Control{}
	}
	return *c.Control
}

// control changes the Control of a live call and notifies its owner. It modifies a copy, because snapshots of the state
// may still read the old value.
func (s *State) control(tx *core.Tx, id core.CallID, change func(*Control)) {
	if c := s.live.Edit(id); c != nil {
		c.Control = new(c.Controlled())
		change(c.Control)
		tx.Emit(core.Event{Kind: core.EventCallControlled, Call: id, Node: c.Owner})
	}
}
