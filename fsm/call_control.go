package fsm

import (
	"time"

	"tandem/cluster/wire"
)

// Third-party call control (RULES.md, Call control). Each number that we dial on an operator's
// order is a call of its own, with its own decision, reservation and CDR, and without a caller's
// leg. Two calls that have one party each can be bridged.

// Control is what orders have made of a call. Its owner brings the call in line with it.
type Control struct {
	Vacant   Legs   // the side without a party: there never was one, or a transfer has released it
	Peer     CallID // the call that takes the place of that side, once both are answered
	Pending  CallID // the call that is being set up to become the peer
	Keep     Party  // who stays when that one answers
	Deserted Time   // when the peer ended or went to another call: this one has to end, too
	Settled  uint64 // the CDR that was written when the callee was released; the rest is free
	Final    *CDR   // that record, which a late fact may correct; never changed
	Next     Dial   // of a callback: whom to call on the answer
	Playback Playback
}

// Dial says whom to call, and at whose expense.
type Dial struct {
	Account string
	Ingress string // mapping gateway or "phone:NUMBER" of the account, whose rules and prices apply; empty: none
	Caller  string
	Callee  string
	Gateway string         // the only routing gateway to try; empty: as routing decides
	Answers []LookupAnswer // as in [StartCall]
}

// Playback is a sound that parties hear in the place of each other.
type Playback struct {
	Sound  string // empty: none
	To     Legs
	Times  uint16
	HangUp bool          // the call ends with it
	Since  Time          // set by Apply; it does not begin before the answer
	Length time.Duration // set by Apply: of all repetitions
}

// Originate places a call. With Second it is a callback: when the first party answers, the second
// one is called and the two are bridged. Result.Call names the first call.
type Originate struct {
	First, Second Dial
	Playback      Playback // for the first party, on its answer
}

// TransferCall connects one party of an answered call with another number. Result.Call names the
// new call. Without an account in To, whoever pays for this call pays for that one.
type TransferCall struct {
	Call CallID
	Keep Party // 0: the caller, if there is one
	To   Dial
	// Blind releases the other party at once. Otherwise that waits for the answer, and a
	// transfer that fails changes nothing.
	Blind bool
}

// Play starts, replaces or stops the playback of an answered call.
type Play struct {
	Call     CallID
	Playback Playback
}

// callOrder is a command of third-party call control.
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

// Controlled returns a copy of Call.Control, which is zero for most calls.
func (c *Call) Controlled() Control {
	if c.Control == nil {
		return Control{}
	}
	return *c.Control
}

// Ends returns when a playback is over, in a call that was answered at a time.
func (p *Playback) Ends(answered Time) Time { return max(p.Since, answered).Add(p.Length) }

// control changes the Control of a live call and tells its owner. Views share the old value.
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
