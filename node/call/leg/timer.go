package leg

import (
	"strconv"
	"time"

	"tandem/fsm/directory"
	"tandem/sip"
)

// TagTimer is the option tag of session timers (RFC 4028).
const TagTimer = "timer"

// expiryMargin is how long before its expiry we end a session that was not refreshed (RFC 4028 section 10).
const expiryMargin = 32 * time.Second

// TimerPolicy holds the settings of a leg's session timer.
type TimerPolicy struct {
	Support  directory.Support
	Interval time.Duration // the Session-Expires that we request
	MinSE    time.Duration // the shortest interval that we accept
	Grace    time.Duration // how long before its expiry a session is ended, if that is more than the RFC's margin
	Segments int           // we refresh after this fraction of the interval; at least 2
	Probe    time.Duration // how often a peer without a session timer is sent a refresh anyway; 0: never
}

// TooSmall reports whether a request must get a 422 because its session interval is below our Min-SE (RFC 4028 section
// 8.1). Only a peer that supports session timers understands a 422.
func (p TimerPolicy) TooSmall(headers sip.Headers) bool {
	asked, _ := sip.SessionExpires(headers)
	return p.Support != directory.SupportOff && asked > 0 && asked < p.MinSE && headers.HasTag("Supported", TagTimer)
}

// Seconds formats a duration for the headers Session-Expires and Min-SE.
func Seconds(d time.Duration) string { return strconv.FormatInt(int64(d/time.Second), 10) }

// Accept notes our 2xx to the party's INVITE or UPDATE, which had the given headers. It adds the session timer headers
// to the 2xx, and restarts the timer (RFC 4028 section 9).
func (l *Leg) Accept(now time.Time, asked sip.Headers, res *sip.Response, p TimerPolicy) {
	if res.CSeqMethod == sip.INVITE {
		l.answered = res.CSeq
	}
	knows := asked.HasTag("Supported", TagTimer) || asked.HasTag("Require", TagTimer)
	if p.Support == directory.SupportOff || !knows && p.Support != directory.SupportRequired {
		l.setSession(now, 0, false, p)
		return
	}
	interval, refresher := sip.SessionExpires(asked)
	if interval == 0 || interval > p.Interval {
		interval = max(p.Interval, sip.MinSE(asked))
	}
	l.setSession(now, max(interval, p.MinSE), !knows || refresher != "uac", p)
	l.RepeatSession(res)
}

// RepeatSession adds the current session timer headers to our 2xx.
func (l *Leg) RepeatSession(res *sip.Response) {
	if l.saved.Interval == 0 {
		return
	}
	who := "uas"
	if !l.saved.Ours {
		who = "uac"
		res.Headers.Add("Require", TagTimer) // RFC 4028 section 9, table 2
	}
	res.Headers.Add("Supported", TagTimer)
	res.Headers.Add("Session-Expires", Seconds(l.saved.Interval)+";refresher="+who)
}

// KeepSession restarts the session timer when the party accepts our INVITE or UPDATE (RFC 4028 section 7.2).
func (l *Leg) KeepSession(now time.Time, res *sip.Response, p TimerPolicy) {
	l.ReadAllow(res.Headers)
	switch interval, refresher := sip.SessionExpires(res.Headers); {
	case interval > 0 && p.Support != directory.SupportOff:
		l.setSession(now, max(interval, p.MinSE), refresher != "uas", p)
	case p.Support == directory.SupportRequired: // the peer has no timer, so we refresh on our own
		l.setSession(now, p.Interval, true, p)
	default:
		l.setSession(now, 0, false, p)
	}
}

func (l *Leg) setSession(now time.Time, interval time.Duration, ours bool, p TimerPolicy) {
	l.dirty = l.dirty || interval != l.saved.Interval || ours != l.saved.Ours
	l.saved.Interval, l.saved.Ours = interval, ours
	l.RestartTimer(now, p)
}

// askSession adds the session timer headers to a re-INVITE or UPDATE that we send.
func (l *Leg) askSession(req *sip.Request, p TimerPolicy) {
	if l.saved.Interval == 0 {
		return
	}
	who := "uas"
	if l.saved.Ours {
		who = "uac"
	}
	req.Headers.Add("Supported", TagTimer)
	req.Headers.Add("Session-Expires", Seconds(l.saved.Interval)+";refresher="+who)
	req.Headers.Add("Min-SE", Seconds(max(p.MinSE, l.saved.MinSE))) // RFC 4028 section 7.4
}

// session returns the interval that the timer uses, or 0 if it is off, and whether we send the refreshes.
func (l *Leg) session(p TimerPolicy) (interval time.Duration, ours bool) {
	if l.saved.Interval == 0 {
		return 2 * p.Probe, true
	}
	return l.saved.Interval, l.saved.Ours
}

// RestartTimer starts a whole session interval.
func (l *Leg) RestartTimer(now time.Time, p TimerPolicy) {
	interval, ours := l.session(p)
	margin := max(min(expiryMargin, interval/3), min(p.Grace, interval/2))
	l.refreshed, l.expires = now, now.Add(interval-margin)
	switch {
	case interval == 0:
		l.due = time.Time{}
	case ours:
		l.due = now.Add(interval / time.Duration(max(p.Segments, 2)))
	default:
		l.due = l.expires
	}
}

// Interval returns the agreed Session-Expires, or 0 if the party has no session timer.
func (l *Leg) Interval() time.Duration { return l.saved.Interval }

// Refreshed returns when the session timer was last restarted.
func (l *Leg) Refreshed() time.Time { return l.refreshed }

// Due returns when [Leg.Tick] must be called next, or the zero time.
func (l *Leg) Due() time.Time {
	if l.Ended() {
		return time.Time{}
	}
	return l.due
}

// Postpone makes our session refresh due at the given time. It has no effect if the party sends the refreshes.
func (l *Leg) Postpone(until time.Time, p TimerPolicy) {
	if interval, ours := l.session(p); ours && interval > 0 {
		l.due = until
	}
}

// Tick reports whether our session refresh is due, and whether the session has expired. At most one result is true.
func (l *Leg) Tick(now time.Time) (refresh, expired bool) {
	switch due := l.Due(); {
	case due.IsZero() || due.After(now):
		return false, false
	case now.Before(l.expires):
		l.due = l.expires
		return true, false
	}
	l.due = time.Time{}
	return false, true
}
