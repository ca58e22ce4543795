package failover

import (
	"cmp"
	"context"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/failover/listener"
)

// Timing of planned address moves. A move delays a new call by at most one retransmission: an INVITE that arrives while
// its address is moving gets no response, and its retransmission 500 ms later (RFC 3261 section 17.1.1.2, Timer A)
// reaches the new owner.
const (
	// settleTime is how long calls in setup are given to start ringing or be answered before their address moves. The
	// new owner restarts any call that is neither ringing nor answered by then.
	settleTime = 200 * time.Millisecond
	// flushTime is how long a move waits for the latest dialog and media state to commit.
	flushTime = 100 * time.Millisecond
	// settlePoll is the polling interval during settleTime and flushTime.
	settlePoll = 5 * time.Millisecond
	// handOverTime is the timeout for committing a move, and for asking a node whether it can take over.
	handOverTime = time.Second

	// moveEvery is how often a node checks whether it must hand over an address.
	moveEvery = 500 * time.Millisecond
	// homeStable is how long a node must have been up before it gets its own address back. Otherwise the calls on that
	// address would go through a takeover each time that a node in a crash loop fails.
	homeStable = 5 * time.Second
	// movePause is the delay after one address is returned to the node that configured it, before the next address is
	// returned.
	movePause = time.Second
)

// rpcReady is the RPC that asks a node whether it can take over an address. A non-empty body asks whether the node can
// take back its own address.
const rpcReady = "line.ready" // do not rename: rolling upgrades depend on it

// handleReady registers the handler of rpcReady. The RPC succeeds if this node accepts calls and has applied every
// entry that was committed when the request arrived.
func (f *Agent) handleReady() {
	f.cluster.Handle(rpcReady, func(ctx context.Context, _ string, home []byte) ([]byte, error) {
		if err := f.Ready(); err != nil {
			return nil, err
		}
		if len(home) > 0 && !f.relapses.over(time.Now()) {
			return nil, errRelapse
		}
		_, err := f.cluster.ReadIndex(ctx)
		return nil, err
	})
}

// RunMoves hands addresses over to other nodes until ctx is done. While this node drains, it hands over all addresses.
// Otherwise it returns each address that it took over to the node that configured it, once that node is up again.
func (f *Agent) RunMoves(ctx context.Context) error {
	t := time.NewTicker(moveEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		case <-f.moves:
		}
		if f.calls == nil || !f.Serving() {
			continue
		}
		if f.draining() {
			f.empty(ctx)
		} else {
			f.sendHome(ctx)
		}
	}
}

// Poke makes RunMoves check for addresses to move immediately.
func (f *Agent) Poke() {
	select {
	case f.moves <- struct{}{}:
	default:
	}
}

// draining reports whether the replicated state marks this node as draining.
func (f *Agent) draining() (on bool) {
	f.cfg.State.View(func(s *fsm.State) {
		m, ok := s.Members.Member(f.id)
		on = ok && m.Draining
	})
	return on
}

// empty hands the leadership and all addresses over to other nodes. If no node can take them, existing calls continue
// until they end and new calls are rejected.
func (f *Agent) empty(ctx context.Context) {
	if f.leads() {
		if err := f.cluster.Transfer(ctx); err != nil {
			f.log.Warn("leadership not handed over", "err", err)
		}
	}
	for _, a := range f.served() {
		to, ok := f.target(ctx)
		f.calls.Drain(!ok)
		if !ok || ctx.Err() != nil {
			return
		}
		if _, err := f.handOver(ctx, a, to); err != nil {
			f.log.Warn("service address not handed over", "ip", a.IP, "to", to, "err", err)
			return
		}
	}
}

func (f *Agent) leads() bool { return f.cluster.Status().Leader == string(f.id) }

// served returns the movable addresses that this process owns, and the addresses that cannot move but have calls on
// this node.
func (f *Agent) served() (all []members.Address) {
	f.cfg.State.View(func(s *fsm.State) {
		calls := map[string]bool{}
		for _, id := range s.Calls.OwnedCalls(f.id, f.cluster.Incarnation()) {
			if c, ok := s.Calls.Call(id); ok {
				calls[c.ServiceAddr] = true
			}
		}
		for _, a := range s.Members.Addresses() {
			if a.Move == members.MoveReinvite && calls[a.IP] ||
				a.Move != members.MoveReinvite && a.Owner == f.id && a.Incarnation == f.cluster.Incarnation() {
				all = append(all, a)
			}
		}
	})
	return all
}

// target selects the failover target for a drain: the ready node with the fewest calls, with ties broken by name.
func (f *Agent) target(ctx context.Context) (core.NodeID, bool) {
	type candidate struct {
		id    core.NodeID
		calls int
	}
	var all []candidate
	f.cfg.State.View(func(s *fsm.State) {
		for _, m := range s.Members.List() {
			if m.Up && !m.Witness && !m.Draining && m.Node != f.id {
				all = append(all, candidate{m.Node, len(s.Calls.OwnedCalls(m.Node, m.Incarnation))})
			}
		}
	})
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.calls, b.calls), cmp.Compare(a.id, b.id))
	})
	for _, c := range all {
		if f.isReady(ctx, c.id, nil) {
			return c.id, true
		}
	}
	return "", false
}

// isReady asks a node whether it can take over an address or, if home is not empty, take back its own address. See
// rpcReady.
func (f *Agent) isReady(ctx context.Context, node core.NodeID, home []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	_, err := f.cluster.Call(ctx, string(node), rpcReady, home)
	if err != nil {
		f.log.Debug("node takes nothing over", "node", node, "err", err)
	}
	return err == nil
}

// sendHome returns addresses to their home nodes, which are the nodes that have them in their configuration.
func (f *Agent) sendHome(ctx context.Context) {
	f.calls.Drain(false)
	for _, a := range f.served() {
		if a.Home == f.id || a.Home == "" || a.Move == members.MoveReinvite || !f.settledHome(a.Home) || !f.isReady(ctx, a.Home, []byte(a.IP)) {
			continue
		}
		if _, err := f.handOver(ctx, a, a.Home); err != nil {
			f.log.Warn("service address not given back", "ip", a.IP, "to", a.Home, "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(movePause):
		}
	}
}

// settledHome reports whether a node has been up for at least homeStable and is not draining.
func (f *Agent) settledHome(id core.NodeID) (ok bool) {
	now := f.cfg.State.LogTime()
	f.cfg.State.View(func(s *fsm.State) {
		m, known := s.Members.Member(id)
		ok = known && m.Up && !m.Draining && now.Sub(m.Since) >= homeStable
	})
	return ok
}

// handOver moves an address and its calls to another node and returns the number of calls moved. This node accepts
// nothing new on the address during the move, but keeps relaying media until the move is complete.
func (f *Agent) handOver(ctx context.Context, a members.Address, to core.NodeID) (calls int, err error) {
	f.moving.Lock()
	defer f.moving.Unlock()
	began := time.Now()
	l := f.listeners.Find(a.IP)
	if l != nil {
		l.SetIntake(listener.TakesCalls)
		f.await(ctx, settleTime, func() (bool, error) { return f.calls.Settled(ctx, l.Calls) })
		l.SetIntake(listener.TakesNothing)
		f.calls.Flush(l.Calls)
		f.await(ctx, flushTime, func() (bool, error) { return f.calls.Flushed(ctx, l.Calls) })
		defer func() {
			if err != nil {
				l.SetIntake(listener.TakesAll)
			}
		}()
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	r, err := f.propose(ctx, &members.HandOver{IP: a.IP, To: to})
	if err != nil {
		return 0, err
	}
	f.counters.handedOver.Add(1)
	f.log.Info("service address handed over", "ip", a.IP, "to", to, "calls", r.Count, "took", time.Since(began))
	return int(r.Count), nil
}

// await polls ok until it returns true or an error, for at most d.
func (f *Agent) await(ctx context.Context, d time.Duration, ok func() (bool, error)) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		if done, err := ok(); done || err != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(settlePoll):
		}
	}
}
