package call

import (
	"testing"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/sip"
)

// deafened commits every command, but loses the results of one kind of command, as if the link to the leader broke
// after the request was sent.
type deafened struct {
	*books
	kind core.Kind
}

func (d deafened) Submit(cmd Command, done func(fsm.Result, error)) {
	if cmd.Body.Kind() != d.kind {
		d.books.Submit(cmd, done)
		return
	}
	d.books.Submit(cmd, func(fsm.Result, error) {})
	time.AfterFunc(time.Until(cmd.Until), func() { done(fsm.Result{}, cluster.ErrTimeout) })
}

// A StartCall whose result is lost may have committed. Its money must not stay reserved forever.
func TestStartWithoutOutcomeIsVoided(t *testing.T) {
	bubble(t, "refused", "10", func(t *testing.T, w *world) {
		w.node.stop()
		w.start(func(cfg *Config) { cfg.Proposer = deafened{w.ledger, core.KindStartCall} })
		w.caller.call("4420")
		pause(5 * time.Second)
		w.caller.want(504)
		w.over()
		if w.one.count(sip.INVITE) != 0 {
			t.Error("dialled")
		}
	})
}

// An AnswerCall whose result is lost may have committed. The caller got a 504, so it is not charged. The carrier is
// still owed its cost.
func TestAnswerWithoutOutcomeIsFree(t *testing.T) {
	bubble(t, "released", "10", func(t *testing.T, w *world) {
		w.node.stop()
		w.start(func(cfg *Config) { cfg.Proposer = deafened{w.ledger, core.KindAnswerCall} })
		w.caller.call("4420")
		settle()
		w.one.says(200, true)
		pause(4100 * time.Millisecond)
		w.caller.want(100, 504)
		if w.one.count(sip.ACK) != 1 || w.one.count(sip.BYE) != 1 {
			t.Error("callee was not released")
		}
		pause(2 * time.Second)
		if cdr := w.ledger.lastCDR(t); cdr.Fee != 0 || cdr.Unsold < 4*time.Second || cdr.Cost == 0 {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
}
