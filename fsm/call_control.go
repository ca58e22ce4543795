package fsm

import (
	"time"

	"tandem/cluster/wire"
)

// Third-party call control (RULES.md, Call control). Each number dialled on an operator's order is a separate call,
// with its own routing decision, reservation and CDR, but without a caller's leg. Two calls that have one party each
// can be bridged.

// Control is the state that call control orders have set for a call. The call's owner makes the call match it.
type Control struct {
	Vacant   Legs   // the side that has no party: it never had one, or a transfer released it
	Peer     CallID // the call that replaces the vacant side once both calls are answered
	Pending  CallID // the call that is being set up to become the peer
	Keep     Party  // the party that stays when Pending is answered
	Deserted Time   // when the peer ended or joined another call; this call must then end too
	Settled  uint64 // Seq of the CDR written when the callee was released; the rest is free
	Final    *CDR   // that CDR, kept so that a late BYE can amend it; never modified
	Next     Dial   // callbacks only: the party to dial when this call is answered
	Playback Playback
}

// Dial specifies the number to call and the account that pays for the call.
type Dial struct {
	Account string
	Ingress string // mapping gateway or "phone:NUMBER" whose rules and prices apply; optional
	Caller  string
	Callee  string
	Gateway string         // the only routing gateway to try; empty: normal routing
	Answers []LookupAnswer // as in [StartCall]
}

// Playback is a request to play a sound to the parties of a call. They hear the sound instead of each other.
type Playback struct {
	Sound  string // empty: none
	To     Legs
	Times  uint16
	HangUp bool          // end the call when the playback ends
	Since  Time          // start time, set by Apply; playback never starts before the answer
	Length time.Duration // total length of all repetitions, set by Apply
}

// Originate places a call. If Second is set, the call is a callback: when the first party answers, the second party is
// called and the two are bridged. Result.Call is the ID of the first call.
type Originate struct {
	First, Second Dial
	Playback      Playback // played to the first party when it answers
}

// TransferCall connects one party of an answered call to another number. Result.Call is the ID of the new call. If To
// names no account, the account of the existing call pays for the new call.
type TransferCall struct {
	Call CallID
	Keep Party // the party that stays; 0: the caller, or the callee if there is no caller
	To   Dial
	// Blind releases the other party immediately. Otherwise the other party is released when the new call is answered,
	// and a failed transfer changes nothing.
	Blind bool
}

// Play starts, replaces or stops the playback of an answered call.
type Play struct {
	Call     CallID
	Playback Playback
}

// callOrder is implemented by the third-party call control commands.
type callOrder interface {
	Body
	subject() Subject
	apply(s *State, by NodeID) Result
}

// Kind returns [KindOriginate].
func (*Originate) Kind() Kind { return KindOriginate }

// Kind returns [KindTransferCall].
func (*TransferCall) Kind() Kind { return KindTransferCall }

// Kind returns [KindPlay].
func (*Play) Kind() Kind { return KindPlay }

func (b *Originate) subject() Subject    { return Subject{SubjectAccount, b.First.Account} }
func (b *TransferCall) subject() Subject { return b.Call.subject() }
func (b *Play) subject() Subject         { return b.Call.subject() }

// Controlled returns a copy of Call.Control, or the zero Control if it is nil, as it is for most calls.
func (c *Call) Controlled() Control {
	if c.Control == nil {
		return Control{}
	}
	return *c.Control
}

// Ends returns when the playback ends in a call that was answered at the given time.
func (p *Playback) Ends(answered Time) Time { return max(p.Since, answered).Add(p.Length) }

// control changes the Control of a live call and notifies its owner. It modifies a copy, because views of the state
// share the old value.
func (s *State) control(id CallID, change func(*Control)) {
	if c := s.calls.edit(id); c != nil {
		c.Control = new(c.Controlled())
		change(c.Control)
		s.event(Event{Kind: EventCallControlled, Call: id, Node: c.Owner})
	}
}

func (k *Control) fields(c *wire.Codec) {
	wire.Enum(c, &k.Vacant, bothLegs)
	callID(c, &k.Peer)
	callID(c, &k.Pending)
	wire.Enum(c, &k.Keep, ByServer)
	wire.Int(c, &k.Deserted)
	c.Uint(&k.Settled)
	wire.Optional(c, &k.Final, each)
	k.Next.fields(c)
	k.Playback.fields(c)
	c.Extra().End()
}

func optionalControl(c *wire.Codec, k **Control) { wire.Optional(c, k, each[Control]) }

func (d *Dial) fields(c *wire.Codec) {
	name(c, &d.Account)
	side(c, &d.Ingress)
	name(c, &d.Caller)
	name(c, &d.Callee)
	name(c, &d.Gateway)
	wire.Slice(c, &d.Answers, maxLookups, each[LookupAnswer])
	c.Extra().End()
}

func (p *Playback) fields(c *wire.Codec) {
	name(c, &p.Sound)
	wire.Enum(c, &p.To, bothLegs)
	c.U16(&p.Times)
	c.Bool(&p.HangUp)
	wire.Int(c, &p.Since)
	wire.Int(c, &p.Length)
	c.Extra().End()
}

func (b *Originate) fields(c *wire.Codec) {
	b.First.fields(c)
	b.Second.fields(c)
	b.Playback.fields(c)
	c.Extra().End()
}

func (b *TransferCall) fields(c *wire.Codec) {
	callID(c, &b.Call)
	wire.Enum(c, &b.Keep, ByServer)
	b.To.fields(c)
	c.Bool(&b.Blind)
	c.Extra().End()
}

func (b *Play) fields(c *wire.Codec) {
	callID(c, &b.Call)
	b.Playback.fields(c)
	c.Extra().End()
}
