package failover

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

const (
	// announceRetry is the pause between attempts to announce the node while the
	// cluster has no leader.
	announceRetry = 500 * time.Millisecond
	// announceWait is the timeout of one attempt to announce the node.
	announceWait = 5 * time.Second
)

// Run announces the node to the cluster by committing a NodeUp, which starts an incarnation. If that incarnation is
// declared dead while the process is paused or partitioned, Run releases all addresses and calls and starts the next
// incarnation (RULES.md, rule 14). It does the same when the node's disk hangs.
func (f *Agent) Run(ctx context.Context) error {
	f.clearAddresses(ctx)
	for {
		err := f.announce(ctx)
		if err == nil {
			err = f.lived(ctx)
		}
		switch {
		case errors.Is(err, errOver):
			f.incarnation.Store(0)
			f.log.Error("alarm", "kind", "fenced", "text", "this node was declared dead while it was alive: it begins anew")
			f.counters.fenced.Add(1)
			err = f.cfg.LeaveAll(ctx)
		case errors.Is(err, errDisk):
			err = f.stepAside(ctx)
		}
		if err != nil {
			return nil // the node is stopping
		}
		incarnation, err := f.cluster.Renew()
		if err != nil {
			return err
		}
		f.log.Info("new incarnation", "incarnation", incarnation)
	}
}

// errOver means that the node's current incarnation was declared dead. If the process stalls for too long, this can
// happen even before the node learns that its NodeUp was committed.
var errOver = errors.New("this incarnation is over")

// announce commits the node's own NodeUp, retrying on failure. The node serves nothing until that entry is applied
// locally, because older entries may hold outdated information about the node (RULES.md, rule 6). It returns errOver if
// the incarnation has already ended, or ctx.Err() if ctx is done.
func (f *Agent) announce(ctx context.Context) error {
	up := f.cfg.Self
	up.Incarnation = f.cluster.Incarnation()
	for {
		index, err := f.announceOnce(ctx, &up)
		if err == nil {
			f.incarnation.Store(up.Incarnation)
			f.cluster.Announced()
			f.log.Info("announced", "incarnation", up.Incarnation, "index", index)
			f.cfg.Announced(ctx)
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		f.log.Warn("not announced yet", "err", err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(announceRetry):
		}
		if errors.Is(err, errOver) {
			return err
		}
	}
}

// announceOnce commits a NodeUp and waits until the local replica has caught up to a point after it. It also catches up
// before committing, because the other members expect the node to respond from its NodeUp onwards (RULES.md, rule 17).
func (f *Agent) announceOnce(ctx context.Context, up *members.NodeUp) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, announceWait)
	defer cancel()
	if _, err := f.cluster.ReadIndex(ctx); err != nil {
		return 0, err
	}
	r, err := f.cfg.Commit(ctx, cluster.PriorityUrgent, "", up)
	switch {
	case err != nil:
		return 0, err
	case r.Code == core.StaleCommand:
		return 0, fmt.Errorf("%w: %s", errOver, r.Detail)
	case r.Code != core.OK:
		return 0, errors.New(r.Code.String() + ": " + r.Detail)
	}
	_, err = f.cluster.ReadIndex(ctx)
	return r.Index, err
}

// lived blocks until the current incarnation must end and returns the reason: errOver, errDisk or ctx.Err().
func (f *Agent) lived(ctx context.Context) error {
	look := time.NewTicker(diskPoll)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-f.fenced:
			return errOver
		case <-look.C:
			if f.isStuck(ctx) {
				return errDisk
			}
		}
	}
}

// Fence ends the current incarnation. It may be called from any goroutine.
func (f *Agent) Fence() {
	select {
	case f.fenced <- struct{}{}:
	default:
	}
}

// Announced reports whether the NodeUp of the node's current incarnation has been applied locally.
func (f *Agent) Announced() bool {
	incarnation := f.incarnation.Load()
	return incarnation != 0 && incarnation == f.cluster.Incarnation()
}

// announcedPoll is how often AwaitAnnounced checks whether the node is announced.
const announcedPoll = 20 * time.Millisecond

// AwaitAnnounced waits until the node is announced. It waits no longer than a command waits for a leader, because a
// node whose disk hangs may have no incarnation for hours. On timeout it returns an error that wraps
// [cluster.ErrUnsent].
func (f *Agent) AwaitAnnounced(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.DefaultCommitWait)
	defer cancel()
	for !f.Announced() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errStarting, cluster.ErrUnsent)
		case <-time.After(announcedPoll):
		}
	}
	return nil
}

// Serving reports whether the node may accept new calls and signal for its existing calls: its current incarnation is
// announced and it holds a lease.
func (f *Agent) Serving() bool { return f.Announced() && f.cluster.Lease() }

// CheckIncarnation starts a new incarnation if the replicated state shows that the current one has ended.
func (f *Agent) CheckIncarnation() {
	if !f.Announced() {
		return
	}
	var dead bool
	f.cfg.State.View(func(s *fsm.State) {
		m, ok := s.Members.Member(f.id)
		dead = ok && (!m.Up || m.Incarnation != f.cluster.Incarnation())
	})
	if dead {
		f.Fence()
	}
}

// Reasons why a node does not accept calls.
var (
	errStarting = errors.New("the node is starting: its announcement is not committed yet")
	errNoLease  = errors.New("the node has no lease: it does not reach a majority of the members")
	errDraining = errors.New("the node is draining")
)

// Ready returns nil if the node accepts calls, or else an error that explains why it does not.
func (f *Agent) Ready() error {
	switch {
	case f.aside.Load():
		return errDisk
	case !f.Announced():
		return errStarting
	case !f.cluster.Lease():
		return errNoLease
	case f.draining():
		return errDraining
	}
	return nil
}

// clearAddresses removes the service addresses that an earlier process left configured on this host.
func (f *Agent) clearAddresses(ctx context.Context) {
	for _, a := range f.cfg.Self.Addresses {
		m, err := f.listeners.Movers(a.Move)
		if err == nil {
			err = m.Remove(ctx, netip.MustParseAddr(a.IP))
		}
		if err != nil {
			f.log.Warn("service address of an earlier process not removed", "ip", a.IP, "err", err)
		}
	}
}
