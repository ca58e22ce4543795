package failover

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/cluster/pace"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

const (
	// announceRetry is how long a starting node waits before it tries again to commit its NodeUp command, if the
	// cluster has no leader.
	announceRetry = 500 * time.Millisecond
	// announceWait is the timeout of one attempt to announce the node.
	announceWait = 5 * time.Second
)

// Run announces the node to the cluster by committing a NodeUp, which starts an incarnation: one numbered run of the
// node. If that incarnation is declared dead while the process is paused or partitioned, Run releases all addresses and
// calls and starts the next incarnation (RULES.md, rule 14). It does the same when the node's disk hangs.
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
			f.log.Error("alarm", "kind", "fenced", "text", "this node was declared dead while it was running, and is rejoining the cluster")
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

// errOver means that the cluster has declared the node's current run (its incarnation) dead. If the process stalls for
// too long, this can happen while the node is still waiting for the result of its NodeUp command.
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
			f.log.Info("node announced to the cluster", "incarnation", up.Incarnation, "index", index)
			f.cfg.Announced()
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		f.log.Warn("announcing this node to the cluster failed, retrying", "err", err)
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

// announceOnce tells the cluster that this node is up, by committing a NodeUp command. It waits for the local replica
// to catch up with the log both before and after the commit. The first wait is needed because other members expect the
// node to respond as soon as the command is committed (RULES.md, rule 17).
func (f *Agent) announceOnce(ctx context.Context, up *members.NodeUp) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, announceWait)
	defer cancel()
	if _, err := f.cluster.ReadIndex(ctx); err != nil {
		return 0, err
	}
	up.Voters = nil
	for _, id := range f.cluster.Voters() {
		up.Voters = append(up.Voters, core.NodeID(id))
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
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-f.fenced:
			return errOver
		case <-pace.After(diskPoll):
			if f.isStuck(ctx) {
				return errDisk
			}
		}
	}
}

// Fence ends the node's current incarnation, so that [Agent.Run] releases all addresses and calls and announces the
// node again. It may be called from any goroutine.
func (f *Agent) Fence() {
	select {
	case f.fenced <- struct{}{}:
	default:
	}
}

// Announced reports whether this node has applied its own NodeUp command, which announces its current run (incarnation)
// to the cluster.
func (f *Agent) Announced() bool {
	incarnation := f.incarnation.Load()
	return incarnation != 0 && incarnation == f.cluster.Incarnation()
}

// announcedPoll is how often AwaitAnnounced checks whether the node is announced.
const announcedPoll = 20 * time.Millisecond

// AwaitAnnounced waits until the cluster has recorded that this node has started. A hung disk can delay that for hours,
// so the wait is limited to [cluster.DefaultCommitWait]. On timeout it returns an error that wraps [cluster.ErrUnsent].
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

// Serving reports whether the node may accept new calls and send SIP messages for its existing calls: its current
// incarnation is announced and it holds a lease.
func (f *Agent) Serving() bool { return f.Announced() && f.cluster.Lease() }

// CheckIncarnation checks whether the cluster has declared this node's process dead. If so, the node rejoins under a
// new incarnation number, as if it had restarted.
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

// Errors that explain why a node does not accept calls.
var (
	errStarting = errors.New("the node is starting and has not joined the cluster yet")
	errNoLease  = errors.New("the node has no lease: it cannot reach a majority of the voters")
	errStalled  = errors.New("the cluster commits nothing: a majority of the voters cannot store new entries")
)

// ErrDraining means that a healthy node accepts no calls because it is being drained or has been drained.
var ErrDraining = errors.New("the node is draining")

// Ready returns nil if the node accepts calls, or else an error that explains why it does not.
func (f *Agent) Ready() error {
	switch {
	case f.aside.Load():
		return errDisk
	case !f.Announced():
		return errStarting
	case !f.cluster.Lease():
		return errNoLease
	case f.cluster.CommitStalled() > 0:
		return errStalled
	case f.draining():
		return ErrDraining
	}
	return f.cluster.Paused()
}

// clearAddresses removes the service addresses that an earlier process left configured on this host.
func (f *Agent) clearAddresses(ctx context.Context) {
	for _, a := range f.cfg.Self.Addresses {
		m, err := f.listeners.Movers(a.Move)
		if err == nil {
			err = m.Remove(ctx, netip.MustParseAddr(a.IP))
		}
		if err != nil {
			f.log.Warn("removing a service address left by an earlier process failed", "ip", a.IP, "err", err)
		}
	}
}
