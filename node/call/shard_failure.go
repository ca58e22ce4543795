package call

import (
	"maps"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/call/verdict"
)

// failureMemory is how long a shard refuses to resume a call that has panicked. The call is normally ended at once, so
// the time matters only while the cluster cannot commit.
const failureMemory = 10 * time.Minute

// contained runs work for one call, and ends that call if the work panics (RULES.md, rule 25). It reports whether the work
// has returned.
func (s *shard) contained(id core.CallID, work func()) bool {
	c := s.control
	if contain.Do(c.log, "call", work) == nil {
		return true
	}
	c.log.Error("ending a call after an internal error", "call", idText(id))
	maps.DeleteFunc(s.failed, func(_ core.CallID, at time.Time) bool { return time.Since(at) > failureMemory })
	_, again := s.failed[id]
	s.failed[id] = time.Now()
	if e := s.calls[id]; e != nil {
		_ = contain.Do(c.log, "call", func() {
			defer s.forget(id, e)
			defer e.call.media.close()
			e.call.abort(s.execute)
		})
	}
	if rec, ok := c.cfg.Records.Call(id); ok && rec.Owner == c.cfg.Node && !again {
		s.endFailed(&rec)
	}
	return false
}

// abort ends the open INVITE transactions of a call whose state can no longer be trusted. An established dialog gets its
// BYE only once the end is known to be committed (RULES.md, rule 1).
func (c *Call) abort(execute func(*Call, action)) {
	c.actions = nil
	defer func() { // if one party cannot be told, the other still is
		for _, a := range c.actions {
			execute(c, a)
		}
	}()
	c.storeReports()
	c.steering.closeStreams()
	if c.setup.tx != nil && !c.setup.final {
		c.listener.control.rejectLater(c.id, respond{c.setup.tx, verdict.Response(&c.setup.invite, 500, 41, 0)})
	}
	c.hunt.cancelPending()
	if c.phase != talking {
		c.teardown.byeBoth(nil)
	}
}

// endFailed settles a call that has panicked. It then hangs up from the call's record, as a new owner would.
func (s *shard) endFailed(rec *calls.Call) {
	c := s.control
	at := c.cfg.Records.LogTime()
	c.reap(rec, func() {
		c.rejectNow(rec.ID)
		rec.Epoch++ // raises our CSeq above the requests that the record does not show
		o := calls.Orphan{ID: rec.ID, Reason: core.EndInternal, Status: 500, Q850: 41}
		s.post(item{id: rec.ID, ev: orphaned{orphan: o, record: rec, at: at}, sure: true})
	})
}

// rejectLater delays the rejection of a call that has panicked until no new owner can dial the call: until its end is
// committed, or for CommitWait (RULES.md, rule 4).
func (c *Control) rejectLater(id core.CallID, r respond) {
	c.rejections.Store(id, r)
	time.AfterFunc(c.cfg.CommitWait, contain.Func(c.log, "call", func() { c.rejectNow(id) }))
}

func (c *Control) rejectNow(id core.CallID) {
	waiting, _ := c.rejections.LoadAndDelete(id)
	if r, ok := waiting.(respond); ok {
		_ = r.tx.Respond(r.res) // on failure, the caller's transaction times out
	}
}
