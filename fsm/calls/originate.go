package calls

import (
	"cmp"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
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
	control := Control{Playback: playback}
	if second.Callee != "" {
		control.Next = *second
		if playback.HangUp {
			return invalid("play", "hang_up cannot be used in a callback, because the call must continue after the sound")
		}
		// A callback consists of two calls. Check the second call before dialling the first, so that the first party is
		// not called and charged for a callback that cannot succeed.
		if d, _ := s.admission.decideDial(nil, second, a); d.code != core.OK {
			return refuse(d.code, core.ClipDetail("second call: "+d.detail))
		}
	}
	return s.dial(tx, first, a, control)
}

// dials returns the two calls of a callback. Each call takes its missing fields, such as the caller, from the other.
func (b *Originate) dials() (first, second *Dial) {
	return b.First.following("", "", b.Second.Callee), b.Second.following(b.First.Account, b.First.Ingress, b.First.Callee)
}

// Questions returns the lookup server queries, one list for each of the two calls that Originate places.
func (b *Originate) Questions(s *State, at core.Time) (first, second []directory.Question) {
	one, two := b.dials()
	return s.admission.dialQuestions(one, at), s.admission.dialQuestions(two, at)
}

func (s *admission) dialQuestions(to *Dial, at core.Time) []directory.Question {
	return s.questions(s.startOf(to), to, at)
}

// following returns a copy of d with defaults filled in. If d names no account, the given account and mapping gateway
// (ingress) are the defaults. If d has no caller number, the given number is used.
func (d Dial) following(account, ingress, number string) *Dial {
	if d.Account == "" {
		d.Account, d.Ingress = account, cmp.Or(d.Ingress, ingress)
	}
	d.Caller = cmp.Or(d.Caller, number)
	return &d
}

// dial starts a call that has no caller's leg. The node that owns the given service address serves the call. The call
// passes the same checks as an incoming INVITE.
func (s *State) dial(tx *core.Tx, to *Dial, from *members.Address, control Control) Result {
	d, start := s.admission.decideDial(tx, to, from)
	if d.code == core.NotFound { // an invalid API request, so it is not recorded as a call attempt
		return refuse(d.code, d.detail)
	}
	peer := s.live.Get(control.Peer)
	d.transfersWithheld = peer != nil && peer.Withheld
	r := s.carryOut(tx, &core.Command{Origin: core.Origin{Node: from.Owner, Incarnation: from.Incarnation}}, start, d)
	if r.Code != core.OK {
		return r
	}
	c := s.live.Edit(start.Call)
	// The switch places this call itself, so the media relay must send and receive RTP in place of a caller.
	c.MediaMode, c.Profile = directory.MediaMustOn, directory.Profile{}
	control.Vacant = LegA
	s.control(tx, c.ID, func(k *Control) { *k = control })
	return Result{Call: start.Call}
}

// startOf converts a request to originate a call (Dial) into a StartCall command. If the request names a mapping
// gateway with a tech prefix, the prefix is added to the callee's number, as in an INVITE from that gateway.
func (s *admission) startOf(to *Dial) *StartCall {
	start := &StartCall{Caller: to.Caller, Callee: to.Callee, Answers: to.Answers}
	if g := s.directory.FindMappingGateway(to.Ingress); g != nil && g.TechPrefix != "" {
		start.Callee = g.TechPrefix + strings.TrimPrefix(to.Callee, "+")
	}
	return start
}

func (s *admission) decideDial(tx *core.Tx, to *Dial, from *members.Address) (*decision, *StartCall) {
	start := s.startOf(to)
	start.Call, start.ServiceAddr = s.calls.newCallID(), from.IP
	s.decision = decision{call: start.Call, node: from.Owner, tx: tx, dial: to}
	return s.runDecision(start), start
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

// throughGateway reports whether the call was originated with a specific routing gateway. Such a call leaves through
// that gateway even if the callee is a phone of this switch.
func (d *decision) throughGateway() bool { return d.dial != nil && d.dial.Gateway != "" }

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
	case c.Controlled().Deserted != 0 || c.Unsettled != nil:
		return nil, refuse(core.CallEnded, "the other party has hung up")
	default:
		return c, Result{}
	}
}
