package call

import (
	"testing"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/schema"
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

// A node commits StartCall, gives up the call, and dies before it can commit EndCall.
func TestCallIsEitherRejectedOrDialled(t *testing.T) {
	for name, err := range map[string]error{"cancelled": nil, "unreadable result": wire.ErrMalformed} {
		for _, lives := range []time.Duration{time.Second, 5 * time.Second} {
			bubble(t, name, "10", func(t *testing.T, w *world) {
				w.node.stop()
				w.start(func(cfg *Config) { cfg.Proposer = garbled{w.ledger, err, true} })
				w.caller.call("4420")
				settle()
				if id := w.ledger.live()[0].ID; err == nil { // over TCP, a caller can cancel before the commit
					w.node.control.shard(id).post(item{id: id, ev: canceled{cancel: new(sip.Request)}})
				}
				pause(lives)
				if lives == time.Second {
					w.caller.want()
				} else if err == nil {
					w.caller.want(487)
				} else {
					w.caller.want(503)
				}
				if w.restart(0); lives == time.Second {
					w.one.says(486, false)
				} else if w.one.count(sip.INVITE) != 0 {
					t.Error("the callee was dialled")
				}
				w.over()
			})
		}
	}
}

// overloaded commits a node's heartbeats, but commits StartCall only after the caller has received 504.
type overloaded struct{ *books }

func (o overloaded) Submit(cmd Command, _ func(fsm.Result, error)) {
	if cmd.Body.Kind() == core.KindStartCall {
		time.AfterFunc(4100*time.Millisecond, func() { o.applyOf(o.incarnation(), cmd.Body, cmd.Since) })
		time.AfterFunc(4200*time.Millisecond, func() { o.applyOf(o.incarnation(), &calls.Beat{}, time.Now()) })
	}
}

func TestHeartbeatDoesNotReviveRejectedCall(t *testing.T) {
	bubble(t, "overload", "10", func(t *testing.T, w *world) {
		w.node.stop()
		w.start(func(cfg *Config) { cfg.Proposer = overloaded{w.ledger} })
		w.caller.call("4420")
		pause(4300 * time.Millisecond)
		w.caller.want(504)
		if w.restart(0); w.one.count(sip.INVITE) != 0 {
			t.Error("the callee was dialled")
		}
		w.over()
	})
}

func TestRejectedCallIsNotForwarded(t *testing.T) {
	for takeovers := range 2 {
		bubble(t, "no answer", "10", func(t *testing.T, w *world) {
			all := w.registers()
			phone := &directory.Phone{Number: "4420", Account: "c1"}
			if _, err := schema.Of(phone).Import(map[string]any{"forward_no_answer": []any{"4421"}}); err != nil {
				t.Fatal(err)
			}
			w.ledger.must(t, &fsm.Put{Record: phone})
			w.caller.call("4420")
			settle()
			for _, p := range all {
				p.says(180, false)
			}
			settle()
			w.ledger.setDeaf(true)
			w.caller.tx.Cancel()
			pause(5 * time.Second)
			w.caller.want(100, 180, 487)
			w.ledger.forget()
			w.ledger.watch(nil, func(kind core.Kind) {
				if kind == core.KindDivertCall {
					t.Error("the call was forwarded")
				}
			})
			for range takeovers + 1 {
				w.restart(0)
				pause(time.Second)
				w.ledger.applyOf(w.ledger.incarnation(), &calls.Beat{Revived: []core.CallID{w.ledger.live()[0].ID}}, time.Now())
			}
			pause(2 * time.Minute)
			w.over()
		})
	}
}
