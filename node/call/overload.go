package call

import (
	"sync"
	"time"

	"tandem/fsm/core"
	"tandem/sip"
)

// lag measures how long received requests wait between the network and their call.
type lag struct {
	mu    sync.Mutex // guards the fields below
	sum   time.Duration
	count int
}

// note records the wait of an event that a shard is about to handle, if the event is a request.
func (l *lag) note(ev event) {
	var req *sip.Request
	switch ev := ev.(type) {
	case invite:
		req = ev.req
	case request:
		if ev.confirmed { // it has waited for the leader, and not for the CPU
			return
		}
		req = ev.req
	default:
		return
	}
	waited := req.Waited(time.Now())
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sum, l.count = l.sum+waited, l.count+1
}

// Lag returns the mean time that requests have waited in the socket's buffer, the SIP queues and the mailboxes, since the
// previous call of Lag. It returns 0 if no request has reached its call.
func (c *Control) Lag() time.Duration {
	l := &c.lag
	l.mu.Lock()
	defer l.mu.Unlock()
	mean := l.sum / time.Duration(max(l.count, 1))
	l.sum, l.count = 0, 0
	return mean
}

// cancelFirst lets the caller's CANCEL overtake an event after which the call may dial a route, although the CANCEL still
// waits in a queue. It reports whether the event is still to be applied.
func (s *shard) cancelFirst(id core.CallID, e *entry, ev event) bool {
	switch ev := ev.(type) {
	case canceled:
		return !e.overtaken
	case response:
		if ev.res != nil && ev.res.Status < 300 {
			return true
		}
	case committed, timeUp, mediaEvent:
	default:
		return true
	}
	c := e.call
	if e.overtaken || c.phase != starting && c.phase != hunting || c.setup.tx == nil {
		return true
	}
	if cancel := c.setup.tx.Cancellation(); cancel != nil {
		e.overtaken = true
		s.apply(id, e, canceled{cancel: cancel})
	}
	return s.calls[id] == e
}

// outwaited rejects a call whose caller has had no response for so long that it may have given up, and reports whether it
// has done so. The timeout of the commit does not cover this, because the INVITE and the commit's result also wait in queues.
// An emergency call is dialled in any case.
func (s *setup) outwaited(now time.Time) bool {
	const timerB = 64 * sip.DefaultT1
	if s.plan.Emergency || s.delay+now.Sub(s.arrived) < min(sip.InvitePatience+s.kit.cfg.CommitWait, timerB-time.Second) {
		return false
	}
	s.count(RefusedBusy)
	s.retryAfter = s.kit.cfg.RetryAfter
	s.teardown.giveUp(now, core.EndOverload, 503, sip.CauseOf(503))
	return true
}
