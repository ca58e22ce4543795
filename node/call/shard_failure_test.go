package call

import (
	"bytes"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm/core"
	"tandem/sip"
)

// TestPanicEndsOnlyItsCall lets a call panic at each point in turn at which it reads the parameters: during its setup,
// a takeover and its end. No party, reservation or media session may be left.
func TestPanicEndsOnlyItsCall(t *testing.T) {
	for point, reached := int32(1), true; reached; point++ {
		var reads, panics atomic.Int32
		bug := func(c *Config) {
			c.Logger = contain.Logger(slog.New(slog.DiscardHandler), func(*contain.Panic) { panics.Add(1) })
			params := fakeOf(c).params
			fakeOf(c).params = func() *core.Params {
				if bytes.Contains(debug.Stack(), []byte("(*shard).apply")) && reads.Add(1) == point {
					panic("planted")
				}
				return params()
			}
		}
		bubble(t, fmt.Sprint(point), "10", func(t *testing.T, w *world) {
			for _, step := range []func(){
				func() { w.caller.call("4420") },
				func() { w.one.says(180, false) },
				func() { w.one.says(200, true) },
				func() {
					w.node.stop()
					w.start(bug)
					t.Cleanup(w.node.stop)
					w.adoptAll()
				},
				w.caller.sendBye,
			} {
				if panics.Load() == 0 {
					step()
					settle()
				}
			}
			pause(40 * time.Second)
			if w.caller.final().Status < 200 {
				t.Error("the caller has no final response")
			}
			for _, p := range []*phone{w.caller, w.one} {
				if p.inDialog() && p.count(sip.BYE) == 0 && p.byeStatus() == 0 {
					t.Errorf("%v is still in the call", p.addr)
				}
			}
			if live, sessions := len(w.ledger.live())+w.node.control.Live(), w.node.relay.Totals().Sessions; live > 0 || sessions > 0 {
				t.Errorf("%d calls and %d media sessions are left", live, sessions)
			}
		}, bug)
		reached = panics.Load() > 0
	}
}
