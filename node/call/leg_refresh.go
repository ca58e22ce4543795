package call

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

const (
	tagTimer = "timer" // option tag of session timers (RFC 4028)
	// expiryMargin is how long before its expiry we end a session that was not refreshed (RFC 4028 section 10).
	expiryMargin = 32 * time.Second
	// refreshLater is how long a session refresh is postponed while another request is in progress.
	refreshLater = time.Second
)

// timing is the session timer of one leg. Each leg has its own.
type timing struct {
	interval time.Duration // Session-Expires; 0: none
	ours     bool          // we are the side that sends the session refreshes
	probing  bool          // the peer has no session timer, so a refresh is only a probe
	pending  bool          // our refresh request is in progress
	since    time.Time     // time of the last refresh
	least    time.Duration // Min-SE from the peer's 422
}

// wantedInterval returns the Session-Expires interval that we request for a leg.
func (k *kit) wantedInterval(p *directory.Profile) time.Duration {
	return max(cmp.Or(p.SessionExpires, k.cfg.Gateways.Params().SessionExpires), k.cfg.Gateways.Params().MinSE)
}

func seconds(d time.Duration) string { return strconv.FormatInt(int64(d/time.Second), 10) }

// tooSmall reports whether a request must get a 422 because its session interval is below our Min-SE (RFC 4028 section
// 8.1). Only a peer that supports session timers understands a 422.
func (k *kit) tooSmall(headers sip.Headers, p *directory.Profile) bool {
	asked, _ := sip.SessionExpires(headers)
	return p.Timer != directory.SupportOff && asked > 0 && asked < k.cfg.Gateways.Params().MinSE && headers.HasTag("Supported", tagTimer)
}

// grantSession adds the session timer headers to our 2xx for a peer's INVITE or UPDATE, and starts the timer (RFC 4028
// section 9).
func (l *leg) grantSession(now time.Time, asked sip.Headers, res *sip.Response) {
	p, t := l.profile(), &l.timing
	if p.Timer == directory.SupportOff {
		l.arm(now)
		return
	}
	knows := asked.HasTag("Supported", tagTimer) || asked.HasTag("Require", tagTimer)
	if !knows && p.Timer != directory.SupportRequired {
		t.interval = 0
		l.arm(now)
		return
	}
	interval, refresher := sip.SessionExpires(asked)
	wanted := l.kit.wantedInterval(p)
	if interval == 0 || interval > wanted {
		interval = max(wanted, sip.MinSE(asked))
	}
	t.interval, t.ours, t.probing = max(interval, l.params().MinSE), !knows || refresher != "uac", false
	who := "uac"
	if t.ours {
		who = "uas"
	} else {
		res.Headers.Add("Require", tagTimer) // RFC 4028 section 9, table 2
	}
	res.Headers.Add("Supported", tagTimer)
	res.Headers.Add("Session-Expires", seconds(t.interval)+";refresher="+who)
	l.arm(now)
}

// keepSession updates the session timer (RFC 4028) when the peer accepts one of our requests with a 2xx response.
func (l *leg) keepSession(now time.Time, res *sip.Response) {
	p, t := l.profile(), &l.timing
	t.probing = false
	if interval, refresher := sip.SessionExpires(res.Headers); interval > 0 && p.Timer != directory.SupportOff {
		t.interval, t.ours = max(interval, l.params().MinSE), refresher != "uas"
	} else if p.Timer == directory.SupportRequired {
		t.interval, t.ours = l.kit.wantedInterval(p), true // the peer has no timer, so we refresh on our own
	} else {
		t.interval = 0
	}
	if res.Headers.Get("Allow") != "" {
		l.update = res.Headers.HasTag("Allow", "UPDATE")
	}
	l.arm(now)
}

// askSession adds the leg's session timer headers (RFC 4028) to a re-INVITE or UPDATE that we send.
func (l *leg) askSession(req *sip.Request) {
	t := &l.timing
	if t.interval == 0 || t.probing {
		return
	}
	who := "uas"
	if t.ours {
		who = "uac"
	}
	req.Headers.Add("Supported", tagTimer)
	req.Headers.Add("Session-Expires", seconds(t.interval)+";refresher="+who)
	req.Headers.Add("Min-SE", seconds(max(l.params().MinSE, t.least))) // RFC 4028 section 7.4
}

// arm restarts the session timer. It fires when our refresh is due or, if the peer refreshes, when the session expires.
func (l *leg) arm(now time.Time) {
	t, params := &l.timing, l.params()
	t.since = now
	if t.interval == 0 || t.probing {
		if params.ProbeInterval == 0 {
			l.sessionAt.stop()
			return
		}
		t.interval, t.ours, t.probing = 2*params.ProbeInterval, true, true
	}
	if t.ours {
		l.sessionAt.set(now.Add(t.interval / time.Duration(max(params.SessionSegments, 2))))
		return
	}
	l.sessionAt.set(now.Add(t.interval - l.kit.margin(t)))
}

func (k *kit) margin(t *timing) time.Duration {
	return max(min(expiryMargin, t.interval/3), min(k.cfg.Gateways.Params().SessionGrace, t.interval/2))
}

// sessionDue refreshes the leg's session, or ends the call if the session has expired.
func (l *leg) sessionDue(now time.Time) {
	t := &l.timing
	switch expired := !now.Before(t.since.Add(t.interval - l.kit.margin(t))); {
	case l.phase != talking || t.interval == 0 || l.closed:
	case expired && !l.presentFor(now.Sub(t.since)):
		if l.arm(now); t.ours {
			l.sessionAt.set(now.Add(refreshLater))
		}
	case expired:
		l.count(SessionTimeouts)
		l.note(slog.LevelInfo, "session expired", "leg", l.side)
		l.teardown.decide(now, core.EndTimeout)
	case !t.ours:
		l.arm(t.since) // the peer has refreshed in the meantime
	case t.pending || l.offers.pending != nil || !l.acked || !l.kit.cfg.Host.Serving():
		l.sessionAt.set(now.Add(refreshLater)) // another request is pending, or the node has no lease
	default:
		l.refresh(now)
	}
}

// refresh sends a session refresh: an UPDATE if the peer supports it, or else a re-INVITE with unchanged SDP.
func (l *leg) refresh(now time.Time) {
	method := sip.UPDATE
	if !l.update && l.sent != nil {
		method = sip.INVITE
	}
	req := l.dialog.Request(method)
	if method == sip.INVITE {
		req.SetBody(sipbody.SDP, l.sent)
	}
	l.askSession(req)
	l.timing.pending = true
	l.sessionAt.set(l.timing.since.Add(l.timing.interval - l.kit.margin(&l.timing)))
	l.count(Refreshes)
	l.sendRequest(ask{leg: l.side, to: forRefresh, req: req})
}

// refreshed handles the reply to a session refresh.
func (l *leg) refreshed(now time.Time, ev reply) {
	t := &l.timing
	status := ev.status()
	if status/100 == 2 && ev.req.Method == sip.INVITE && !l.closed {
		l.do(send{l.ackTo(ev.res)})
	}
	if !t.pending || l.phase != talking {
		return
	}
	t.pending = false
	switch {
	case status/100 == 2:
		l.answeredBy(ev.res)
		if t.probing {
			l.arm(now)
			return
		}
		l.keepSession(now, ev.res)
	case status == 481 || status == 408:
		l.teardown.gone(now, l.side)
	case status == 491:
		l.count(Glares)
		l.sessionAt.set(now.Add(glareWait(&l.dialog)))
	case status == 422 && sip.MinSE(ev.res.Headers) > t.interval:
		t.least = sip.MinSE(ev.res.Headers)
		t.interval = t.least
		l.refresh(now)
	case ev.req.Method == sip.UPDATE && (status == 405 || status == 501) && l.sent != nil:
		l.update = false
		l.refresh(now)
	case t.probing && status/100 == 4: // even a rejection proves that the peer is alive
		l.arm(now)
	default: // retry before the session expires
		l.sessionAt.set(now.Add(max(t.interval/8, refreshLater)))
	}
}

// glareWait returns a random delay before a request that got a 491 response is retried (RFC 3261 section 14.1). The
// side that generated the Call-ID waits longer.
func glareWait(d *sip.Dialog) time.Duration {
	if d.Role == sip.UAC {
		return 2100*time.Millisecond + rand.N(1900*time.Millisecond)
	}
	return rand.N(2 * time.Second)
}

// accept2xx records our 2xx to a re-INVITE or UPDATE and adds its session timer headers.
func (l *leg) accept2xx(now time.Time, req *sip.Request, res *sip.Response) {
	if req.Method == sip.INVITE {
		l.answered = req.CSeq
	}
	if l.phase == talking {
		l.grantSession(now, req.Headers, res)
	}
}

// accept builds a local 200 response to a re-INVITE or UPDATE.
func (l *leg) accept(now time.Time, req *sip.Request, body []byte) *sip.Response {
	res := req.Response(200, "")
	l.accept2xx(now, req, res)
	res.Headers.Add("Contact", "<"+l.dialog.Contact+">")
	res.Headers.Add("Allow", sip.Allow)
	if body != nil {
		res.SetBody(sipbody.SDP, body)
	}
	return res
}

// answerRefresh responds to a session refresh locally, without forwarding it to the other leg.
func (l *leg) answerRefresh(now time.Time, ev request, body []byte) {
	before := l.timing
	ok := respond{ev.tx, l.accept(now, ev.req, body)}
	if l.changed && l.phase == talking && l.dialog.Transport == sip.H323 { // the Contact holds the H.323 call state
		l.journal.afterCommit(now, ok)
		return
	}
	l.do(ok)
	if l.timing.interval != before.interval || l.timing.ours != before.ours {
		l.changed = true // a new owner must know which side refreshes the session
	}
	if l.changed {
		l.journal.save(now)
	}
}
