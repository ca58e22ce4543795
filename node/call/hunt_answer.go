package call

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"time"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/announce"
	"tandem/node/call/sipbody"
	"tandem/node/call/verdict"
	"tandem/sip"
	"tandem/sip/h323"
)

// response handles a response or error of an attempt. Late responses can arrive in any phase.
func (h *hunt) response(now time.Time, ev response) {
	t := ev.attempt
	h.carry.ReceiveResponse(ev.res)
	switch {
	case ev.err != nil:
		h.unreached(now, t, ev.err)
	case ev.res.Status < 200:
		h.provisional(now, t, ev.res)
	case ev.res.Status < 300:
		h.accepted(now, t, ev.res)
	default:
		if t.tx != nil {
			h.unacked = append(h.unacked, t.tx)
		}
		h.failed(now, t, ev.res)
	}
}

// acknowledgeFailures sends the ACKs for the callees' failure responses. After its ACK, a callee never repeats the
// response, and a new owner would wait for that callee until the ring timeout. So the ACKs wait until the consequence
// of the failure is committed, or until the next INVITE is sent, whose responses show a new owner how far the call has come.
func (h *hunt) acknowledgeFailures() {
	for _, tx := range h.unacked {
		h.do(acknowledge{tx})
	}
	h.unacked = nil
}

// unreached handles an INVITE that timed out or could not be sent. The gateway's next address is tried, if it has one.
func (h *hunt) unreached(now time.Time, t *attempt, err error) {
	silent := errors.Is(err, sip.ErrTimeout)
	if silent {
		t.cdr.Status = 408
	}
	if !t.canceled {
		t.cdr.Error = sip.Explain(err)
	}
	mine := h.waits(t)
	t.done, t.closed = true, !silent && !t.answered
	if !mine {
		return
	}
	h.note(slog.LevelInfo, "gateway does not answer", "gateway", t.cdr.Gateway, "err", err)
	if h.contactRefused(now, verdict.Outcome{}) {
		return
	}
	h.stopTimers()
	if silent && !h.mayGoOn(t, onSilence) {
		h.teardown.abandon(now, core.EndFailed, 504, 102)
		return
	}
	if t.answered {
		h.abandonRoute(now, t)
		return
	}
	h.proceed(now)
}

// failed handles a final response of 300 or above.
func (h *hunt) failed(now time.Time, t *attempt, res *sip.Response) {
	mine := h.waits(t)
	t.done, t.closed = true, t.canceled
	if !t.canceled || t.cdr.Status == 0 { // otherwise the CDR already says why we cancelled
		t.cdr.Status = uint16(res.Status)
		if t.req != nil && t.req.Dest.Transport == sip.H323 {
			t.cdr.Error = clipped(res.Headers.Remove(h323.ErrorHeader))
		}
		h.refusedMedia(t, res.Status)
		t.cdr.Q850 = cmp.Or(sip.PeerCause(res.Headers), sip.CauseOf(res.Status))
	}
	if wait := verdict.RetryAfter(res.Headers); res.Status == 503 && wait > 0 {
		h.do(backoff{gateway: t.cdr.Gateway, wait: wait})
	}
	switch {
	case !mine,
		(res.Status == 401 || res.Status == 407) && h.authenticate(now, t, res),
		res.Status == 422 && h.longerSession(now, t, res),
		h.carry.Retry(t.req, res.Status) && h.redial(now, t, t.interval),
		(refusesMedia(res.Status) || res.Status == 400 && t.offerless) && h.offerOtherCodecs(now, t):
		return
	}
	profile := &h.plan.Candidates[t.candidate].Profile
	o := verdict.FailureOf(profile, res)
	if h.plan.Candidates[t.candidate].Forward != "" {
		o = o.Forwarded()
	}
	if h.contactRefused(now, o) {
		return
	}
	h.stopTimers()
	if res.Status < 400 && h.redirected(now, t, res) {
		return
	}
	if h.forks() && h.best.Better(o) {
		o = h.best // the best response of the phone's other contacts
	}
	if !h.huntsOn(t, res.Status, o) {
		h.teardown.failWith(now, o)
		return
	}
	if h.best = h.best.Or(o); !h.triesNextServer(t, res) {
		h.next = h.after(t)
	}
	h.proceed(now)
}

// triesNextServer reports whether a response concerns only one server of a gateway's host name, so that the call goes to
// the name's next address (RFC 3263 section 4.3).
func (h *hunt) triesNextServer(t *attempt, res *sip.Response) bool {
	candidate := &h.plan.Candidates[t.candidate]
	return res.Status == 503 && !t.rang && len(candidate.Addrs) == 0 && candidate.Host != "" && !h.forks()
}

// provisional handles a 1xx from the callee. A 18x is forwarded to the caller immediately. The first 18x on each route
// is also recorded in the Raft log, in the background.
func (h *hunt) provisional(now time.Time, t *attempt, res *sip.Response) {
	if !h.waits(t) {
		return
	}
	h.timerC.set(now.Add(h.params().TimerC)) // RFC 3261 section 16.7, step 2
	if res.Status == 100 {
		return
	}
	prack, ok := h.earlyDialog(t, res)
	if !ok || res.Status == 199 { // RFC 6228: 199 ends one fork, not the caller's dialog with us
		h.actions = append(h.actions, prack...)
		return
	}
	before := h.legs[media.B].Received()
	h.passProgress(now, t, res)
	if h.legs[media.A].vacant() {
		h.steering.bridgeEarly()
	}
	if t.rang && h.legs[media.B].Received() != before {
		h.journal.afterCommit(now, prack...) // after the PRACK, the callee need not send this SDP again
		return
	}
	h.actions = append(h.actions, prack...)
	if t.rang {
		return
	}
	t.rang = true
	t.cdr.PDD = now.Sub(t.started)
	h.ringBy.set(now.Add(h.ringTime(&h.plan.Candidates[t.candidate])))
	h.commitProgress(now, t, res.Status)
	h.announcer.rang(now, t)
}

// passProgress passes a 18x on to the caller, and opens its early media.
func (h *hunt) passProgress(now time.Time, t *attempt, res *sip.Response) {
	h.selectCallee(t)
	early := sipbody.IsSDP(res.Headers, res.Body) && (!h.setup.late || h.setup.offersEarly())
	status := res.Status
	if h.plan.Candidates[t.candidate].Together { // one target's announcement would mislead the caller while others ring
		early, status = false, 180
	}
	out := h.setup.invite.Response(announce.Status(&h.plan.Profile, &h.plan.Candidates[t.candidate].Profile, status, early))
	if early {
		t.sdp = true
		if body, err := h.media.carrySDP(h.setup.late, h.legs[media.B].sdp(res.Body, res.Source)); err == nil {
			out.SetBody(sipbody.SDP, body)
		} else {
			h.note(slog.LevelWarn, "the SDP in a provisional response cannot be used", "gateway", t.cdr.Gateway, "err", err)
		}
	}
	h.setup.dialogA()
	out.Headers = slices.Grow(out.Headers, 2)
	h.setup.addContact(h.carry.Response(out, res))
	out.Headers.Add("Allow", sip.Allow)
	if t.rang || len(out.Body) > 0 || !h.someRing() { // otherwise the caller already hears ringing
		h.setup.sendProgress(now, out)
	}
}

// ringTimeout gives up on a gateway that has not answered in time. If the gateway signalled ringing, the outcome is "no
// answer". If it sent only 100 Trying, it is treated as having failed.
func (h *hunt) ringTimeout(now time.Time) {
	t := h.current()
	if t == nil {
		return
	}
	rang := false
	for _, t := range h.attempts {
		if h.waits(t) {
			t.cdr.Status, t.cdr.Error, rang = 408, "not answered in time", rang || t.rang
		}
	}
	h.cancelPending(sip.ReasonHeader(102))
	o := verdict.Outcome{Status: 480, Cause: 19, TimedOut: true}
	if rang && !h.mayGoOn(t, onRinging) {
		h.teardown.failWith(now, o)
		return
	}
	if rang && o.Better(h.best) {
		h.best = o
	}
	h.abandonRoute(now, t)
}

// longerSession resends an INVITE after a 422, with the session interval that the gateway demands (RFC 4028 section
// 7.3).
func (h *hunt) longerSession(now time.Time, t *attempt, res *sip.Response) bool {
	wanted := sip.MinSE(res.Headers)
	return wanted > max(h.params().MinSE, t.interval) && h.redial(now, t, wanted)
}

// redial sends a new INVITE to the address of a failed attempt, with the given minimum session interval.
func (h *hunt) redial(now time.Time, t *attempt, interval time.Duration) bool {
	number, ok := h.number(int(t.candidate))
	return ok && h.dial(now, dialing{
		place: place{int(t.candidate), number}, addr: netAddr(t.cdr.Address), callee: t.cdr.Callee, interval: interval,
	})
}

// refusesMedia reports whether a status says that the offered codecs are not acceptable.
func refusesMedia(status int) bool { return status == 415 || status == 488 || status == 606 }

// refusedMedia records in the CDR that a gateway rejected the offered codecs.
func (h *hunt) refusedMedia(t *attempt, status int) {
	if t.req == nil || !refusesMedia(status) || t.refusedBefore() { // without a request, another contact has answered the call meanwhile
		return
	}
	audio, _ := sdp.MainStream(t.req.Body)
	h.teardown.explain("gateway %s rejected the offered codecs with status %d (first codec: %s)", t.cdr.Gateway, status, cmp.Or(audio.Codec, "no SDP"))
}
