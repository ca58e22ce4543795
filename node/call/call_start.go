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
	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

// Bounds of what the record of a call can hold; they are those of package fsm.
const (
	maxOffer  = fsm.MaxSDP
	maxInvite = fsm.MaxInvite
	maxRaw    = fsm.MaxRaw // numbers as received, Call-IDs
)

// sdpType is the only body that is understood.
const sdpType = "application/sdp"

// open takes the INVITE: what can be seen without the state machine is refused
// here, everything else is its decision (commit 1).
func (c *Call) open(now time.Time, ev invite) {
	if c.phase != 0 { // repeated: his transaction was lost with a former owner
		if c.tx == nil && !c.final {
			c.tx = ev.tx
		}
		return
	}
	c.phase = starting
	c.arrived = now
	c.tx = ev.tx
	c.invite = ev.req.Invite(c.kit.names.toTag(c.id))
	c.pass = keptHeaders(ev.req.Headers)
	c.count(Received)
	start, status := c.read(ev.req)
	if status != 0 {
		c.count(RefusedMessage)
		c.refuseHere(status, fsm.EndMalformed, start)
		return
	}
	c.propose(cluster.PriorityStart, start, now, now.Add(c.kit.cfg.CommitWait))
	c.timers.set(timerStart, now.Add(c.kit.cfg.CommitWait))
	if c.invite.Source.Transport.Stream() {
		c.trying()
	}
}

// read takes out of an INVITE what StartCall needs. A status other than 0 says
// that the INVITE cannot be used.
func (c *Call) read(req *sip.Request) (*fsm.StartCall, int) {
	start := &fsm.StartCall{
		Call: c.id, Source: fsmAddr(req.Source.Addr), SourceVia: strings.ToLower(req.Source.Transport.String()),
		SIPCallID: req.CallID, Caller: callerOf(req), Callee: calleeOf(req), ServiceAddr: c.listener.ip.String(),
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
	case c.loops(req, start.Callee):
		return start, 482
	case c.broken(media.A):
		c.warning = `380 ` + c.listener.host() + ` "SIPS Not Allowed"` // RFC 5630
		return start, 480
	}
	if c.tooSmall(req.Headers, &fsm.Profile{}) {
		return start, 422
	}
	switch _, err := c.invite.Dialog(c.contactA()); {
	case errors.Is(err, sip.ErrDialogSize):
		return start, 513
	case err != nil: // nowhere to send a BYE to
		return start, 400
	}
	if len(req.Body) > 0 {
		if status := c.readOffer(req, start); status != 0 {
			return start, status
		}
	}
	who := readIdentity(req.From, req.To, req.Headers)
	start.Identity = who.choices()
	start.Offer, c.late = c.offer, c.offer == nil
	c.reserve()
	rand.Read(c.salt[:]) // never fails
	start.Invite = c.inviteRecord()
	if len(start.Invite) > maxInvite {
		return start, 513
	}
	return start, 0
}

// loops reports an INVITE of ours that has come back with the number that it left
// with, from where the call itself came from (RFC 3261 section 16.3, item 4). With another
// number it is a spiral, which Max-Forwards ends; so it is from elsewhere, where a proxy
// knows that the number is with us and another ingress leads to other gateways.
func (c *Call) loops(req *sip.Request, callee string) bool {
	nm, ok := c.kit.names.parse(req.CallID)
	if !ok || nm.label != labelCallID {
		return false
	}
	rec, ok := c.kit.cfg.Records.Call(nm.call)
	return ok && rec.Source.IP == fsmAddr(req.Source.Addr).IP && int(nm.candidate) < len(rec.Candidates) && digitsOf(rec.Candidates[nm.candidate].Callee) == digitsOf(callee)
}

func (c *Call) readOffer(req *sip.Request, start *fsm.StartCall) int {
	if !isSDP(req.Headers, req.Body) {
		return 415
	}
	audio, err := c.checkOffer(media.A, req.Body)
	if err != nil {
		c.say("%s", offerWords("caller", err))
		return sdpStatus(err)
	}
	c.offer = req.Body
	c.rtp[media.A] = audio.RTP
	start.MediaAddr = fsmAddr(audio.RTP)
	return 0
}

// checkOffer returns the voice of an offer, if it has one that we may send to.
func (c *Call) checkOffer(from media.Side, body []byte) (audio media.Media, err error) {
	if body, err = c.usable(from, body); err != nil {
		return audio, err
	}
	if _, audio, err = parseAudio(body); err != nil {
		return audio, err
	}
	return audio, c.listener.relay.Check(audio.RTP)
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

// trying tells the caller that we have his INVITE. Over UDP he does not hear it before
// the commit, however long that takes: until then he has to repeat it, or nobody would
// have it when this node is gone.
func (c *Call) trying() {
	if !c.replied && !c.final && c.tx != nil {
		c.replied = true
		c.do(respond{c.tx, c.invite.Response(100)})
	}
}

// started takes the outcome of StartCall.
func (c *Call) started(now time.Time, start *fsm.StartCall, ev committed) {
	c.timers.stop(timerStart)
	late := c.phase != starting // cancelled or held too long: never dialled
	switch {
	case ev.err != nil:
		if !late {
			c.notStarted(ev.err)
		}
		c.phase = over
		if errors.Is(ev.err, cluster.ErrTimeout) && !errors.Is(ev.err, cluster.ErrUnsent) {
			c.unheard(now)
		}
	case ev.result.Code == fsm.CallExists && !c.ours():
		c.phase = over // a retransmission: the node that has the call answers it
	case ev.result.Code == fsm.OK || ev.result.Code == fsm.CallExists:
		if ev.result.Plan == nil {
			c.note(slog.LevelError, "plan is missing", "code", ev.result.Code)
			c.refuse(500, 41, 0)
			c.phase = over
			return
		}
		c.plan = *ev.result.Plan
		c.epoch = c.plan.Epoch
		c.grant = ev.result.Grant
		if ev.result.Code == fsm.CallExists {
			c.keepPorts()
		}
		if late {
			c.void(now)
			return
		}
		c.trying()
		c.count(Placed)
		c.phase = hunting
		c.hunt(now)
	default:
		if !late {
			c.refusedByState(start, ev.result)
		}
		c.phase = over
	}
}

// ours reports that the state says the call is this node's.
func (c *Call) ours() bool {
	rec, ok := c.kit.cfg.Records.Call(c.id)
	return ok && rec.Owner == c.kit.cfg.Node
}

// notStarted answers a caller whose StartCall did not commit.
func (c *Call) notStarted(err error) {
	if errors.Is(err, cluster.ErrTimeout) {
		c.count(RefusedLate)
		c.refuseHere(504, fsm.EndCommitTimeout, nil)
		return
	}
	c.count(RefusedBusy)
	c.refuseHere(503, fsm.EndOverload, nil)
}

// refusedByState answers a caller whom the state machine refused, in his ingress's
// words. The CDR has been written with the refusal.
func (c *Call) refusedByState(start *fsm.StartCall, r fsm.Result) {
	c.count(RefusedState)
	answer := refusal(r.Code)
	wait := time.Duration(0)
	if answer.RetryAfter {
		wait = c.kit.cfg.RetryAfter
	}
	status, cause := int(answer.Status), answer.Q850
	if causes := c.kit.cfg.Causes; causes != nil {
		status, cause = mapped(&fsm.Profile{Causes: causes(start)}, status, cause)
	}
	c.refuse(status, cause, wait)
}

// commitTimedOut gives up on StartCall. A plan that still comes is voided.
func (c *Call) commitTimedOut(now time.Time) {
	if c.phase != starting {
		return
	}
	c.count(RefusedLate)
	c.refuseHere(504, fsm.EndCommitTimeout, nil)
	c.giveUp(now, fsm.EndCommitTimeout, 504, 102)
}

// giveUp ends a call that has no plan yet: nothing was dialled.
func (c *Call) giveUp(now time.Time, reason fsm.EndReason, status uint16, cause uint8) {
	c.phase = ending
	c.endSince = now
	c.end = &fsm.EndCall{
		Call: c.id, How: fsm.EndVoid, Reason: reason, By: fsm.ByServer, SIPStatus: status, Q850: cause,
	}
	if reason == fsm.EndCanceled {
		c.end.By = fsm.ByCaller
	}
}

// firstEpoch is that of a call in its first owner's hands.
const firstEpoch fsm.Epoch = 1

// unheard ends a call whose StartCall may have committed without our learning it:
// its money would be held for ever. A StartCall that comes later than this end
// does not count: its number is below those that still may (RULES.md, rule 4).
func (c *Call) unheard(now time.Time) {
	if c.end == nil {
		c.giveUp(now, fsm.EndCommitTimeout, 504, 102)
	}
	c.epoch = firstEpoch
	c.void(now)
}

// void ends a plan that came too late.
func (c *Call) void(now time.Time) {
	c.count(Voided)
	c.submitEnd(now)
}

// refuseHere answers a call that the state machine has not seen, and has it
// reported to the cluster in a batch.
func (c *Call) refuseHere(status int, reason fsm.EndReason, start *fsm.StartCall) {
	wait := time.Duration(0)
	if reason == fsm.EndOverload {
		wait = c.kit.cfg.RetryAfter
	}
	c.refuse(status, causeOf(status), wait)
	r := fsm.Refused{Source: fsmAddr(c.invite.Source.Addr), Reason: reason, Count: 1, Status: uint16(status), Detail: c.words}
	if start != nil {
		r.Caller, r.Callee = start.Caller, start.Callee
		c.phase = over
	}
	c.do(report{r})
}

// refuse gives the caller's INVITE its final answer. Only a wait of more than
// zero sends Retry-After: with it, the caller stops using the whole trunk.
func (c *Call) refuse(status int, cause uint8, wait time.Duration) {
	if c.final {
		return
	}
	c.final = true
	c.timers.stop(timerStart)
	if c.tx == nil {
		return
	}
	res := refusalTo(&c.invite, status, cause, wait)
	if c.warning != "" {
		res.Headers.Add("Warning", c.warning)
	}
	switch {
	case status == 415:
		res.Headers = append(res.Headers, readable()...)
	case status == 422:
		res.Headers.Add("Min-SE", seconds(c.params().MinSE))
	case status < 400:
		for _, contact := range c.contacts {
			res.Headers.Add("Contact", contact)
		}
	}
	c.do(respond{c.tx, res})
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
