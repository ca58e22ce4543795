package leg

import (
	"errors"
	"math/rand/v2"
	"time"

	"tandem/media/sdp"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// Purpose is why we send a re-INVITE or UPDATE.
type Purpose uint8

// The purposes of an exchange.
const (
	Forward Purpose = 1 + iota // the other party wants to change the session
	Refresh                    // the session timer is due (RFC 4028)
	Move                       // the call has moved to another service address
	Fax                        // a transcoded call needs G.711
	Resume                     // the party that held the call, or exchanged a fax with this party, has left
	Revert                     // the party has accepted a change that the other party has not completed
)

const (
	// MoveRetry is the pause before a rejected Move, Resume or Revert is retried. A fixed pause is enough even after glare (RFC
	// 3261 section 14.1), because the peer picks a random pause.
	MoveRetry = 1500 * time.Millisecond
	// MaxTries is the maximum number of consecutive attempts at an exchange.
	MaxTries = 20
)

// ErrBusy means that another exchange is in progress on the leg, or that the dialog is ending.
var ErrBusy = errors.New("the leg cannot change its session now")

// exchange is our re-INVITE or UPDATE while it awaits its final response. The zero value means that there is none.
type exchange struct {
	why    Purpose
	invite bool
	cseq   uint32
	offer  []byte
}

// Result says how an exchange has ended.
type Result uint8

// The results of an exchange.
const (
	Stale    Result = iota // the response is a retransmission, and changes nothing
	Agreed                 // the party has accepted
	Rejected               // the previous session continues (RFC 3261 section 14.1)
	Retry                  // like Rejected, but the request is worth repeating at Outcome.RetryAt
	PeerGone               // the party no longer has the dialog (RFC 3261 section 12.2.1.2)
)

// Outcome describes the end of an exchange.
type Outcome struct {
	Result  Result
	Why     Purpose // 0 if the result is Stale
	RetryAt time.Time
}

// Busy reports whether our re-INVITE or UPDATE is in progress.
func (l *Leg) Busy() bool { return l.exchange.why != 0 }

// Offering reports whether the exchange in progress would collide with an offer from the party (RFC 3311 section 5.2).
func (l *Leg) Offering() bool { return l.exchange.invite || l.exchange.offer != nil }

// Begin builds our re-INVITE or UPDATE, with an SDP offer unless offer is nil. It uses INVITE if the party does not
// support UPDATE. A Refresh needs no offer. The error is ErrBusy (RFC 3261 section 14.1).
func (l *Leg) Begin(why Purpose, method sip.Method, offer []byte, p TimerPolicy) (*sip.Request, error) {
	if l.Busy() || l.state > Confirmed {
		return nil, ErrBusy
	}
	if !l.saved.Update && (why != Refresh || l.saved.Sent != nil) {
		method = sip.INVITE
	}
	if why == Refresh && method == sip.INVITE {
		offer = l.saved.Sent
	}
	req := l.saved.Dialog.Request(method)
	if offer != nil {
		req.SetBody(sipbody.SDP, offer)
	}
	l.askSession(req, p)
	l.exchange = exchange{why: why, invite: method == sip.INVITE, cseq: req.CSeq, offer: offer}
	return req, nil
}

// Renumber returns the CSeq with which a challenged request is repeated (RFC 3261 section 22.2).
func (l *Leg) Renumber(req *sip.Request) uint32 {
	cseq := l.saved.Dialog.Request(req.Method).CSeq
	if l.Busy() && l.exchange.cseq == req.CSeq {
		l.exchange.cseq = cseq
	}
	return cseq
}

// Finish handles the final response to a request from [Leg.Begin]. A request that failed without a response needs a
// substitute, such as a 408. Finish returns the ACK if the response is a 2xx to an INVITE.
func (l *Leg) Finish(now time.Time, res *sip.Response, p TimerPolicy) (ack *sip.Request, o Outcome) {
	x := l.exchange
	if l.Busy() && x.cseq == res.CSeq {
		l.exchange, o.Why = exchange{}, x.why
		if res.Status < 300 {
			o.Result = l.accepted(now, x, res, p)
		} else {
			o.Result, o.RetryAt = l.failed(now, x, res, p)
		}
		if o.Result != Retry {
			l.retries = 0
		}
	}
	if res.Status < 300 && res.CSeqMethod == sip.INVITE {
		ack = l.AckTo(res)
	}
	return ack, o
}

func (l *Leg) accepted(now time.Time, x exchange, res *sip.Response, p TimerPolicy) Result {
	d := &l.saved.Dialog
	target := d.RemoteTarget
	d.Answered(res)
	l.dirty = l.dirty || d.RemoteTarget != target
	switch {
	case x.why == Refresh && l.saved.Interval == 0:
		l.RestartTimer(now, p)
	case l.state != Early:
		l.KeepSession(now, res, p)
	}
	switch {
	case x.offer == nil || x.why == Refresh:
	case (x.why == Forward || x.why == Fax) && !sdp.Answers(x.offer, res.Body): // the other purposes keep the codec
		return Rejected
	default:
		l.SetSent(x.offer)
	}
	return Agreed
}

func (l *Leg) failed(now time.Time, x exchange, res *sip.Response, p TimerPolicy) (Result, time.Time) {
	var wait time.Duration
	l.retries++
	switch status := res.Status; {
	case status == 481 || status == 408:
		return PeerGone, time.Time{}
	case l.retries >= MaxTries:
		return Rejected, time.Time{}
	case status == 422 && sip.MinSE(res.Headers) > l.saved.Interval: // RFC 4028 section 7.4
		l.saved.MinSE = sip.MinSE(res.Headers)
		l.saved.Ours = l.saved.Ours || l.saved.Interval == 0
		l.saved.Interval, l.dirty = l.saved.MinSE, true
	case (status == 405 || status == 501) && !x.invite && l.state != Early && l.saved.Sent != nil:
		l.saved.Update = false
	case x.why == Forward: // the other party decides whether to try again
		return Rejected, time.Time{}
	case x.why == Move || x.why == Resume || x.why == Revert: // the peer may count re-INVITEs against its limit for new calls
		wait = MoveRetry
	case status == 491:
		wait = l.glareWait()
	case x.why == Fax:
		return Rejected, time.Time{}
	case l.saved.Interval == 0 && status/100 == 4: // even a rejection proves that a peer without a timer is alive
		l.RestartTimer(now, p)
		return Rejected, time.Time{}
	default: // retry before the session expires
		interval, _ := l.session(p)
		wait = max(interval/8, time.Second)
	}
	return Retry, now.Add(wait)
}

// glareWait returns a random delay before a request that got a 491 response is retried (RFC 3261 section 14.1). The
// side that generated the Call-ID waits longer.
func (l *Leg) glareWait() time.Duration {
	if l.saved.Dialog.Role == sip.UAC {
		return 2100*time.Millisecond + rand.N(1900*time.Millisecond)
	}
	return rand.N(2 * time.Second)
}
