package call

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/sip"
)

const (
	tagTimer = "timer" // option tag of session timers (RFC 4028)
	// expiryMargin is how long before its end a session without refresh is ended
	// (RFC 4028 section 10).
	expiryMargin = 32 * time.Second
	// refreshLater is the pause of a refresh that has to wait for another request.
	refreshLater = time.Second
	// maxInterval bounds what a peer may ask for: a day, in whose seconds all our
	// arithmetic is safe.
	maxInterval = 24 * time.Hour
)

// timing is the session timer of one leg. Each leg has its own.
type timing struct {
	interval time.Duration // Session-Expires; 0: none
	ours     bool          // we refresh
	probing  bool          // the peer knows no timers: a refresh is a probe
	pending  bool          // a refresh of ours is under way
	since    time.Time     // of the last refresh
	least    time.Duration // what the peer's 422 has asked for
}

// wantedInterval is our own Session-Expires for a leg.
func (k *kit) wantedInterval(p *directory.Profile) time.Duration {
	return max(cmp.Or(p.SessionExpires, k.cfg.Gateways.Params().SessionExpires), k.cfg.Gateways.Params().MinSE)
}

func seconds(d time.Duration) string { return strconv.FormatInt(int64(d/time.Second), 10) }

// sessionExpires reads Session-Expires and its refresher ("uac", "uas" or "").
func sessionExpires(headers sip.Headers) (interval time.Duration, refresher string) {
	text, params, _ := strings.Cut(headers.Get("Session-Expires"), ";")
	interval = deltaSeconds(text)
	for param := range strings.SplitSeq(params, ";") {
		if key, value, _ := strings.Cut(strings.TrimSpace(param), "="); strings.EqualFold(key, "refresher") {
			refresher = strings.ToLower(strings.TrimSpace(value))
		}
	}
	return interval, refresher
}

func minSE(headers sip.Headers) time.Duration {
	text, _, _ := strings.Cut(headers.Get("Min-SE"), ";")
	return deltaSeconds(text)
}

// deltaSeconds reads a number of seconds; what is none is 0.
func deltaSeconds(text string) time.Duration {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
	if err != nil {
		return 0
	}
	return min(time.Duration(n)*time.Second, maxInterval)
}

// tooSmall reports a session interval below ours, which gets a 422 with our own
// (RFC 4028 section 8.1). Only a peer that knows timers understands that.
func (k *kit) tooSmall(headers sip.Headers, p *directory.Profile) bool {
	asked, _ := sessionExpires(headers)
	return p.Timer != directory.SupportOff && asked > 0 && asked < k.cfg.Gateways.Params().MinSE && headers.HasTag("Supported", tagTimer)
}

// grantSession answers a peer's INVITE or UPDATE as far as its session timer goes:
// it writes the headers of the 2xx and starts the clock (RFC 4028 section 9).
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
	interval, refresher := sessionExpires(asked)
	wanted := l.kit.wantedInterval(p)
	if interval == 0 || interval > wanted {
		interval = max(wanted, minSE(asked))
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

// keepSession takes what a 2xx to a request of ours says about the session.
func (l *leg) keepSession(now time.Time, res *sip.Response) {
	p, t := l.profile(), &l.timing
	t.probing = false
	if interval, refresher := sessionExpires(res.Headers); interval > 0 && p.Timer != directory.SupportOff {
		t.interval, t.ours = max(interval, l.params().MinSE), refresher != "uas"
	} else if p.Timer == directory.SupportRequired {
		t.interval, t.ours = l.kit.wantedInterval(p), true // the peer lets us do it alone
	} else {
		t.interval = 0
	}
	if res.Headers.Get("Allow") != "" {
		l.update = res.Headers.HasTag("Allow", "UPDATE")
	}
	l.arm(now)
}

// askSession adds the session timer of a leg to a re-INVITE or UPDATE of ours.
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

// arm starts a leg's clock anew: towards our refresh, or towards the end of a
// session that the peer should refresh.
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

// sessionDue refreshes a leg's session, or ends the call of a peer that did not.
func (l *leg) sessionDue(now time.Time) {
	t := &l.timing
	switch {
	case l.phase != talking || t.interval == 0 || l.closed:
	case !now.Before(t.since.Add(t.interval - l.kit.margin(t))):
		l.count(SessionTimeouts)
		l.note(slog.LevelInfo, "session expired", "leg", l.side)
		l.teardown.decide(now, core.EndTimeout)
	case !t.ours:
		l.arm(t.since) // a peer's refresh came between
	case t.pending || l.offers.pending != nil || !l.acked:
		l.sessionAt.set(now.Add(refreshLater)) // one request at a time in a direction
	default:
		l.refresh(now)
	}
}

// refresh tells a peer that we are there, by UPDATE or else by a re-INVITE with the
// SDP that it has.
func (l *leg) refresh(now time.Time) {
	method := sip.UPDATE
	if !l.update && l.sent != nil {
		method = sip.INVITE
	}
	req := l.dialog.Request(method)
	if method == sip.INVITE {
		req.SetBody(sdpType, l.sent)
	}
	l.askSession(req)
	l.timing.pending = true
	l.sessionAt.set(l.timing.since.Add(l.timing.interval - l.kit.margin(&l.timing)))
	l.count(Refreshes)
	l.sendRequest(ask{leg: l.side, to: forRefresh, req: req})
}

// refreshed takes the answer to a refresh.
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
	case status == 422 && minSE(ev.res.Headers) > t.interval:
		t.least = minSE(ev.res.Headers)
		t.interval = t.least
		l.refresh(now)
	case ev.req.Method == sip.UPDATE && (status == 405 || status == 501) && l.sent != nil:
		l.update = false
		l.refresh(now)
	case t.probing && status/100 == 4: // it is there, and that was the question
		l.arm(now)
	default: // the session goes on to its end, and is tried again before
		l.sessionAt.set(now.Add(max(t.interval/8, refreshLater)))
	}
}

// glareWait is the pause after a 491 (RFC 3261 section 14.1): the side that owns
// the Call-ID waits longer.
func glareWait(d *sip.Dialog) time.Duration {
	if d.Role == sip.UAC {
		return 2100*time.Millisecond + rand.N(1900*time.Millisecond)
	}
	return rand.N(2 * time.Second)
}

// accept2xx completes our 2xx to a re-INVITE or UPDATE.
func (l *leg) accept2xx(now time.Time, req *sip.Request, res *sip.Response) {
	if req.Method == sip.INVITE {
		l.answered = req.CSeq
	}
	if l.phase == talking {
		l.grantSession(now, req.Headers, res)
	}
}

// accept makes our own 200 to a re-INVITE or UPDATE.
func (l *leg) accept(now time.Time, req *sip.Request, body []byte) *sip.Response {
	res := req.Response(200, "")
	l.accept2xx(now, req, res)
	res.Headers.Add("Contact", "<"+l.dialog.Contact+">")
	res.Headers.Add("Allow", sip.Allow)
	if body != nil {
		res.SetBody(sdpType, body)
	}
	return res
}

// answerRefresh answers a refresh from here.
func (l *leg) answerRefresh(now time.Time, ev request, body []byte) {
	before := l.timing
	l.do(respond{ev.tx, l.accept(now, ev.req, body)})
	if l.timing.interval != before.interval || l.timing.ours != before.ours {
		l.changed = true // a new owner has to know who refreshes
	}
	if l.changed {
		l.journal.save(now)
	}
}
