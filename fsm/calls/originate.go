package calls

import (
	"cmp"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/sounds"
)

// LongestPlayback limits the total length of a playback, including repetitions. A playback interrupts the relayed
// audio. After a longer interruption, an SRTP receiver could not tell whether the sequence number has wrapped (RFC 3711
// section 3.3.1).
const LongestPlayback = 10 * time.Minute

func (b *Originate) apply(tx *core.Tx, s *State, by core.NodeID) Result {
	playback, r := s.schedulePlayback(b.Playback)
	if r.Code != core.OK {
		return r
	}
	if playback.To == LegA {
		return invalid("to", "a test call has no caller to play the sound to")
	}
	a := s.members.AddressToCallFrom(by)
	if a == nil {
		return refuse(core.Conflict, "no node can place the call: all nodes with a service address are down or draining")
	}
	first, second := b.dials()
	first.at, second.at = *a, *a
	control := Control{Playback: playback}
	if second.Callee != "" {
		control.Next = second.Dial
		if playback.HangUp {
			return invalid("play", "hang_up cannot be used in a callback, because the call must continue after the sound")
		}
		// A callback consists of two calls. Check the second call before dialling the first, so that the first party is
		// not called and charged for a callback that cannot succeed.
		if d := s.admission.decide(s.admission.requestDial(nil, second)); d.code != core.OK {
			return refuse(d.code, core.ClipDetail("second call: "+d.detail))
		}
	}
	return s.dial(tx, first, control)
}

// dials returns the two calls of a callback. Each call takes its missing fields, such as the caller, from the other.
func (b *Originate) dials() (first, second *dialOrder) {
	return &dialOrder{Dial: b.First.following("", "", b.Second.Callee), kind: KindOriginate},
		&dialOrder{Dial: b.Second.following(b.First.Account, b.First.MappingGateway, b.First.Callee), kind: KindOriginate}
}

// Questions returns the lookup server queries, one list for each of the two calls that Originate places.
func (b *Originate) Questions(s *State, at core.Time) (first, second []directory.Question) {
	one, two := b.dials()
	return s.dialQuestions(one, at), s.dialQuestions(two, at)
}

func (s *State) dialQuestions(o *dialOrder, at core.Time) []directory.Question {
	return s.questions(at, func(r *admission) *decision { return r.requestDial(nil, o) })
}

// following returns a copy of d with defaults filled in. If d names no account, the given account and mapping gateway
// (ingress) are the defaults. If d has no caller number, the given number is used.
func (d Dial) following(account, mappingGateway, number string) Dial {
	if d.Account == "" {
		d.Account, d.MappingGateway = account, cmp.Or(d.MappingGateway, mappingGateway)
	}
	d.Caller = cmp.Or(d.Caller, number)
	return d
}

// dialOrder asks for a call that has no caller's leg.
type dialOrder struct {
	Dial
	kind  Kinds
	call  core.CallID     // zero if the call is only quoted
	at    members.Address // the service address whose owner serves the call
	entry string          // see Call.Entry
	peer  *Call           // the call whose party is connected to the new call; nil: none
	// referrer holds the kinds of the call in which a party has sent a REFER, or 0.
	referrer   Kinds
	credential string // with which that party has authenticated, if any
}

// dial starts the call of an order.
func (s *State) dial(tx *core.Tx, o *dialOrder, control Control) Result {
	o.call = s.newCallID()
	d := s.admission.decide(s.admission.requestDial(tx, o))
	if d.code == core.NotFound { // an invalid API request, so it is not recorded as a call attempt
		return refuse(d.code, d.detail)
	}
	if r := s.carryOut(tx, &core.Command{Origin: core.Origin{Node: o.at.Owner, Incarnation: o.at.Incarnation}}, d); r.Code != core.OK {
		return r
	}
	control.Vacant = LegA
	s.control(tx, o.call, func(k *Control) { *k = control })
	return Result{Call: o.call}
}

// requestDial builds the request for an order. It rejects the call with NotFound if the account, the device or the
// routing gateway does not exist.
func (s *admission) requestDial(tx *core.Tx, o *dialOrder) *decision {
	start := &StartCall{Call: o.call, ServiceAddr: o.at.IP, Caller: o.Caller, Callee: o.Callee, Answers: o.Answers}
	g, phone := s.directory.Device(o.MappingGateway)
	if g != nil && g.TechPrefix != "" { // as in an INVITE from that gateway
		start.Callee = g.TechPrefix + strings.TrimPrefix(o.Callee, "+")
	}
	d, a := s.begin(tx, o.kind, start, o.at.Owner), s.ledger.FindAccount(o.Account)
	if d.gateway = s.directory.FindRoutingGateway(o.Gateway); d.gateway != nil {
		d.setKinds(KindTest)
	}
	switch {
	case a == nil || a.Type == ledger.Carrier:
		d.refuse(core.NotFound, "customer account %q not found", o.Account)
	case o.MappingGateway != "" && (g == nil || g.Account != o.Account):
		d.refuse(core.NotFound, "account %q has no mapping gateway %q", o.Account, o.MappingGateway)
	case o.Gateway != "" && d.gateway == nil:
		d.refuse(core.NotFound, "routing gateway %q not found", o.Gateway)
	case d.gateway != nil && d.gateway.Stream.Copies:
		d.refuse(core.NotFound, "routing gateway %q receives copies of calls, and takes no calls", o.Gateway)
	case g != nil:
		s.setDevice(d, g, phone)
		d.credential = o.credential
	default:
		d.account, d.entry, d.origin = a, o.entry, directory.Origin{Account: a.ID}
	}
	s.readNumbers(d)
	switch c := o.peer; {
	case c == nil:
		return d
	case d.is(fromMenu) && c.Controlled().Vacant == LegB:
		d.inheritCaller(c)
		d.waiting = c
	case d.caller == c.givenCaller() || d.caller == c.Caller:
		d.origin, d.grade = c.Origin, c.Identity.Value().Grade()
	}
	d.unchecked = !o.referrer.Applies(RuleIdentity) && d.device != nil && d.phone == nil
	d.withheld = o.peer.Withheld
	return d
}

// newCallID returns an unused call ID that is derived deterministically from the position in the log.
func (s *State) newCallID() core.CallID {
	for n := s.env.Head.Calls; ; n++ {
		c := s.env.Hasher.Begin(byte(core.RecordCall))
		c.Uint(&s.env.Index)
		c.Int((*int64)(&s.env.Now))
		c.Uint(&n)
		if id := core.CallID(s.env.Hasher.Sum().Hash()); s.live.Get(id) == nil && s.ended.Get(id) == nil {
			return id
		}
	}
}

func (b *Play) apply(tx *core.Tx, s *State, _ core.NodeID) Result {
	c, r := s.answeredCall(b.Call)
	if c == nil {
		return r
	}
	playback, r := s.schedulePlayback(b.Playback)
	switch k := c.Controlled(); {
	case r.Code != core.OK:
	case k.Playback.HangUp && k.Playback.Since == c.Started: // otherwise a test call could be prolonged indefinitely
		r = refuse(core.Conflict, "no other sound can be played, because this test call hangs up when its current sound ends")
	case playback.Sound != "" && playback.To == k.Vacant:
		r = invalid("to", "this party has left the call")
	default:
		s.control(tx, b.Call, func(k *Control) { k.Playback = playback })
	}
	return r
}

// schedulePlayback validates a request to play a sound into a call now. It fills in the legs, start time and length.
func (s *State) schedulePlayback(p Playback) (Playback, Result) {
	length := time.Second
	switch sound := s.sounds.Get(p.Sound); {
	case p.Sound == "":
		return Playback{}, Result{}
	case sound != nil:
		length = sound.Length()
	case p.Length > 0: // a phrase
		length = min(p.Length, LongestPlayback+1)
	case p.Sound != sounds.Tone:
		return p, notFound(core.Subject{Kind: core.SubjectSound, ID: p.Sound})
	}
	p.To, p.Since, p.Length = cmp.Or(p.To, bothLegs), s.env.Now, length*time.Duration(max(p.Times, 1))
	if p.Length > LongestPlayback {
		return p, invalid("times", "playing the sound %d times at %s each would exceed the limit of %s", p.Times, length, LongestPlayback)
	}
	return p, Result{}
}

// answeredCall finds the call for a third-party call control command. If the call is not live and answered, it returns
// nil and the result that rejects the command.
func (s *State) answeredCall(id core.CallID) (*Call, Result) {
	switch c := s.live.Get(id); {
	case c == nil:
		return nil, s.gone(id)
	case c.State != CallAnswered:
		return nil, refuse(core.Conflict, "the call has not been answered yet")
	case c.Controlled().PartnerLost != 0 || c.Unsettled != nil:
		return nil, refuse(core.CallEnded, "the other party has hung up")
	default:
		return c, Result{}
	}
}
