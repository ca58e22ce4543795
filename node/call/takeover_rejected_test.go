package call

import (
	"testing"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/sip"
)

// garbled commits StartCall, but reports the given error instead of its result. If it is cut off, it commits nothing else.
type garbled struct {
	*books
	err    error // nil: no result arrives
	cutOff bool
}

func (g garbled) Submit(cmd Command, done func(fsm.Result, error)) {
	if cmd.Body.Kind() == core.KindStartCall {
		g.books.Submit(cmd, func(fsm.Result, error) {
			if g.err != nil {
				done(fsm.Result{}, g.err)
			}
		})
	} else if !g.cutOff {
		g.books.Submit(cmd, done)
	}
}

func TestRejectedCallIsNeverDialled(t *testing.T) {
	for name, c := range map[string]struct {
		garbled
		status int
		after  time.Duration
	}{
		"the result is unreadable":      {garbled{err: wire.ErrMalformed}, 503, time.Second},
		"the node times out, then dies": {garbled{cutOff: true}, 504, 5 * time.Second},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.node.stop()
			c.books = w.ledger
			w.start(func(cfg *Config) { cfg.Proposer = c.garbled })
			w.caller.call("4420")
			pause(c.after)
			w.caller.want(c.status)
			w.restart(0)
			if w.over(); w.one.count(sip.INVITE) != 0 {
				t.Error("the callee was dialled")
			}
		})
	}
}
