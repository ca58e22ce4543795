package call

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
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

// endless fails each EndCall at once. If start is not nil, it handles StartCall.
type endless struct {
	*books
	start *garbled
}

func (e endless) Submit(cmd Command, done func(fsm.Result, error)) {
	switch kind := cmd.Body.Kind(); {
	case kind == core.KindEndCall:
		done(fsm.Result{}, cluster.ErrBusy)
	case kind == core.KindStartCall && e.start != nil:
		garbled{books: e.books, err: e.start.err}.Submit(cmd, done)
	default:
		e.books.Submit(cmd, done)
	}
}

// Put stands for an outbox that is lost together with its node.
func (endless) Put(core.Body, time.Time) error { return nil }

// A node gives up a call, commits its heartbeats but not EndCall, and dies at any time.
func TestFailedSubmitNeverDialsRejectedCall(t *testing.T) {
	for name, c := range map[string]struct {
		start *garbled
		then  func(*world)
	}{
		"early timeout": {start: &garbled{err: cluster.ErrTimeout}},
		"stopping node": {start: &garbled{err: cluster.ErrClosed}},
		"lost result":   {start: &garbled{}},
		"cancelled":     {then: func(w *world) { w.caller.tx.Cancel() }},
		"busy":          {then: func(w *world) { w.one.says(486, false) }},
		"panic":         {then: func(w *world) { _, _ = w.node.control.gather(w.t.Context(), func(*Call) { panic("planted") }) }},
	} {
		for seconds := range 7 {
			bubble(t, fmt.Sprint(name, " ", seconds), "10", func(t *testing.T, w *world) {
				w.restart(0, func(cfg *Config) {
					cfg.Proposer, cfg.Outbox = endless{w.ledger, c.start}, endless{}
					cfg.Logger = contain.Logger(slog.New(slog.DiscardHandler), func(*contain.Panic) {})
				})
				w.caller.call("4420")
				if settle(); c.then != nil {
					c.then(w)
				}
				for range seconds {
					pause(time.Second)
					beat, err := w.node.control.Heartbeat(t.Context(), time.Minute, nil, nil)
					w.check(err)
					w.ledger.must(t, beat)
				}
				settle()
				rejected := len(w.caller.gotten) > 0 && w.caller.final().Status >= 300
				if w.restart(0); rejected && len(w.ledger.live()) > 0 {
					t.Error("the new owner continues a rejected call")
				}
				if !rejected && seconds > 4 {
					t.Error("the caller has no response")
				}
			})
		}
	}
}

// slowRefer reports a timeout for the first ReferCall, which the cluster accepts all the same.
type slowRefer struct {
	*books
	tries *atomic.Int32
}

func (s slowRefer) Submit(cmd Command, done func(fsm.Result, error)) {
	if cmd.Body.Kind() != core.KindReferCall {
		s.books.Submit(cmd, done)
	} else if s.tries.Add(1) == 1 {
		time.AfterFunc(time.Until(cmd.Until), func() { done(fsm.Result{}, cluster.ErrTimeout) })
	} else {
		done(fsm.Result{}, nil)
	}
}

func TestTransferThatMayCommitIsNotRejected(t *testing.T) {
	bubble(t, "timeout", "10", func(t *testing.T, w *world) {
		w.restart(0, func(cfg *Config) { cfg.Proposer = slowRefer{w.ledger, new(atomic.Int32)} })
		w.connect()
		req := w.caller.dialog.Request(sip.REFER)
		req.Headers.Add("Refer-To", "<sip:4421@example.com>")
		var status atomic.Int32
		_, err := w.caller.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, err error) {
			if err == nil {
				status.Store(int32(res.Status))
			}
		})
		w.check(err)
		if pause(10 * time.Second); status.Load() != 202 {
			t.Errorf("the REFER got %d", status.Load())
		}
	})
}

// unreportedAnswer commits AnswerCall without reporting its result, and never commits EndCall.
type unreportedAnswer struct{ endless }

func (u unreportedAnswer) Submit(cmd Command, done func(fsm.Result, error)) {
	if cmd.Body.Kind() == core.KindAnswerCall {
		done = func(fsm.Result, error) {}
	}
	u.endless.Submit(cmd, done)
}

// A node commits the answer and its heartbeats, sends 504 instead of the 200, and dies before it can commit EndCall.
func TestRejectedAnswerIsNeverCharged(t *testing.T) {
	for _, withoutPrack := range []bool{false, true} {
		for later := range 3 {
			bubble(t, fmt.Sprint(withoutPrack, later), "10", func(t *testing.T, w *world) {
				w.restart(0, func(cfg *Config) {
					if cfg.Proposer, cfg.Outbox = (endless{books: w.ledger}), (endless{}); !withoutPrack {
						cfg.Proposer = unreportedAnswer{endless{books: w.ledger}}
					}
				})
				seconds := 5
				w.caller.call("4420", inviteHeader("Require", "100rel"))
				if settle(); withoutPrack {
					seconds = 33
					w.one.says(183, true)
				}
				w.one.says(200, true)
				for range seconds + later {
					pause(time.Second)
					beat, err := w.node.control.Heartbeat(t.Context(), time.Minute, nil, nil)
					w.check(err)
					w.ledger.must(t, beat)
				}
				if status := w.caller.final().Status; status != 504 {
					t.Fatalf("the caller got %d", status)
				}
				w.mute(callerAddr)
				w.restart(0)
				pause(3 * time.Minute)
				if r := w.ledger.lastCDR(t); r.Fee != 0 {
					t.Errorf("charged %v for %v, end reason %v", r.Fee, r.Duration, r.Reason)
				}
			})
		}
	}
}

// The media path is open while the 200 waits for a PRACK, so a caller must not get this time for free without limit.
func TestWithheldPrackUsesWaiverBudget(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", inviteHeader("Require", "100rel"))
		settle()
		w.one.says(183, true)
		w.one.says(200, true)
		pause(40 * time.Second)
		if r := w.ledger.lastCDR(t); r.Fee != 0 || w.ledger.account(t, "c1").Waived == 0 {
			t.Errorf("fee %v, waivers %+v", r.Fee, r.Waivers)
		}
	})
}

// A callee rejects a ringing call, and the node dies before it can commit that. The next owner must learn of the
// rejection, or the caller would hear ringing until the ring timeout.
func TestRejectionSurvivesTakeover(t *testing.T) {
	for name, callees := range map[string]func(*world) []*phone{
		"gateway":  func(w *world) []*phone { return []*phone{w.one} },
		"contacts": (*world).registers,
	} {
		for _, lives := range []time.Duration{0, 2 * time.Second} {
			bubble(t, name, "10", func(t *testing.T, w *world) {
				all := callees(w)
				w.caller.call("4420")
				for _, status := range []int{180, 486} {
					settle()
					w.ledger.setDeaf(status == 486)
					for _, p := range all {
						p.says(status, false)
					}
				}
				pause(lives)
				w.ledger.forget()
				w.restart(0)
				pause(sip.DefaultT2)
				w.caller.want(100, 180, 486)
				w.over()
			})
		}
	}
}

// In each story, the callee whose ringing was committed has stopped ringing before the node dies.
func TestNewOwnerWaitsForNoFinishedCallee(t *testing.T) {
	rings := func(w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(180, false)
		settle()
	}
	bubble(t, "the other contacts have not rung", "10", func(t *testing.T, w *world) {
		others := w.registers()[1:]
		rings(w)
		w.one.says(486, false)
		settle()
		w.restart(0)
		for _, p := range others {
			p.says(486, false)
		}
		settle()
		w.caller.want(100, 180, 486)
		w.over()
	})
	bubble(t, "the next route is silent", "10", func(t *testing.T, w *world) {
		rings(w)
		w.mute(w.two.addr.String())
		w.one.says(503, false)
		settle()
		w.restart(0)
		if pause(2 * sip.DefaultT2); len(w.ledger.live()) > 0 {
			t.Error("the caller still hears ringing")
		}
		w.over()
	})
	bubble(t, "the caller has cancelled", "10", func(t *testing.T, w *world) {
		rings(w)
		w.ledger.setDeaf(true)
		w.caller.tx.Cancel()
		settle()
		w.ledger.forget()
		w.restart(0)
		pause(time.Second)
		w.caller.want(100, 180, 487)
		w.over()
	})
}
