package call

import (
	"cmp"
	"crypto/rand"
	"errors"
	"log/slog"
	"strconv"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/callerid"
	"tandem/node/call/carry"
	"tandem/node/call/internal/saved"
	"tandem/node/call/leg"
	"tandem/node/call/legid"
	"tandem/node/call/passport"
	"tandem/node/call/sipbody"
	"tandem/node/call/verdict"
	"tandem/sip"
)

// Size limits that package fsm sets for the record of a call.
const (
	maxOffer = calls.MaxSDP
	maxRaw   = core.MaxRaw // maximum length of a Call-ID or of a number as received
)

// setup handles the caller's INVITE, from its arrival until the caller acknowledges the 200. It commits the commands
// StartCall and AnswerCall.
type setup struct {
	*Call
	invite     sip.InviteState
	tx         *sip.ServerTx // nil if this node does not have the transaction
	replied    bool          // a response has been sent
	connected  bool          // the answer has been committed
	final      bool          // a final response has been sent
	unreported bool          // that response is a failure, and followRejection has not seen it yet
	pass       sip.Headers   // headers of the INVITE that a new owner needs too
	progress   progress      // state of reliable 18x responses
	offer      []byte        // SDP of the INVITE
	settled18x bool          // the INVITE had no SDP, and the caller's SDP answer came in a PRACK
	late       bool          // late offer: the SDP offer is in the callee's 200, the answer in the caller's ACK
	arrived    time.Time
	delay      time.Duration  // how long the caller has waited for the switch, and not for a callee
	inquired   time.Duration  // how long StartCall has waited for lookups and certificates, which a caller can prolong
	ackProbed  time.Time      // when recoverACK last sent OPTIONS
	contact    string         // our Contact header in the responses; empty until it is first needed
	warning    string         // why the INVITE cannot be used (RFC 3261 section 20.43)
	rejection  core.EndReason // why the state machine has rejected the call
	answer     *sip.Response  // our 200
	grant      *calls.Grant   // the result of AnswerCall, until the call is connected
	unwanted   core.EndReason // set if a header rule rejects the INVITE
	retryAfter time.Duration  // for a rejection that waits for the commit of EndCall
	earlyBye   *deferredBye   // a BYE that arrived while AnswerCall was being committed
	calleeLeft time.Time      // when the callee sent such a BYE, which may have followed the caller's
	earlyEnd   core.EndReason // why we decided to end the call while AnswerCall was being committed

	proven             time.Time // when this node first had the proof that the caller has received the 200
	proofAfterDecision bool      // see [talk.Observation].AfterDecision
	proofProposed      bool      // see proposeProof
	proofStored        bool      // see storeProof

	startBy  deadline // timeout for committing StartCall
	answerBy deadline // timeout for committing AnswerCall and sending the 200
	leaseAt  deadline // when a committed answer next checks the node's lease
	ackBy    deadline // timeout for the caller's ACK
	resendAt deadline // when to retransmit a reliable 18x
}

func (s *setup) advance(now time.Time) {
	switch {
	case s.startBy.passed(now):
		s.commitTimedOut(now)
	case s.answerBy.passed(now):
		s.answerTimedOut(now)
	case s.leaseAt.passed(now):
		if s.phase == answering {
			s.startTalking(now)
		} else {
			s.releaseAnswerWithLease(now)
		}
	case s.resendAt.passed(now):
		s.retransmit(now)
	case s.ackBy.passed(now):
		s.ackMissing(now)
	}
}

// open handles the initial INVITE. It rejects a malformed INVITE locally, and otherwise proposes StartCall.
func (s *setup) open(now time.Time, ev invite) {
	if s.phase != created { // a retransmission; the transaction was lost with the former owner
		if s.tx == nil && !s.final {
			s.tx = ev.tx
		}
		return
	}
	s.enter(starting)
	s.arrived, s.delay = now, ev.req.Waited(now)
	s.tx = ev.tx
	s.invite = ev.req.Invite(s.kit.names.ToTag(s.id))
	s.legs[media.A].at, s.legs[media.A].service = ev.req.Source, s.listener.ip
	s.count(Received)
	start, status := s.read(ev.req)
	if status != 0 {
		s.count(RefusedMessage)
		s.refuseHere(status, cmp.Or(s.unwanted, core.EndMalformed), start)
		return
	}
	s.journal.commit(now, cluster.PriorityStart, start)
	s.startBy.set(now.Add(s.kit.cfg.CommitWait))
}

// read builds StartCall from an INVITE. A non-zero result is the SIP status with which to reject the INVITE.
func (s *setup) read(req *sip.Request) (*calls.StartCall, int) {
	start := &calls.StartCall{
		Call: s.id, Source: fsmAddr(req.Source.Addr), SourceVia: req.Source.Transport.Name(),
		SIPCallID: req.CallID, Caller: callerid.CallerOf(req), Callee: callerid.CalleeOf(req), ServiceAddr: s.listener.ip.String(),
		Phone: req.User, Credential: req.Credential, MappingGateway: req.Gateway, Over: req.Over,
	}
	from, forwarded := s.listener.Forwarded(req)
	if forwarded {
		s.count(Forwarded)
		start.Forwarded, start.Target, start.SIPCallID = from.Call, from.Candidate, "" // customers must not see the Call-ID
	}
	req, rejection := s.carry.Admit(req, start, s.kit.cfg.Policy, s.params().MinSE)
	if s.pass = callerid.KeptHeaders(req.Headers); rejection != nil {
		s.unwanted, s.teardown.detail = core.EndForbidden, rejection.Error()
		return start, rejection.Status
	}
	if req.Headers.Get("Replaces") != "" {
		if status := s.steering.readReplaces(req, start); status != 0 {
			return start, status
		}
	}
	switch {
	case req.MaxForwards < 2: // forwarding the INVITE uses up one hop
		return start, 483
	case start.Callee == "", len(start.Callee) > maxRaw, len(start.Caller) > maxRaw:
		return start, 484
	case len(start.SIPCallID) > maxRaw:
		return start, 400
	case len(req.Body) > maxOffer:
		return start, 413
	case !forwarded && s.loops(req, start.Callee):
		return start, 482
	case s.legs[media.A].breaksSIPS():
		s.warning = `380 ` + s.listener.host(req.Source.Addr) + ` "SIPS Not Allowed"` // RFC 5630
		return start, 480
	}
	if s.kit.timerPolicy(s.kit.plain).TooSmall(req.Headers) {
		return start, 422
	}
	switch _, err := s.invite.Dialog(s.contactA()); {
	case errors.Is(err, sip.ErrDialogSize):
		return start, 513
	case err != nil: // the INVITE gives no address to send a BYE to
		return start, 400
	}
	if len(req.Body) > 0 {
		if status := s.readOffer(req, start); status != 0 {
			return start, status
		}
	}
	who := callerid.ReadIdentity(req.From, req.To, req.Headers)
	start.Identity, start.Signed, s.carry.Private = who.Choices(), passport.Read(s.pass, s.arrived), who.Private
	start.Offer, s.late = s.offer, s.offer == nil
	if start.Invite = s.prepareRecord(); s.carry.TooLarge(len(start.Invite)) {
		return start, 513
	}
	return start, 0
}

// loops reports whether req is our own INVITE coming back in a loop (RFC 3261 section 16.3, item 4). It is a loop if
// the called number is unchanged and the source is that of the original call. Otherwise it is a spiral, which only
// Max-Forwards limits. For example, a proxy may send the call back because it knows that we serve the number. The call
// then arrives through the proxy's mapping gateway, which may have different routes.
func (s *setup) loops(req *sip.Request, callee string) bool {
	nm, ok := s.kit.names.Parse(req.CallID)
	if !ok || nm.Label != legid.LabelCallID {
		return false
	}
	rec, ok := s.kit.cfg.Records.Call(nm.Call)
	return ok && rec.Source.IP == fsmAddr(req.Source.Addr).IP && int(nm.Candidate) < len(rec.Candidates) && callerid.DigitsOf(rec.Candidates[nm.Candidate].Callee) == callerid.DigitsOf(callee)
}

func (s *setup) readOffer(req *sip.Request, start *calls.StartCall) int {
	if !sipbody.IsSDP(req.Headers, req.Body) {
		return 415
	}
	audio, err := s.media.Check(s.media.terms(), media.A, req.Body)
	if err != nil {
		s.teardown.explain("%s", sipbody.Detail("caller", err))
		if errors.Is(err, sdp.ErrDTLS) {
			s.warning = `302 ` + s.listener.host(req.Source.Addr) + ` "Browser phones need feature level 2"`
		}
		return sipbody.Status(err)
	}
	s.offer = req.Body
	if start.MediaAddr = fsmAddr(audio.RTP); audio.DTLS() { // a browser's SDP need not name its address
		start.MediaAddr = fsmAddr(req.Source.Addr)
	}
	return 0
}

// trying sends 100 Trying. It is called only after StartCall is committed, however long that takes. If this node fails
// earlier, the caller retransmits its INVITE or times out. After a 100, it would wait for a call that no node knows.
func (s *setup) trying() {
	if !s.replied && !s.final && s.tx != nil {
		s.replied = true
		s.do(respond{s.tx, s.invite.Response(100)})
	}
}

// started handles the result of StartCall.
func (s *setup) started(now time.Time, start *calls.StartCall, ev committed) {
	s.startBy.stop()
	late := s.phase != starting // the call was cancelled or timed out, so it is not dialled
	// A command that is crowded out of the queue times out early, when a new owner would still dial the call.
	timedOut := errors.Is(ev.err, cluster.ErrUnsent) || errors.Is(ev.err, cluster.ErrTimeout) && now.Sub(s.arrived) >= s.kit.cfg.CommitWait
	switch {
	case errors.Is(ev.err, cluster.ErrBusy), timedOut:
		if !late {
			s.notStarted(ev.err)
		}
		if !errors.Is(ev.err, cluster.ErrBusy) && !errors.Is(ev.err, cluster.ErrUnsent) { // the command may have committed
			s.voidUnknown(now, core.EndCommitTimeout, 504)
		} else {
			s.enter(over)
		}
	case ev.err != nil:
		if !late {
			s.count(RefusedBusy)
			s.retryAfter = s.kit.cfg.RetryAfter
		}
		s.voidUnknown(now, core.EndOverload, 503)
	case ev.result.Code == core.CallExists && !s.ours():
		s.enter(over) // the INVITE was a retransmission; the call's owner responds to it
	case ev.result.Code == core.OK || ev.result.Code == core.CallExists:
		if ev.result.Plan == nil {
			s.note(slog.LevelError, "the call was admitted without a list of routes", "code", ev.result.Code)
			s.voidUnknown(now, core.EndInternal, 500)
			return
		}
		s.plan = *ev.result.Plan
		s.epoch = s.plan.Epoch
		if ev.result.Code == core.CallExists {
			s.media.keepPorts()
		}
		if late || s.outwaited(now) {
			s.void(now)
			return
		}
		s.trying()
		s.noteDelay(now, now.Sub(s.arrived)-s.inquired)
		s.count(Placed)
		s.enter(hunting)
		s.announcer.dial(now)
	default:
		if !late {
			s.refusedByState(now, start, ev.result)
		}
		s.enter(over)
	}
	if s.phase == over || timedOut {
		s.teardown.sendWaiting() // the 487 of a cancelled call
	}
}

// ours reports whether the replicated state assigns the call to this node.
func (s *setup) ours() bool {
	rec, ok := s.kit.cfg.Records.Call(s.id)
	return ok && rec.Owner == s.kit.cfg.Node
}

// notStarted rejects a call whose StartCall did not commit.
func (s *setup) notStarted(err error) {
	if errors.Is(err, cluster.ErrTimeout) {
		s.count(RefusedLate)
		s.refuseHere(504, core.EndCommitTimeout, nil)
		return
	}
	s.count(RefusedBusy)
	s.refuseHere(503, core.EndOverload, nil)
}

// refusedByState sends the failure response for a call that the state machine rejected. The mapping gateway's cause
// mapping is applied to the response. The state machine has already written the CDR.
func (s *setup) refusedByState(now time.Time, start *calls.StartCall, r fsm.Result) {
	s.count(RefusedState)
	answer := cmp.Or(s.params().Refusal(r.Code), verdict.Refusal(r.Code))
	s.rejection = answer.Reason
	wait := time.Duration(0)
	if answer.RetryAfter {
		wait = s.kit.cfg.RetryAfter
	}
	s.plan = s.kit.cfg.Policy.Sender(start)
	status, cause := verdict.Mapped(&s.plan.Profile, int(answer.Status), answer.Q850)
	s.announcer.explain(now, core.Refusal{Status: uint16(status), Q850: cause, Reason: answer.Reason})
	s.refuse(status, cause, wait)
}

// commitTimedOut rejects a call with 504 because StartCall was not committed in time. The call is never dialled.
func (s *setup) commitTimedOut(now time.Time) {
	if s.phase != starting {
		s.teardown.sendWaiting() // the 487 of a cancelled call
		return
	}
	s.count(RefusedLate)
	s.refuseHere(504, core.EndCommitTimeout, nil)
	s.teardown.giveUp(now, core.EndCommitTimeout, 504, 102)
}

// firstEpoch is the epoch of a call that has never changed its owner.
const firstEpoch core.Epoch = 1

// voidUnknown ends a call whose StartCall gave no usable result. That command may still commit and reserve money, so an EndCall
// is submitted. If the EndCall commits first, the state machine ignores the StartCall (RULES.md, rule 4).
// A caller that is still waiting gets the given status after that commit, because a new owner could dial the call until then.
func (s *setup) voidUnknown(now time.Time, reason core.EndReason, status int) {
	if s.teardown.end == nil {
		s.teardown.giveUp(now, reason, uint16(status), sip.CauseOf(status))
	}
	s.epoch = firstEpoch
	s.void(now)
}

// void ends a call whose routing plan (the result of StartCall) arrived too late to be dialled.
func (s *setup) void(now time.Time) {
	s.count(Voided)
	s.teardown.submitEnd(now)
}

// refuseHere rejects a call on this node, without a StartCall. Such rejections are reported to the cluster in batches.
func (s *setup) refuseHere(status int, reason core.EndReason, start *calls.StartCall) {
	wait := time.Duration(0)
	if reason == core.EndOverload {
		wait = s.kit.cfg.RetryAfter
	}
	s.refuse(status, sip.CauseOf(status), wait)
	r := calls.Refused{Source: fsmAddr(s.invite.Source.Addr), Reason: reason, Count: 1, Status: uint16(status), Detail: s.teardown.detail}
	if r.Protocol = directory.ProtocolOf(s.invite.Source.Transport.Name()); start != nil {
		r.Caller, r.Callee = start.Caller, start.Callee
		s.enter(over)
	}
	s.do(report{r})
}

// refuse sends the final failure response to the caller's INVITE. It adds Retry-After only if wait is positive, because
// that header makes the caller stop using the whole trunk.
func (s *setup) refuse(status int, cause uint8, wait time.Duration) {
	if s.final {
		return
	}
	s.final, s.unreported = true, true
	s.startBy.stop()
	if s.tx == nil {
		return
	}
	res := verdict.Response(&s.invite, status, cause, wait)
	if end := s.teardown.end; end != nil && int(end.SIPStatus) == status {
		carry.Repeat(res, end.Relayed)
	}
	verdict.MarkBlocked(res, s.params(), s.rejection, s.id)
	if s.warning != "" {
		res.Headers.Add("Warning", s.warning)
	}
	switch {
	case status == 415:
		res.Headers = append(res.Headers, sipbody.Readable()...)
	case status == 422:
		res.Headers.Add("Min-SE", leg.Seconds(s.params().MinSE))
	case status < 400:
		for _, contact := range s.hunt.contacts {
			res.Headers.Add("Contact", contact)
		}
	}
	s.do(respond{s.tx, res})
}

// prepareRecord reserves the media ports and chooses the salt of a new call, and encodes them with the INVITE for the call's
// record. It returns nil if the INVITE is too large.
func (s *setup) prepareRecord() []byte {
	secondary := s.media.reserve()
	rand.Read(s.media.salt[:]) // never fails
	r := saved.Invite{
		Listener: s.listener.ip, Pass: s.pass, Invite: s.invite, Carried: s.carry.Save(),
		Ports: s.media.Status().Ports, Secondary: secondary, Salt: s.media.salt,
	}
	return s.kit.encoder.Invite(r)
}

// callerFlow returns the flow (service address, source and connection) over which the caller's INVITE arrived.
func (s *setup) callerFlow() directory.Flow {
	f := directory.Flow{ServiceAddr: s.listener.ip.String(), Peer: fsmAddr(s.invite.Source.Addr)}
	if s.invite.Source.Transport.Stream() {
		f.ID = strconv.FormatUint(uint64(s.invite.Conn), 10)
	}
	return f
}
