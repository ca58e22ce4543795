package call

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"time"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// response takes what an attempt brought. Late ones find their call in any phase.
func (h *hunt) response(now time.Time, ev response) {
	t := ev.attempt
	if ev.res != nil {
		unpack(&ev.res.Headers, &ev.res.Body)
	}
	switch {
	case ev.err != nil:
		h.unreached(now, t, ev.err)
	case ev.res.Status < 200:
		h.provisional(now, t, ev.res)
	case ev.res.Status < 300:
		h.accepted(now, t, ev.res)
	case h.defersAcks() && t.tx != nil:
		ack, ended := acknowledge{t.tx}, h.phase >= ending
		if h.failed(now, t, ev.res); h.phase == ending && !ended {
			h.journal.withheld = append(h.journal.withheld, ack)
		} else {
			h.actions = slices.Insert(h.actions, 0, action(ack)) // ahead of the next INVITE
		}
	default:
		h.failed(now, t, ev.res)
	}
}

// defersAcks reports that a refusal which ends the call is acknowledged only after the commit. A
// failover target that had missed it would wait out the ringing time, and the first party of a
// callback would pay for that.
func (h *hunt) defersAcks() bool { return h.legs[media.A].vacant() }

// unreached runs when no answer came in time, or the message could not be sent. Another
// address of the same gateway may do better.
func (h *hunt) unreached(now time.Time, t *attempt, err error) {
	silent := errors.Is(err, sip.ErrTimeout)
	if silent {
		t.cdr.Status = 408
	}
	mine := h.waits(t)
	t.done = true
	if !mine {
		return
	}
	h.note(slog.LevelInfo, "gateway does not answer", "gateway", t.cdr.Gateway, "err", err)
	if h.contactRefused(now, outcome{}) {
		return
	}
	h.stopTimers()
	if silent && !h.mayGoOn(t, onSilence) {
		h.teardown.abandon(now, core.EndFailed, 504, 102)
		return
	}
	h.proceed(now)
}

// failed takes a final response above 2xx.
func (h *hunt) failed(now time.Time, t *attempt, res *sip.Response) {
	mine := h.waits(t)
	t.done = true
	if !t.canceled || t.cdr.Status == 0 { // else its record says why we have cancelled it
		t.cdr.Status = uint16(res.Status)
		h.refusedMedia(t, res.Status)
		t.cdr.Q850 = cmp.Or(peerCause(res.Headers), causeOf(res.Status))
	}
	if wait := retryAfter(res.Headers); res.Status == 503 && wait > 0 {
		h.do(backoff{gateway: t.cdr.Gateway, wait: wait})
	}
	switch {
	case !mine,
		(res.Status == 401 || res.Status == 407) && h.authenticate(now, t, res),
		res.Status == 422 && h.longerSession(now, t, res):
		return
	}
	profile := &h.plan.Candidates[t.candidate].Profile
	o := failureOf(profile, res)
	if h.contactRefused(now, o) {
		return
	}
	h.stopTimers()
	if res.Status < 400 && h.redirected(now, t, res) {
		return
	}
	if h.forks() && h.best.better(o) {
		o = h.best // of another contact
	}
	if !h.huntsOn(t, res.Status, o) {
		h.teardown.failWith(now, o)
		return
	}
	if o.better(h.best) {
		h.best = o
	}
	h.next = h.after(t)
	h.proceed(now)
}

// provisional takes a 1xx. Every 18x goes on to the caller at once; the first
// one of a candidate is committed, and nobody waits for that.
func (h *hunt) provisional(now time.Time, t *attempt, res *sip.Response) {
	if !h.waits(t) {
		return
	}
	h.timerC.set(now.Add(h.params().TimerC)) // RFC 3261 section 16.7, step 2
	if res.Status == 100 {
		return
	}
	prack, ok := h.earlyDialog(t, res)
	if !ok || res.Status == 199 { // RFC 6228: one fork has ended, and not the caller's dialog with us
		h.actions = append(h.actions, prack...)
		return
	}
	before := h.legs[media.B].received
	h.passProgress(now, t, res)
	if t.rang && h.legs[media.B].received != before {
		h.journal.afterCommit(now, prack...) // after the PRACK the callee need never send this SDP again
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
}

// passProgress passes a 18x on to the caller, and opens its early media.
func (h *hunt) passProgress(now time.Time, t *attempt, res *sip.Response) {
	h.selectCallee(t)
	out := h.setup.invite.Response(res.Status)
	if isSDP(res.Headers, res.Body) && (!h.setup.late || h.setup.offersEarly()) {
		t.sdp = true
		if body, err := h.media.carrySDP(h.setup.late, media.B, res.Body, res.Source.Addr.Addr(), h.media.sourceOf(t)); err == nil {
			out.SetBody(sdpType, body)
		} else {
			h.note(slog.LevelWarn, "early sdp is unusable", "gateway", t.cdr.Gateway, "err", err)
		}
	}
	h.setup.dialogA()
	h.setup.addContact(out)
	out.Headers.Add("Allow", sip.Allow)
	if t.rang || len(out.Body) > 0 || !h.someRing() { // else the caller hears ringing already
		h.setup.sendProgress(now, out)
	}
}

// ringTimeout gives up on the present attempt. One that rang was no answer; one that
// only said 100 is a gateway that cannot deliver.
func (h *hunt) ringTimeout(now time.Time) {
	t := h.current()
	if t == nil {
		return
	}
	rang := false
	for _, t := range h.attempts {
		if h.waits(t) {
			t.cdr.Status, rang = 408, rang || t.rang
		}
	}
	h.cancelPending(sip.Header{Name: "Reason", Value: "Q.850;cause=102"})
	o := outcome{status: 480, cause: 19, timedOut: true}
	if rang && !h.mayGoOn(t, onRinging) {
		h.teardown.failWith(now, o)
		return
	}
	if rang && o.better(h.best) {
		h.best = o
	}
	h.next = h.after(t)
	h.proceed(now)
}

// longerSession sends an INVITE that was refused with a 422 again, with the
// interval that the gateway wants (RFC 4028 section 7.3).
func (h *hunt) longerSession(now time.Time, t *attempt, res *sip.Response) bool {
	wanted := minSE(res.Headers)
	number, ok := h.number(int(t.candidate))
	if !ok || wanted <= max(h.params().MinSE, t.interval) {
		return false
	}
	return h.dial(now, dialing{
		place: place{int(t.candidate), number}, addr: netAddr(t.cdr.Address), callee: t.cdr.Callee, interval: wanted,
	})
}

// refusedMedia keeps that a gateway did not take what it was offered.
func (h *hunt) refusedMedia(t *attempt, status int) {
	if t.req == nil { // another contact has answered the call meanwhile
		return
	}
	switch status {
	case 415, 488, 606:
		codecs := "no SDP"
		if d, err := media.Parse(t.req.Body); err == nil {
			if audio, err := d.Audio(); err == nil {
				codecs = audio.Codec
			}
		}
		h.teardown.explain("gateway %s did not accept the codecs that it was offered (%d), first of all %s", t.cdr.Gateway, status, codecs)
	}
}
