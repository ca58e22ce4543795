package call

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

// response takes what an attempt brought. Late ones find their call in any phase.
func (c *Call) response(now time.Time, ev response) {
	t := ev.attempt
	if ev.res != nil {
		unpack(&ev.res.Headers, &ev.res.Body)
	}
	switch {
	case ev.err != nil:
		c.unreached(now, t, ev.err)
	case ev.res.Status < 200:
		c.provisional(now, t, ev.res)
	case ev.res.Status < 300:
		c.accepted(now, t, ev.res)
	default:
		c.failed(now, t, ev.res)
	}
}

// unreached: no answer came in time, or the message could not be sent. Another
// address of the same gateway may do better.
func (c *Call) unreached(now time.Time, t *attempt, err error) {
	silent := errors.Is(err, sip.ErrTimeout)
	if silent {
		t.cdr.Status = 408
	}
	mine := c.waits(t)
	t.done = true
	if !mine {
		return
	}
	c.note(slog.LevelInfo, "gateway does not answer", "gateway", t.cdr.Gateway, "err", err)
	if c.leaves(now, outcome{}) {
		return
	}
	c.timers.stop(timerRing, timerC)
	if silent && !c.mayGoOn(t, onSilence) {
		c.count(Failed)
		c.fail(now, fsm.EndFailed, 504, 102)
		return
	}
	c.hunt(now)
}

// failed takes a final response above 2xx.
func (c *Call) failed(now time.Time, t *attempt, res *sip.Response) {
	mine := c.waits(t)
	t.done = true
	if !t.canceled || t.cdr.Status == 0 { // else its record says why we have cancelled it
		t.cdr.Status = uint16(res.Status)
		c.refusedMedia(t, res.Status)
		t.cdr.Q850 = cmp.Or(peerCause(res.Headers), causeOf(res.Status))
	}
	if wait := retryAfter(res.Headers); res.Status == 503 && wait > 0 {
		c.do(backoff{gateway: t.cdr.Gateway, wait: wait})
	}
	switch {
	case !mine,
		(res.Status == 401 || res.Status == 407) && c.prove(now, t, res),
		res.Status == 422 && c.longerSession(now, t, res):
		return
	}
	profile := &c.plan.Candidates[t.candidate].Profile
	o := failureOf(profile, res)
	if c.leaves(now, o) {
		return
	}
	c.timers.stop(timerRing, timerC)
	if res.Status < 400 && c.redirected(now, t, res) {
		return
	}
	if c.forks() && c.best.better(o) {
		o = c.best // of another contact
	}
	if !c.huntsOn(t, res.Status, o) {
		c.failWith(now, o)
		return
	}
	if o.better(c.best) {
		c.best = o
	}
	c.next = c.behind(t)
	c.hunt(now)
}

// provisional takes a 1xx. Every 18x goes on to the caller at once; the first
// one of a candidate is committed, and nobody waits for that.
func (c *Call) provisional(now time.Time, t *attempt, res *sip.Response) {
	if !c.waits(t) {
		return
	}
	c.timers.set(timerC, now.Add(c.params().TimerC)) // RFC 3261 section 16.7, step 2
	if res.Status == 100 {
		return
	}
	prack, ok := c.earlyDialog(t, res)
	if !ok || res.Status == 199 { // RFC 6228: one fork has ended, and not the caller's dialog with us
		c.actions = append(c.actions, prack...)
		return
	}
	before := c.legs[media.B].received
	c.passProgress(now, t, res)
	if t.rang && c.legs[media.B].received != before {
		c.tell(now, prack...) // after the PRACK he need never send this SDP again
		return
	}
	c.actions = append(c.actions, prack...)
	if t.rang {
		return
	}
	t.rang = true
	t.cdr.PDD = now.Sub(t.started)
	c.timers.set(timerRing, now.Add(c.ringTime(&c.plan.Candidates[t.candidate])))
	c.commitProgress(now, t, res.Status)
}

// passProgress passes a 18x on to the caller, and opens its early media.
func (c *Call) passProgress(now time.Time, t *attempt, res *sip.Response) {
	c.face(t)
	out := c.invite.Response(res.Status)
	if isSDP(res.Headers, res.Body) && (!c.late || c.offersEarly()) {
		t.sdp = true
		carry := c.carry
		if c.late {
			carry = c.carryOffer
		}
		if body, err := carry(media.B, res.Body, res.Source.Addr.Addr(), c.sourceOf(t)); err == nil {
			out.SetBody(sdpType, body)
		} else {
			c.note(slog.LevelWarn, "early sdp is unusable", "gateway", t.cdr.Gateway, "err", err)
		}
	}
	c.dialogA()
	c.addContact(out)
	out.Headers.Add("Allow", sip.Allow)
	if t.rang || len(out.Body) > 0 || !c.someRing() { // else he knows
		c.tellProgress(now, out)
	}
}

// ringTimeout gives up on the present attempt. One that rang was no answer; one that
// only said 100 is a gateway that cannot deliver.
func (c *Call) ringTimeout(now time.Time) {
	t := c.current()
	if t == nil {
		return
	}
	rang := false
	for _, t := range c.attempts {
		if c.waits(t) {
			t.cdr.Status, rang = 408, rang || t.rang
		}
	}
	c.hush(sip.Header{Name: "Reason", Value: "Q.850;cause=102"})
	o := outcome{status: 480, cause: 19, timedOut: true}
	if rang && !c.mayGoOn(t, onRinging) {
		c.failWith(now, o)
		return
	}
	if rang && o.better(c.best) {
		c.best = o
	}
	c.next = c.behind(t)
	c.hunt(now)
}
