package call

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/sip"
)

// deltaWatch stands between call control and the cluster, and notes each Progress and AnswerCall.
type deltaWatch struct {
	*books
	level1  bool
	changed bool          // another command changes the dialogs just before each Delta
	held    chan struct{} // if not nil, Progress and AnswerCall wait until it is closed

	mu       sync.Mutex // guards the fields below
	proposed []string
	bytes    int
}

func (d *deltaWatch) Since(g core.Gate) bool { return !d.level1 && d.books.Since(g) }

func (d *deltaWatch) Submit(cmd Command, done func(fsm.Result, error)) {
	var id core.CallID
	var delta calls.Delta
	switch b := cmd.Body.(type) {
	case *calls.Progress:
		id, delta = b.Call, b.Delta
	case *calls.AnswerCall:
		id, delta = b.Call, b.Delta
	default:
		d.books.Submit(cmd, done)
		return
	}
	form := " whole"
	if delta != nil {
		if form = " delta"; d.changed {
			d.apply(&calls.UpdateLegs{Call: id, Epoch: firstEpoch, DialogA: []byte("overtaken")}, cmd.Since)
		}
	}
	d.mu.Lock()
	d.proposed, d.bytes = append(d.proposed, cmd.Body.Kind().String()+form), d.bytes+len(core.Encode(nil, cmd.Body))
	d.mu.Unlock()
	if d.held != nil {
		go func() { <-d.held; d.books.Submit(cmd, done) }()
		return
	}
	d.books.Submit(cmd, done)
}

// A rejected Progress does not delay the answer that waits behind it.
func TestAnswerDoesNotWaitForARepeatedProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		watch := &deltaWatch{changed: true, held: make(chan struct{})}
		w := newWorld(t, "10", func(cfg *Config) {
			watch.books = cfg.Proposer.(*books)
			cfg.Proposer, cfg.Records = watch, watch
		})
		w.caller.call("4420")
		settle()
		w.one.says(180, false)
		settle()
		w.one.says(200, true)
		settle()
		close(watch.held)
		settle()
		if want := []string{"Progress delta", "AnswerCall delta"}; !slices.Equal(watch.proposed, want) {
			t.Errorf("proposed %q, want %q", watch.proposed, want)
		}
		w.caller.sendBye()
		settle()
		w.over()
	})
}

// In whichever form the dialogs are committed, the call is connected and a new owner can continue it.
func TestDialogsAreCommittedAsDeltas(t *testing.T) {
	for name, c := range map[string]struct {
		watch *deltaWatch
		want  []string
		most  int
	}{
		"level 2":  {&deltaWatch{}, []string{"Progress delta", "AnswerCall delta"}, 1250},
		"level 1":  {&deltaWatch{level1: true}, []string{"Progress whole", "AnswerCall whole"}, 2350},
		"rejected": {&deltaWatch{changed: true}, []string{"Progress delta", "Progress whole", "AnswerCall delta", "AnswerCall whole"}, 3600},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, "10", func(cfg *Config) {
					c.watch.books = cfg.Proposer.(*books)
					cfg.Proposer, cfg.Records = c.watch, c.watch
				})
				w.caller.call("4420")
				settle()
				w.one.says(180, false)
				settle()
				if rec := w.ledger.live()[0]; rec.State != calls.CallRinging {
					t.Errorf("the call is %v", rec.State)
				}
				w.one.says(200, true)
				settle()
				w.caller.want(100, 180, 200)
				if !slices.Equal(c.watch.proposed, c.want) || c.watch.bytes > c.most {
					t.Errorf("proposed %q in %d bytes, want %q in at most %d", c.watch.proposed, c.watch.bytes, c.want, c.most)
				}
				w.node.stop()
				w.start()
				w.adoptAll()
				settle()
				w.caller.sendBye()
				settle()
				if w.one.count(sip.BYE) != 1 {
					t.Error("the new owner has not sent the callee its BYE")
				}
				w.over()
			})
		})
	}
}
