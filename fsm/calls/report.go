package calls

import (
	"slices"
	"time"

	"tandem/billing/talk"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// maxObservations limits the observations in one command. A node has at most one of each sign for each party.
const maxObservations = 2 * int(talk.LastSign)

// Observation is a fact that a node has observed or caused. See [talk.Sign] for the meanings.
type Observation struct {
	Sign          talk.Sign
	Party         core.Party
	Before        time.Duration // how long before the event of the command, whose age is Command.Age; negative if later
	AfterDecision bool          // see [talk.Observation]
}

// Fields implements [core.Encodable].
func (o *Observation) Fields(c *wire.Codec) {
	wire.Enum(c, &o.Sign, talk.LastSign)
	wire.Enum(c, &o.Party, core.ByServer)
	wire.Int(c, &o.Before)
	c.Bool(&o.AfterDecision)
}

// dated returns the observation of a command whose event happened at the given time.
func (o *Observation) dated(event core.Time, owner core.Epoch) talk.Observation {
	before := min(max(o.Before, -core.LongestAge), core.LongestAge)
	return talk.Observation{Sign: o.Sign, Party: talk.Party(o.Party), At: talk.Time(event.Add(-before)), Owner: uint64(owner), AfterDecision: o.AfterDecision}
}

// Report adds observations to the evidence of a live or recently ended call. A node sends it for a fact that can wait neither
// for a [Beat] nor for the [EndCall], for example because the call has moved or has ended.
type Report struct {
	Call  core.CallID
	Epoch core.Epoch // the node's last epoch of the call
	Seen  []Observation
}

// Kind returns [core.KindReport].
func (*Report) Kind() core.Kind { return core.KindReport }

// Fields implements [core.Encodable].
func (b *Report) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	wire.Slice(c, &b.Seen, maxObservations, core.WireEach[Observation])
	c.Extra().End()
}

// Report accepts observations from the current owner of a call or from a former owner (RULES.md, rule 1). The result is always
// OK, even if they change nothing.
func (s *State) Report(tx *core.Tx, cmd *core.Command, b *Report) Result {
	if s.predatesCall(cmd, b.Call) {
		return Result{}
	}
	seen := make([]talk.Observation, len(b.Seen))
	for i := range b.Seen {
		seen[i] = b.Seen[i].dated(s.env.EventTime(cmd, 0), b.Epoch)
	}
	s.observe(tx, b.Call, seen...)
	return Result{}
}

// observations returns what an EndCall tells about its call, given the time of its event. Only the last owner's own release
// shows for how long the parties have been watched, so the last argument is false for any other command.
func (b *EndCall) observations(at core.Time, watched bool) []talk.Observation {
	return b.appendObservations(make([]talk.Observation, 0, 4), at, watched) // stays on the stack of the caller
}

func (b *EndCall) appendObservations(seen []talk.Observation, at core.Time, watched bool) []talk.Observation {
	hungUp := b.How == EndFact
	add := func(o Observation) { seen = append(seen, o.dated(at, b.Epoch)) }
	for _, o := range b.conclusionsLevel1() {
		if hungUp = hungUp && (o.Sign != talk.SawGone || o.Party != b.By); watched || o.Sign != talk.Adopted && o.Sign != talk.Reached {
			add(o)
		}
	}
	var sender core.Party
	if hungUp {
		sender = b.By
		add(Observation{Sign: talk.SawBye, Party: sender})
	}
	if b.Acknowledged {
		add(Observation{Sign: talk.SawProof, Party: sender})
	}
	return seen
}

// observe merges what a node has observed of a call into its evidence. It then books what has changed for that call and for
// the other calls of its forwarding.
func (s *State) observe(tx *core.Tx, id core.CallID, seen ...talk.Observation) {
	if !s.AwaitsProof(id) { // only the original caller's proof counts
		seen = slices.DeleteFunc(seen, func(o talk.Observation) bool { return o.Sign == talk.SawProof })
	}
	if d := s.merge(tx, id, seen...); d != nil {
		s.judgeChain(tx, id, d)
		return
	}
	c := s.live.Get(id)
	for _, o := range seen {
		if o.Sign == talk.SentRejection || o.Sign == talk.SawProof && c != nil {
			s.tellForwarded(tx, id, o)
		}
	}
}

// confirm records that the caller of a call and of its forwarded calls has received the 200. The sign is [talk.SawProof] or
// [talk.SawTalk].
func (s *State) confirm(tx *core.Tx, id core.CallID, sign talk.Sign, at core.Time) {
	if !s.judges() {
		s.acknowledgeLevel1(tx, id, at)
	} else if c := s.live.Get(id); c != nil && c.Answered != 0 {
		o := talk.Observation{Sign: sign, At: talk.Time(at)}
		s.merge(tx, id, o)
		s.tellForwarded(tx, id, o)
	}
}

// merge adds observations to the evidence of one call, and returns its record. A call that has not been released has no
// record, and keeps only what concerns its answer.
func (s *State) merge(tx *core.Tx, id core.CallID, seen ...talk.Observation) *ended {
	d := s.revise(tx, id, func(d *ended) {
		for _, o := range seen {
			d.Evidence.Merge(o)
		}
	})
	if d != nil || s.live.Get(id) == nil {
		return d
	}
	for _, o := range seen {
		switch o.Sign {
		case talk.SentRejection:
			s.live.Edit(id).Flags |= FlagWithdrawn
		case talk.SawTalk:
			s.live.Edit(id).Talked = true
			s.stopAwaitingProof(id)
		case talk.SawProof:
			s.stopAwaitingProof(id)
		default:
		}
	}
	return nil
}

// stopAwaitingProof clears [FlagUnacknowledged] of a live call.
func (s *State) stopAwaitingProof(id core.CallID) {
	if s.live.Get(id).Flags&FlagUnacknowledged != 0 {
		s.live.Edit(id).Flags &^= FlagUnacknowledged
		delete(s.ix.unacknowledged, id)
	}
}

// AwaitsBye reports whether a BYE from the given party at the given time would change the charge of a call that has ended.
func (s *State) AwaitsBye(id core.CallID, by core.Party, at core.Time) bool {
	if !s.judges() {
		return s.awaitsByeLevel1(id, by, at)
	}
	if t := s.ended.Get(id); t != nil && !t.Open && t.estimated() == nil {
		return false
	}
	if c := s.live.Get(id); c != nil && c.Ended == nil { // only Apply may convert the record of an unsettled call
		return c.Unsettled != nil
	}
	d := s.recordOf(id)
	if d == nil {
		return false
	}
	was := talk.Judge(&d.Evidence, &d.Terms, talk.Prices{})
	d.Evidence.Merge(talk.Observation{Sign: talk.SawBye, Party: talk.Party(by), At: talk.Time(at)})
	now := talk.Judge(&d.Evidence, &d.Terms, talk.Prices{})
	return !now.Equal(&was)
}

// AmendmentJob names the steps that waive a CDR or revoke its waiver. If such a step panics, the CDR stays as it is, and the
// heartbeat, move or end that has caused the step succeeds (RULES.md, rule 25).
const AmendmentJob = "amendment"

// startSlack is how long before its call's start a fact may be dated. The transit of StartCall makes the start too late, by a
// few seconds at most. An ID is used again only after its tombstone has expired, so the facts of an earlier call are older.
const startSlack = core.TombstoneLifetime / 4

// predatesCall reports whether a command reports a fact about an earlier call with the same ID (RULES.md, rule 4).
func (s *State) predatesCall(cmd *core.Command, id core.CallID) bool {
	if !ReportsFact(cmd.Body) {
		return false
	}
	var started core.Time
	switch c, t := s.live.Get(id), s.ended.Get(id); {
	case c != nil:
		started = c.Started
	case t != nil && (t.Ended != nil || t.Final != nil):
		started = t.latest().Started
	case t != nil && t.Last != nil:
		started = t.Last.Call().Started
	}
	return s.env.EventTime(cmd, 0).Add(startSlack) < started
}

// lacksProof reports whether an answered call still waits for the proof that its caller has received the 200.
func (c *Call) lacksProof() bool {
	return c.Flags&FlagUnacknowledged != 0 && (c.Unsettled == nil || c.Unsettled.Proof == 0)
}

// AwaitsProof reports whether a call is answered, or has recently ended, without a proof that its caller has received the 200.
// The result is false for a forwarded call, because its caller is the switch itself.
func (s *State) AwaitsProof(id core.CallID) bool {
	if c := s.live.Get(id); c != nil {
		return c.lacksProof() && c.Forwarded == core.CallID{}
	}
	t := s.ended.Get(id)
	return t != nil && t.Unacknowledged && !t.Forwarded
}
