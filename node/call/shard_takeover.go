package call

import (
	"slices"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
)

// The relay of a call that has another owner goes on here as long as packets still
// come: the failover target may need a while to open the call, a script to move its address, and
// a re-INVITE its turn (RULES.md, rule 21).
const (
	// retireQuiet without a packet say that the failover target has them.
	retireQuiet = 500 * time.Millisecond
	// retireMax is the end of it in any case.
	retireMax = 30 * time.Second
)

// maxAsking bounds the requests of unknown dialogs that wait for the cluster's
// word. Beyond it they are dropped, and repeated.
const maxAsking = 1024

// retired is the relay session of a call that has left.
type retired struct {
	id      core.CallID
	session *media.Session
	relayed uint64    // packets, at the last look
	look    time.Time // when it is looked at next
	end     time.Time
}

// retirees are in the order in which they are looked at, since each waits as long as
// the others.
type retirees []retired

func (r *retirees) add(id core.CallID, session *media.Session, now time.Time) {
	*r = append(*r, retired{
		id: id, session: session, relayed: session.Relayed(), look: now.Add(retireQuiet), end: now.Add(retireMax),
	})
}

// expire closes the sessions to which nothing comes any more.
func (r *retirees) expire(now time.Time) {
	due := 0
	for due < len(*r) && !(*r)[due].look.After(now) {
		due++
	}
	for _, left := range (*r)[:due] {
		relayed := left.session.Relayed()
		if relayed == left.relayed || !left.end.After(now) {
			left.session.Close() //nolint:errcheck // nothing follows from it
			continue
		}
		left.relayed, left.look = relayed, now.Add(retireQuiet)
		*r = append(*r, left)
	}
	*r = slices.Delete(*r, 0, due)
}

// close closes the session of one call at once.
func (r *retirees) close(id core.CallID) {
	*r = slices.DeleteFunc(*r, func(left retired) bool {
		if left.id == id {
			left.session.Close() //nolint:errcheck // nothing follows from it
		}
		return left.id == id
	})
}

// wait is how long nothing has to be looked at.
func (r retirees) wait(now time.Time) time.Duration {
	if len(r) == 0 {
		return time.Hour
	}
	return max(r[0].look.Sub(now), 0)
}

// dropListener forgets the calls on a service address that is not here any more.
func (s *shard) dropListener(l *Listener) {
	for id, e := range s.calls {
		if e.call.listener == l {
			s.step(id, e, moved{})
		}
	}
}

// addOrphan makes the rest of a call whose legs have to be notified of its end.
func (s *shard) addOrphan(ev orphaned) *entry {
	c := s.control
	o := &ev.orphan
	call, err := fromRecord(ev.record, &s.kit, c.listenerFor)
	if err != nil {
		c.log.Warn("legs of an ended call are not notified", "call", idText(o.ID), "err", err)
		return nil
	}
	if o.Notified&calls.LegA == 0 && call.takeover.mayWait(ev.record, ev.at) {
		if call.setup.tx, err = call.listener.endpoint.Load().Restore(call.setup.invite); err != nil {
			c.log.Warn("caller's transaction cannot be restored", "call", idText(call.id), "err", err)
		}
	}
	c.stats.add(Orphaned)
	return s.add(call)
}

// confirm asks the cluster whether a call is unknown, or only to this replica: it may have
// been moved here a moment ago. Nothing is said meanwhile, and nothing at all when the cluster
// does not answer: the peer retransmits.
func (s *shard) confirm(it item, ev request) {
	c := s.control
	if c.asking.Add(1) > maxAsking {
		c.asking.Add(-1)
		c.stats.add(Dropped)
		return
	}
	ev.confirmed = true
	it.ev = ev
	c.cfg.Host.Confirm(func(ok bool) {
		c.asking.Add(-1)
		if ok {
			s.post(it)
		}
	})
}

// flushListener has the calls on a listener commit what has changed.
func (s *shard) flushListener(ev flush) {
	for id, e := range s.calls {
		if e.call.listener == ev.listener {
			s.step(id, e, ev)
		}
	}
}
