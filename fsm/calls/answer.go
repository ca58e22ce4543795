package calls

import (
	"cmp"
	"fmt"
	"time"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/headers"
	"tandem/fsm/route"
)

// gone returns the result for a command about a call that is not live: CallEnded if the call is remembered as recently
// ended, and UnknownCall otherwise.
func (s *State) gone(id core.CallID) Result {
	if t := s.ended.Get(id); t != nil {
		return Result{Code: core.CallEnded, CDR: t.CDR, Fee: t.Fee}
	}
	return Result{Code: core.UnknownCall}
}

// present returns a live call, provided that the epoch argument matches the call's epoch, which changes with each new
// owner. Otherwise it returns nil and StaleEpoch, CallEnded or UnknownCall.
func (s *State) present(id core.CallID, epoch core.Epoch) (*Call, Result) {
	c := s.live.Get(id)
	if c == nil {
		return nil, s.gone(id)
	}
	if c.Unsettled != nil {
		return nil, Result{Code: core.CallEnded}
	}
	if c.Epoch != epoch && !plant.On(plant.NoEpoch) {
		return nil, refuse(core.StaleEpoch, fmt.Sprintf("this node no longer handles the call: it sent the outdated "+
			"ownership epoch %d, but node %s took the call over in epoch %d", epoch, c.Owner, c.Epoch))
	}
	return c, Result{}
}

// Progress reports the first 18x response from a candidate, which is a gateway or phone in the call's route plan.
type Progress struct {
	Call      core.CallID
	Epoch     core.Epoch
	Candidate uint8 // index into Plan.Candidates
	Status    uint16
	DialogA   []byte // early dialogs and SDP as sent and received; opaque
	DialogB   []byte
	Media     []byte    // media session state; opaque
	Attempts  []Attempt // the attempts made so far; nil: unchanged
	Delta     Delta     // if set, it replaces DialogA, DialogB and Media
}

// Kind returns [core.KindProgress].
func (*Progress) Kind() core.Kind { return core.KindProgress }

// Fields implements [core.Encodable].
func (b *Progress) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	c.U16(&b.Status)
	c.Bytes(&b.DialogA, MaxDialog)
	c.Bytes(&b.DialogB, MaxDialog)
	c.Bytes(&b.Media, MaxMedia)
	wire.Slice(c, &b.Attempts, cdrs.MaxAttempts, core.WireEach[Attempt])
	x := c.Extra()
	addDelta(&x, 1, &b.Delta)
	x.End()
}

// Progress records that a call is ringing, and at which destination of its route plan.
func (s *State) Progress(tx *core.Tx, cmd *core.Command, b *Progress) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	parts, ok := s.expand(c, b.Delta, b.DialogA, b.DialogB, b.Media)
	if !ok {
		return Result{Code: core.Outdated}
	}
	c = s.live.Edit(b.Call)
	at := s.env.EventTime(cmd, c.Started)
	if c.State != CallRinging || c.Candidate != b.Candidate {
		c.Ringing = at
	}
	s.tryCandidate(tx, c, b.Candidate, b.Attempts)
	if c.State != CallRinging {
		s.notifyCall(tx, core.NoticeCallRinging, c)
	}
	c.State = CallRinging
	c.Alive = max(c.Alive, at)
	c.dialogs(parts[0], parts[1], parts[2])
	if b.Attempts != nil {
		c.Attempts = b.Attempts
	}
	return Result{Grant: c.grant(c.Granted)}
}

// dialogs replaces the call's stored dialogs and media state. A nil argument leaves that part unchanged.
func (c *Call) dialogs(a, b, media []byte) {
	for _, part := range []struct {
		now *[]byte
		new []byte
	}{{&c.DialogA, a}, {&c.DialogB, b}, {&c.Media, media}} {
		if part.new != nil {
			*part.now = part.new
		}
	}
}

// UpdateLegs reports changes to a call's legs that do not affect billing. It is sent when a re-INVITE was answered. It
// is also sent after a node failover, if the new owner node could not take over the call's IP address and has moved
// both legs to its own address with re-INVITEs. Nil and empty fields are left unchanged.
type UpdateLegs struct {
	Call        core.CallID
	Epoch       core.Epoch
	ServiceAddr string // a service address that the call's owner serves
	DialogA     []byte
	DialogB     []byte
	Media       []byte
	// Invite holds the data that lets any node respond to the caller's INVITE, and Offer is the caller's SDP. They are
	// set for a call that the switch originated through third-party call control.
	Invite, Offer []byte
}

// Kind returns [core.KindUpdateLegs].
func (*UpdateLegs) Kind() core.Kind { return core.KindUpdateLegs }

// Fields implements [core.Encodable].
func (b *UpdateLegs) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	core.WireName(c, &b.ServiceAddr)
	c.Bytes(&b.DialogA, MaxDialog)
	c.Bytes(&b.DialogB, MaxDialog)
	c.Bytes(&b.Media, MaxMedia)
	x := c.Extra()
	given := func(v *[]byte) bool { return len(*v) > 0 }
	wire.AddIf(&x, 1, &b.Invite, given, func(c *wire.Codec, v *[]byte) { c.Bytes(v, MaxInvite) })
	wire.AddIf(&x, 2, &b.Offer, given, func(c *wire.Codec, v *[]byte) { c.Bytes(v, MaxSDP) })
	x.End()
}

// UpdateLegs stores changes to a call's legs. It returns Conflict if the command gives the call a service address that
// belongs to another node. A call and its service address must always be on the same node.
func (s *State) UpdateLegs(_ *core.Tx, cmd *core.Command, b *UpdateLegs) Result {
	c, r := s.present(b.Call, b.Epoch)
	if c == nil {
		return r
	}
	if a := s.members.FindAddress(b.ServiceAddr); a != nil && (a.Owner != c.Owner || a.Incarnation != c.Incarnation) {
		return refuse(core.Conflict, a.DescribeOwner())
	}
	c = s.live.Edit(b.Call)
	c.dialogs(b.DialogA, b.DialogB, b.Media)
	if len(c.Invite) == 0 && len(b.Invite) > 0 {
		c.Invite, c.Offer = b.Invite, b.Offer
	}
	if b.ServiceAddr != "" {
		s.ix.setAddress(c, b.ServiceAddr)
	}
	if c.Flags&FlagSilent == 0 {
		c.Alive = max(c.Alive, s.env.EventTime(cmd, max(c.Started, c.Ringing, c.Answered)))
	}
	return Result{Grant: c.grant(min(c.Granted, billing.LongestQuota))}
}

// AnswerCall reports a candidate's 200 response. Command.Age is the time since the response arrived, and the call is
// charged from that moment. Only the first candidate to answer is accepted.
type AnswerCall struct {
	Call        core.CallID
	Epoch       core.Epoch
	Candidate   uint8
	DialogA     []byte
	DialogB     []byte
	Media       []byte
	Codec       string
	CallerCodec string    // set only if the call is transcoded; Codec is then the callee's codec
	PeerMedia   core.Addr // signalled media address of the callee, for the CDR
	Attempts    []Attempt
	Stored      headers.Values
	AwaitsACK   bool  // the call has a caller, which has yet to receive the 200; sets [FlagUnacknowledged]
	Delta       Delta // if set, it replaces DialogA, DialogB and Media
}

// Kind returns [core.KindAnswerCall].
func (*AnswerCall) Kind() core.Kind { return core.KindAnswerCall }

// Fields implements [core.Encodable].
func (b *AnswerCall) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	c.Bytes(&b.DialogA, MaxDialog)
	c.Bytes(&b.DialogB, MaxDialog)
	c.Bytes(&b.Media, MaxMedia)
	core.WireName(c, &b.Codec)
	b.PeerMedia.Fields(c)
	wire.Slice(c, &b.Attempts, cdrs.MaxAttempts, core.WireEach[Attempt])
	x := c.Extra()
	wire.Add(&x, 1, &b.CallerCodec, core.WireName)
	wire.Add(&x, 2, &b.AwaitsACK, (*wire.Codec).Bool)
	addDelta(&x, 3, &b.Delta)
	wire.Add(&x, 41, &b.Stored, core.WireEach)
	x.End()
}

// AnswerCall marks a call as answered and starts charging for it. The first route to answer wins, and later answers are
// rejected with LostRace. A cancelled call cannot be answered. For a forwarded call whose original caller has stopped
// waiting, the result is Conflict, and the node that owns the call must end it.
func (s *State) AnswerCall(tx *core.Tx, cmd *core.Command, b *AnswerCall) Result {
	c, r := s.present(b.Call, b.Epoch)
	if c == nil {
		return r
	}
	if c.State == CallAnswered {
		if c.Candidate != b.Candidate {
			return Result{Code: core.LostRace}
		}
		return Result{Grant: c.grant(c.Granted)}
	}
	if int(b.Candidate) >= len(c.Candidates) {
		return invalid("candidate", "route %d is invalid for a call with %d routes", b.Candidate, len(c.Candidates))
	}
	parts, ok := s.expand(c, b.Delta, b.DialogA, b.DialogB, b.Media)
	if !ok {
		return Result{Code: core.Outdated}
	}
	if !s.claimCaller(c) { // EndCall books the rejected answer
		return refuse(core.Conflict, "another forwarding target has answered first, or the caller has hung up")
	}
	c = s.live.Edit(b.Call)
	s.tryCandidate(tx, c, b.Candidate, b.Attempts)
	s.measureAttempt(tx, c, c.candidate(), route.Answered, cdrs.LastAttempt(b.Attempts, c.gateway()))
	c.State = CallAnswered
	s.startRecording(c)
	s.ix.waiting.Remove(loopKey(c.Callee), c.ID)
	s.notifyCall(tx, core.NoticeCallAnswered, c)
	c.Answered = s.env.EventTime(cmd, max(c.Started, c.Ringing))
	c.Alive = max(c.Alive, c.Answered)
	s.passOnAnswer(tx, c, b.AwaitsACK)
	c.dialogs(parts[0], parts[1], parts[2])
	c.Codec = b.Codec
	c.CallerCodec = b.CallerCodec
	c.CalleeMedia = b.PeerMedia
	c.Attempts = b.Attempts
	c.Stored = cmp.Or(b.Stored, c.Stored)
	if len(c.Rate.Changes) > 0 {
		s.charger.answerAtHours(tx, c)
	}
	s.charger.answerResellers(tx, c)
	s.charger.markLast(tx, c, c.LastGrant && !s.charger.canReclaim(c))
	s.charger.reprice(tx, c)
	r = Result{Grant: c.grant(c.Granted)}
	if c.candidate().Service != "" {
		s.answerLocally(tx, c)
	} else if c.candidate().URL != "" {
		s.answerByAgent(tx, c)
	}
	// A call that was granted no talk time ends immediately, so do not connect it to another call.
	if c.Control != nil && c.Granted > 0 {
		s.followAnswer(tx, c.ID, *c.Control, c.Answered)
	}
	return r
}

// answerAtHours updates a call with time-of-day prices when it is answered. It recomputes how far into the call each
// price change falls. It also releases surplus reserved money: while the answer time was unknown, money was reserved at
// the highest price.
func (s *charger) answerAtHours(tx *core.Tx, c *Call) {
	c.Rate = c.Rate.Since(c.Answered.Sub(c.Started))
	needed := c.Cover().Cost(c.Granted)
	if needed >= c.Reserved {
		return
	}
	s.ledger.Release(tx, s.ledger.EditAccount(tx, c.Account), c.TaxRate.Gross(c.Reserved)-c.TaxRate.Gross(needed))
	s.calls.ix.remove(c)
	c.Reserved, c.LastGrant = needed, c.LastGrant && c.Granted >= c.MaxLength
	s.calls.ix.add(c)
	s.calls.Funded(tx, c.Account)
}

// ExtendCall requests the next quota (more reserved talk time) for an answered call. It also counts as proof that the
// call is alive.
type ExtendCall struct {
	Call     core.CallID
	Epoch    core.Epoch
	QuotaSeq uint32 // number of the requested quota; StartCall reserves quota 1
	// The dialogs and media state, if they changed since the last commit. Nil means unchanged.
	DialogA, DialogB, Media []byte
}

// Kind returns [core.KindExtendCall].
func (*ExtendCall) Kind() core.Kind { return core.KindExtendCall }

// Fields implements [core.Encodable].
func (b *ExtendCall) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U32(&b.QuotaSeq)
	c.Bytes(&b.DialogA, MaxDialog)
	c.Bytes(&b.DialogB, MaxDialog)
	c.Bytes(&b.Media, MaxMedia)
	c.Extra().End()
}

// ExtendCall reserves the next quota of an answered call, or returns NoFunds. A repeated request for the current quota
// gets the same grant again.
func (s *State) ExtendCall(tx *core.Tx, cmd *core.Command, b *ExtendCall) Result {
	c, r := s.present(b.Call, b.Epoch)
	if c == nil {
		return r
	}
	switch {
	case c.State != CallAnswered:
		return invalid("call", "the call has not been answered yet")
	case b.QuotaSeq != c.QuotaSeq && b.QuotaSeq != c.QuotaSeq+1:
		return invalid("quota", "quota %d is out of sequence: the call's current quota is %d", b.QuotaSeq, c.QuotaSeq)
	}
	c = s.live.Edit(b.Call)
	if c.Flags&FlagSilent == 0 {
		c.Alive = max(c.Alive, s.env.EventTime(cmd, c.Answered))
	}
	c.dialogs(b.DialogA, b.DialogB, b.Media)
	if b.QuotaSeq == c.QuotaSeq || c.Controlled().Settled != 0 {
		return Result{Grant: c.grant(min(c.Granted, billing.LongestQuota))}
	}
	if !s.screenTalk(tx, c) {
		return s.gone(b.Call)
	}
	before := c.Granted
	if !s.charger.reserveQuota(tx, c) {
		return Result{Code: core.NoFunds, Grant: c.grant(0)}
	}
	c.QuotaSeq = b.QuotaSeq
	return Result{Grant: c.grant(c.Granted - before)}
}

// reserveQuota reserves another quota of talk time for an answered call. It reports false if any payer cannot afford
// another quota, or if a fraud rule allows no more spending.
func (s *charger) reserveQuota(tx *core.Tx, c *Call) bool {
	a := s.ledger.EditAccount(tx, c.Account)
	now := billing.Quota{Granted: c.Granted, Prepaid: c.prepaid(), Reserved: c.Reserved, Last: c.LastGrant}
	follow := func() (billing.Quota, bool) {
		next, ok := now.Follow(c.Rate, s.means(a, c, s.env.Now), c.MaxLength)
		next, short := s.limitByResellers(c, next)
		return next, ok && short == ""
	}
	next, ok := follow()
	if !ok {
		s.reclaimFor(tx, c)
		next, ok = follow()
	}
	if ok {
		var left fraud.Allowance
		if next, left, ok = s.limitByFraud(c, next); !ok {
			s.calls.enforce(tx, left.Breach(), c.attempt(c.Owner))
		}
	}
	if !ok || !s.ledger.ChangeReservation(tx, c.Account, c.TaxRate.Gross(now.Reserved), c.TaxRate.Gross(next.Reserved)) {
		s.markLast(tx, c, true)
		return false
	}
	s.setGrant(c, next.Granted, next.Reserved)
	s.reservePrepaid(tx, c, next.Prepaid, s.env.Now)
	s.reserveResellers(tx, c)
	s.markLast(tx, c, next.Last && !s.canReclaim(c))
	return true
}

// extendBefore is the minimum talk time that must be left when a call asks for more. The margin leaves time for a
// leader election and a node failover.
const extendBefore = 8 * time.Second

// grant tells the node that owns a call how long the call may last and when to request more talk time. The argument
// newest is the talk time that was granted most recently.
func (c *Call) grant(newest time.Duration) Grant {
	g := Grant{QuotaSeq: c.QuotaSeq, For: c.Granted, Last: c.LastGrant}
	if c.Answered == 0 {
		return g
	}
	g.Until = c.Answered.Add(c.Granted)
	if !c.LastGrant {
		g.Next = max(g.Until.Add(-max(newest/3, extendBefore)), c.Answered)
	}
	return g
}
