package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/members"
	"tandem/node/failover/listener"
)

// drainPoll is how often the progress of a drain is checked.
const drainPoll = 50 * time.Millisecond

// DrainStep describes the progress of a drain.
type DrainStep struct {
	At        time.Duration // time since the drain was requested
	Calls     int           // calls that the node still owns
	Addresses int           // movable service addresses that the node still owns
	Leads     bool          // the node is still the cluster leader
	Relayed   int           // moved calls whose packets do not reach the new owner directly yet
	Done      bool          // the drain is complete
}

// String returns a one-line progress message for the operator.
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

// Drain moves the node's leadership, service addresses and calls to other nodes. It returns when nothing is left. If
// ctx is done first, Drain returns an error that wraps ctx.Err(), and the node continues to drain. If progress is not
// nil, it is called on every change.
func (f *Agent) Drain(ctx context.Context, progress func(DrainStep)) error {
	began := time.Now()
	if err := f.SetDrain(ctx, true); err != nil {
		return err
	}
	f.Wake()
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

// Undrain lets the node accept calls again. The service addresses that it handed over during the drain move back to it
// automatically.
func (f *Agent) Undrain(ctx context.Context) error {
	return f.SetDrain(ctx, false)
}

// SetDrain starts or ends a drain of this node, without waiting for its addresses to move.
func (f *Agent) SetDrain(ctx context.Context, on bool) error {
	_, err := f.propose(ctx, &members.SetDrain{Node: f.id, On: on, By: "the node itself"})
	return err
}

// drainStep reports how far this node has been drained: how many calls and service addresses it still has, and whether
// it is still the leader. Addresses that cannot move to another node are not counted.
func (f *Agent) drainStep(ctx context.Context) (s DrainStep) {
	f.cfg.State.View(func(st *fsm.State) {
		s.Calls = st.Calls.CountOwnedCalls(f.id, f.cluster.Incarnation())
		for _, a := range st.Members.OwnedAddresses(f.id, f.cluster.Incarnation()) {
			if a.Move != members.MoveReinvite {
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

// relayed returns the number of calls that have moved to other nodes but whose media this process still relays. The
// boolean result is true when no such call remains and the process has released every movable address. An address is
// released only after its new owner has opened it.
func (f *Agent) relayed(ctx context.Context) (calls int, left bool) {
	if f.calls == nil {
		return 0, true
	}
	calls, err := f.calls.Needed(ctx)
	_, leaving := f.listeners.Count()
	open := slices.ContainsFunc(f.listeners.All(), func(l *listener.Listener) bool { return l.Address.Move != members.MoveReinvite })
	return calls, err == nil && calls == 0 && leaving == 0 && !open
}

// ErrNoTarget is returned when no other node can take over this node's addresses and calls.
var ErrNoTarget = errors.New("no other node can take over")

// targetPoll is how often a stopping node checks whether another node can take over its calls. If none can, the node
// keeps trying for targetWait before it gives up. It does not give up at once, because a healthy node's lease can be
// briefly in doubt during a change of leader.
const (
	targetPoll = 100 * time.Millisecond
	targetWait = time.Second
)

// Leave moves this node's service addresses and calls to other nodes before the node stops. It returns [ErrNoTarget] as
// soon as it is clear that no other node can take over. The addresses and calls then stay assigned to this node until
// it restarts or another node takes them over.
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

// hasTarget reports whether this node can hand over its addresses and calls. This node must be in service, and another
// node must be available to take them.
func (f *Agent) hasTarget() (ok bool) {
	if !f.Serving() {
		return false
	}
	f.cfg.State.View(func(s *fsm.State) {
		for _, m := range s.Members.List() {
			ok = ok || m.Up && !m.Witness && !m.Draining && m.Node != f.id
		}
	})
	return ok
}
