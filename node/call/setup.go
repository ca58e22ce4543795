package call

import (
	"cmp"
	"crypto/rand"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/sip"
)

// Bounds of what the record of a call can hold; they are those of package fsm.
const (
	maxOffer  = calls.MaxSDP
	maxInvite = calls.MaxInvite
	maxRaw    = core.MaxRaw // numbers as received, Call-IDs
)

// sdpType is the only body that is understood.
const sdpType = "application/sdp"

// setup serves the caller's INVITE, from its arrival to the ACK of its answer. It commits
// StartCall and AnswerCall.
type setup struct {
	*Call
	invite     sip.InviteState
	tx         *sip.ServerTx // nil: the transaction is not here
	replied    bool          // some response went out
	final      bool          // a final one did
	pass       sip.Headers   // of the INVITE, that a survivor needs as well
	progress   progress      // of 18x
	offer      []byte        // its SDP
	settled18x bool          // it had none, and the answer came with the PRACK of a 18x
	late       bool          // it had none: B's 200 has the offer, the caller's ACK the answer
	arrived    time.Time
	warning    string         // why the INVITE cannot be used (RFC 3261 section 20.43)
	answer     *sip.Response  // our 200
	earlyBye   *deferredBye   // a BYE that came while AnswerCall was under way
	earlyEnd   core.EndReason // a decision that came then

	startBy  deadline // StartCall takes too long
	answerBy deadline // AnswerCall takes too long
	ackBy    deadline // the caller's ACK is missing
	resendAt deadline // a reliable 18x is retransmitted
}

func (s *setup) advance(now time.Time) {
	switch {
	case s.startBy.passed(now):
		s.commitTimedOut(now)
	case s.answerBy.passed(now):
		s.answerTimedOut(now)
	case s.resendAt.passed(now):
		s.retransmit(now)
	case s.ackBy.passed(now):
		s.ackMissing(now)
	}
}

// open takes the INVITE: what can be seen without the state machine is refused
// here, everything else is its decision (commit 1).
func (s *setup) open(now time.Time, ev invite) {
	if s.phase != 0 { // repeated: the transaction was lost with a former owner
		if s.tx == nil && !s.final {
			s.tx = ev.tx
		}
		return
	}
	s.phase = starting
	s.arrived = now
	s.tx = ev.tx
	s.invite = ev.req.Invite(s.kit.names.toTag(s.id))
	s.pass = keptHeaders(ev.req.Headers)
	s.count(Received)
	start, status := s.read(ev.req)
	if status != 0 {
		s.count(RefusedMessage)
		s.refuseHere(status, core.EndMalformed, start)
		return
	}
	s.journal.commit(now, cluster.PriorityStart, start)
	s.startBy.set(now.Add(s.kit.cfg.CommitWait))
	if s.invite.Source.Transport.Stream() {
		s.trying()
	}
}

// read takes out of an INVITE what StartCall needs. A status other than 0 says
// that the INVITE cannot be used.
func (s *setup) read(req *sip.Request) (*calls.StartCall, int) {
	start := &calls.StartCall{
		Call: s.id, Source: fsmAddr(req.Source.Addr), SourceVia: strings.ToLower(req.Source.Transport.String()),
		SIPCallID: req.CallID, Caller: callerOf(req), Callee: calleeOf(req), ServiceAddr: s.listener.ip.String(),
		Phone: req.User, Ingress: req.Gateway, Over: req.Over,
	}
	switch {
	case req.MaxForwards < 2: // one hop is ours
		return start, 483
	case start.Callee == "", len(start.Callee) > maxRaw, len(start.Caller) > maxRaw:
		return start, 484
	case len(start.SIPCallID) > maxRaw:
		return start, 400
	case len(req.Body) > maxOffer:
		return start, 413
	case s.loops(req, start.Callee):
		return start, 482
	case s.legs[media.A].breaksSIPS():
		s.warning = `380 ` + s.listener.host() + ` "SIPS Not Allowed"` // RFC 5630
		return start, 480
	}
	if s.kit.tooSmall(req.Headers, &directory.Profile{}) {
		return start, 422
	}
	switch _, err := s.invite.Dialog(s.contactA()); {
	case errors.Is(err, sip.ErrDialogSize):
		return start, 513
	case err != nil: // nowhere to send a BYE to
		return start, 400
	}
	if len(req.Body) > 0 {
		if status := s.readOffer(req, start); status != 0 {
			return start, status
		}
	}
	who := readIdentity(req.From, req.To, req.Headers)
	start.Identity = who.choices()
	start.Offer, s.late = s.offer, s.offer == nil
	s.media.reserve()
	rand.Read(s.media.salt[:]) // never fails
	start.Invite = s.inviteRecord()
	if len(start.Invite) > maxInvite {
		return start, 513
	}
	return start, 0
}

// loops reports an INVITE of ours that has come back with the number that it left
// with, from where the call itself came from (RFC 3261 section 16.3, item 4). With another
// number it is a spiral, which Max-Forwards ends; so it is from elsewhere, where a proxy
// knows that the number is with us and another ingress leads to other gateways.
func (s *setup) loops(req *sip.Request, callee string) bool {
	nm, ok := s.kit.names.parse(req.CallID)
	if !ok || nm.label != labelCallID {
		return false
	}
	rec, ok := s.kit.cfg.Records.Call(nm.call)
	return ok && rec.Source.IP == fsmAddr(req.Source.Addr).IP && int(nm.candidate) < len(rec.Candidates) && digitsOf(rec.Candidates[nm.candidate].Callee) == digitsOf(callee)
}

func (s *setup) readOffer(req *sip.Request, start *calls.StartCall) int {
	if !isSDP(req.Headers, req.Body) {
		return 415
	}
	audio, err := s.media.checkOffer(media.A, req.Body)
	if err != nil {
		s.teardown.explain("%s", sdpDetail("caller", err))
		return sdpStatus(err)
	}
	s.offer = req.Body
	s.media.rtp[media.A] = audio.RTP
	start.MediaAddr = fsmAddr(audio.RTP)
	return 0
}

// sdpStatus is the answer to SDP that cannot be used (RULES.md, Refusals).
func sdpStatus(err error) int {
	if errors.Is(err, media.ErrSDP) {
		return 400
	}
	return 488
}

// callerOf returns the calling number as received: the user part of From, or of
// P-Asserted-Identity where From names nobody.
func callerOf(req *sip.Request) string {
	from, err := sip.ParseAddress(req.From)
	if err == nil && from.URI.User != "" && !strings.EqualFold(from.URI.User, "anonymous") {
		return subscriber(from.URI)
	}
	if pai := people(req.Headers, "P-Asserted-Identity"); len(pai) > 0 {
		return pai[0].user
	}
	if err != nil {
		return ""
	}
	return subscriber(from.URI)
}

// calleeOf returns the called number as received.
func calleeOf(req *sip.Request) string {
	uri, err := sip.ParseURI(req.URI)
	if err != nil {
		return ""
	}
	return subscriber(uri)
}

// trying tells the caller that we have its INVITE. Over UDP it waits for the commit, however
// long that takes: the caller must keep retransmitting until then, or the INVITE would be lost
// with this node.
func (s *setup) trying() {
	if !s.replied && !s.final && s.tx != nil {
		s.replied = true
		s.do(respond{s.tx, s.invite.Response(100)})
	}
}

// started takes the outcome of StartCall.
func (s *setup) started(now time.Time, start *calls.StartCall, ev committed) {
	s.startBy.stop()
	late := s.phase != starting // cancelled or timed out: never dialled
	switch {
	case ev.err != nil:
		if !late {
			s.notStarted(ev.err)
		}
		s.phase = over
		if errors.Is(ev.err, cluster.ErrTimeout) && !errors.Is(ev.err, cluster.ErrUnsent) {
			s.unheard(now)
		}
	case ev.result.Code == core.CallExists && !s.ours():
		s.phase = over // a retransmission: the node that has the call answers it
	case ev.result.Code == core.OK || ev.result.Code == core.CallExists:
		if ev.result.Plan == nil {
			s.note(slog.LevelError, "plan is missing", "code", ev.result.Code)
			s.refuse(500, 41, 0)
			s.phase = over
			return
		}
		s.plan = *ev.result.Plan
		s.epoch = s.plan.Epoch
		s.credit.grant = ev.result.Grant
		if ev.result.Code == core.CallExists {
			s.media.keepPorts()
		}
		if late {
			s.void(now)
			return
		}
		s.trying()
		s.count(Placed)
		s.phase = hunting
		s.hunt.proceed(now)
	default:
		if !late {
			s.refusedByState(start, ev.result)
		}
		s.phase = over
	}
}

// ours reports that the state says the call is this node's.
func (s *setup) ours() bool {
	rec, ok := s.kit.cfg.Records.Call(s.id)
	return ok && rec.Owner == s.kit.cfg.Node
}

// notStarted answers a caller whose StartCall did not commit.
func (s *setup) notStarted(err error) {
	if errors.Is(err, cluster.ErrTimeout) {
		s.count(RefusedLate)
		s.refuseHere(504, core.EndCommitTimeout, nil)
		return
	}
	s.count(RefusedBusy)
	s.refuseHere(503, core.EndOverload, nil)
}

// refusedByState answers a caller whom the state machine refused, with the status that its
// ingress maps that to. The CDR has been written with the refusal.
func (s *setup) refusedByState(start *calls.StartCall, r fsm.Result) {
	s.count(RefusedState)
	answer := refusal(r.Code)
	wait := time.Duration(0)
	if answer.RetryAfter {
		wait = s.kit.cfg.RetryAfter
	}
	status, cause := int(answer.Status), answer.Q850
	status, cause = mapped(&directory.Profile{Causes: s.kit.cfg.Policy.Causes(start)}, status, cause)
	s.refuse(status, cause, wait)
}

// commitTimedOut gives up on StartCall. A plan that still comes is voided.
func (s *setup) commitTimedOut(now time.Time) {
	if s.phase != starting {
		return
	}
	s.count(RefusedLate)
	s.refuseHere(504, core.EndCommitTimeout, nil)
	s.teardown.giveUp(now, core.EndCommitTimeout, 504, 102)
}

// firstEpoch is that of a call in its first owner's hands.
const firstEpoch core.Epoch = 1

// unheard ends a call whose StartCall may have committed without our learning it: its money
// would be reserved for ever. A StartCall that comes later than this end does not count: its
// number is below those that still may (RULES.md, rule 4).
func (s *setup) unheard(now time.Time) {
	if s.teardown.end == nil {
		s.teardown.giveUp(now, core.EndCommitTimeout, 504, 102)
	}
	s.epoch = firstEpoch
	s.void(now)
}

// void ends a plan that came too late.
func (s *setup) void(now time.Time) {
	s.count(Voided)
	s.teardown.submitEnd(now)
}

// refuseHere answers a call that the state machine has not seen, and has it
// reported to the cluster in a batch.
func (s *setup) refuseHere(status int, reason core.EndReason, start *calls.StartCall) {
	wait := time.Duration(0)
	if reason == core.EndOverload {
		wait = s.kit.cfg.RetryAfter
	}
	s.refuse(status, causeOf(status), wait)
	r := calls.Refused{Source: fsmAddr(s.invite.Source.Addr), Reason: reason, Count: 1, Status: uint16(status), Detail: s.teardown.detail}
	if start != nil {
		r.Caller, r.Callee = start.Caller, start.Callee
		s.phase = over
	}
	s.do(report{r})
}

// refuse gives the caller's INVITE its final answer. Only a wait of more than
// zero sends Retry-After: with it, the caller stops using the whole trunk.
func (s *setup) refuse(status int, cause uint8, wait time.Duration) {
	if s.final {
		return
	}
	s.final = true
	s.startBy.stop()
	if s.tx == nil {
		return
	}
	res := refusalTo(&s.invite, status, cause, wait)
	if s.warning != "" {
		res.Headers.Add("Warning", s.warning)
	}
	switch {
	case status == 415:
		res.Headers = append(res.Headers, readable()...)
	case status == 422:
		res.Headers.Add("Min-SE", seconds(s.params().MinSE))
	case status < 400:
		for _, contact := range s.hunt.contacts {
			res.Headers.Add("Contact", contact)
		}
	}
	s.do(respond{s.tx, res})
}

// refusalTo makes a final response with its Q.850 cause (RFC 3326).
func refusalTo(s *sip.InviteState, status int, cause uint8, wait time.Duration) *sip.Response {
	res := s.Response(status)
	if cause = cmp.Or(cause, causeOf(status)); cause != 0 {
		res.Headers.Add("Reason", "Q.850;cause="+strconv.Itoa(int(cause)))
	}
	if wait > 0 {
		res.Headers.Add("Retry-After", strconv.Itoa(int(wait/time.Second)))
	}
	return res
}

// inviteRecord returns nil when the INVITE cannot be kept.
func (s *setup) inviteRecord() []byte {
	r := inviteRecord{listener: s.listener.ip, pass: s.pass, invite: s.invite, ports: s.media.ports, salt: s.media.salt}
	for _, st := range s.media.secondary {
		r.secondary = append(r.secondary, media.StreamState{Section: st.section, State: media.State{Port: st.ports}})
	}
	e := wire.Encoder(make([]byte, 0, usualRecord))
	if r.wire(e); e.Err() != nil {
		return nil
	}
	return e.Buffer()
}

// callerFlow is the way that the caller's INVITE has come by.
func (s *setup) callerFlow() directory.Flow {
	f := directory.Flow{ServiceAddr: s.listener.ip.String(), Peer: fsmAddr(s.invite.Source.Addr)}
	if s.invite.Source.Transport.Stream() {
		f.ID = strconv.FormatUint(uint64(s.invite.Conn), 10)
	}
	return f
}
