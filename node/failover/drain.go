package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/node/failover/listener"
)

// drainPoll is how often a drain's progress is looked at.
const drainPoll = 50 * time.Millisecond

// DrainStep is how far a drain is.
type DrainStep struct {
	At        time.Duration // since it was asked for
	Calls     int           // that the node still has
	Addresses int           // that it still serves
	Leads     bool          // it still leads the cluster
	Relayed   int           // calls that have left, and whose packets do not go to their new owner yet
	Done      bool          // nothing is left
}

// String is a line for an operator.
func (s DrainStep) String() string {
	if s.Done {
		return fmt.Sprintf("drained in %v", s.At.Round(time.Millisecond))
	}
	if s.Relayed > 0 {
		return fmt.Sprintf("all calls have left, %d are still relayed here", s.Relayed)
	}
	text := fmt.Sprintf("%d calls on %d addresses are left", s.Calls, s.Addresses)
	if s.Leads {
		text += ", and the leadership"
	}
	return text
}

// Drain lets the node run empty: leadership, addresses and calls go to other
// nodes. It returns when nothing is left, or with ctx's error; the node goes on
// draining then. progress hears of each change, and may be nil.
func (f *Agent) Drain(ctx context.Context, progress func(DrainStep)) error {
	began := time.Now()
	if err := f.setDrain(ctx, true); err != nil {
		return err
	}
	f.Poke()
	var last DrainStep
	for first := true; ; first = false {
		step := f.drainStep(ctx)
		if same := step == last; !same || first {
			last = step
			step.At = time.Since(began)
			if progress != nil {
				progress(step)
			}
		}
		if step.Done {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", step, ctx.Err())
		case <-time.After(drainPoll):
		}
	}
}

// Undrain lets the node take calls again. Its own addresses come back by
// themselves.
func (f *Agent) Undrain(ctx context.Context) error {
	return f.setDrain(ctx, false)
}

func (f *Agent) setDrain(ctx context.Context, on bool) error {
	_, err := f.propose(ctx, &fsm.SetDrain{Node: f.id, On: on, By: "the node itself"})
	return err
}

// drainStep looks at what is left here. Addresses that cannot move stay, without
// calls.
func (f *Agent) drainStep(ctx context.Context) (s DrainStep) {
	f.cfg.State.View(func(st *fsm.State) {
		s.Calls = len(st.OwnedCalls(f.id, f.cluster.Incarnation()))
		for _, a := range st.OwnedAddresses(f.id, f.cluster.Incarnation()) {
			if a.Move != fsm.MoveReinvite {
				s.Addresses++
			}
		}
	})
	s.Leads = f.leads()
	if s.Calls > 0 || s.Addresses > 0 || s.Leads {
		return s
	}
	left := false
	s.Relayed, left = f.relayed(ctx)
	s.Done = left
	return s
}

// relayed returns how many calls of others need this process, and whether it has left
// all addresses that can move: their new owners may not have opened them yet.
func (f *Agent) relayed(ctx context.Context) (calls int, left bool) {
	if f.calls == nil {
		return 0, true
	}
	calls, err := f.calls.Needed(ctx)
	_, leaving := f.listeners.Count()
	open := slices.ContainsFunc(f.listeners.All(), func(l *listener.Listener) bool { return l.Address.Move != fsm.MoveReinvite })
	return calls, err == nil && calls == 0 && leaving == 0 && !open
}

// ErrNoTarget says that no other node can take over what this one has.
var ErrNoTarget = errors.New("no other node can take over")

// targetPoll is how often a node that leaves looks whether anybody is left who can
// take over, and targetWait how long it goes on without: the leadership moves, and
// a lease is in doubt for a moment.
const (
	targetPoll = 100 * time.Millisecond
	targetWait = time.Second
)

// Leave is Drain for a node that is about to stop: it gives up with [ErrNoTarget]
// as soon as waiting makes no sense. What it has then waits in the state for its
// next process, or goes to whoever comes first.
func (f *Agent) Leave(ctx context.Context, progress func(DrainStep)) error {
	if f.cfg.Self.Witness || !f.hasTarget() {
		return ErrNoTarget
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan error, 1)
	go func() { done <- f.Drain(ctx, progress) }()
	tick := time.NewTicker(targetPoll)
	defer tick.Stop()
	seen := time.Now()
	for {
		select {
		case err := <-done:
			if errors.Is(context.Cause(ctx), ErrNoTarget) {
				return ErrNoTarget
			}
			return err
		case now := <-tick.C:
			if f.hasTarget() {
				seen = now
			} else if now.Sub(seen) > targetWait {
				cancel(ErrNoTarget)
			}
		}
	}
}

// hasTarget says whether this node can hand something over, and somebody is there
// to take it.
func (f *Agent) hasTarget() (ok bool) {
	if !f.Serving() {
		return false
	}
	f.cfg.State.View(func(s *fsm.State) {
		for _, m := range s.Members() {
			ok = ok || m.Up && !m.Witness && !m.Draining && m.Node != f.id
		}
	})
	return ok
}
