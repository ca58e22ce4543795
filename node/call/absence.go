package call

import (
	"errors"
	"time"

	"tandem/media"
	"tandem/sip"
)

// A node is absent while it is frozen or has no lease. It then sends no requests and may miss messages, so a party's
// silence in that time proves nothing. Each timeout that can end an answered call first checks that the node was
// present for the whole wait (RULES.md, rule 12).

// absentRetry is how often a call that waits for the node's lease checks it again.
const absentRetry = time.Second

// errAbsent replaces the timeout of a request during which the node was absent.
var errAbsent = errors.New("the node lost its lease while it waited for the response")

// presentFor reports whether the node has been present for at least the last d.
func (c *Call) presentFor(d time.Duration) bool { return c.kit.cfg.Host.ServedFor() > d }

// recoverACK handles an ACK that the node may have missed while it was absent. The caller does not repeat its ACK once
// we have stopped retransmitting the 200, so its response to an OPTIONS request counts instead. The result is false if
// the ACK must be treated as missing.
func (s *setup) recoverACK(now time.Time) bool {
	a := &s.legs[media.A]
	switch {
	case s.phase != talking || !s.liveness.probe.since.IsZero() || s.presentFor(now.Sub(s.credit.answeredAt)):
		return false
	case s.late: // only the ACK itself has the SDP answer, without which the call has no media
		if now.Sub(s.credit.answeredAt) >= ackTime {
			return false
		}
		s.ackBy.set(s.credit.answeredAt.Add(ackTime))
	case s.callerHeard():
		a.acknowledged(now)
	case !s.presentFor(0):
		s.ackBy.set(now.Add(absentRetry))
	case s.ackProbed.IsZero() || !s.presentFor(now.Sub(s.ackProbed)):
		s.ackProbed = now
		s.ackBy.set(now.Add(ackSoon))
		s.sendRequest(ask{leg: media.A, to: forACK, req: a.dialog.Request(sip.OPTIONS), patience: ackSoon})
	default:
		return false
	}
	return true
}
