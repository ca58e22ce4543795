package failover

import (
	"cmp"
	"context"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/node/failover/listener"
)

// Planned moves of addresses. Callers notice nothing but one retransmission: an
// INVITE that comes while its address moves is not answered, and repeated 500 ms
// later (RFC 3261 section 17.1.1.2, Timer A), to the new owner.
const (
	// settleTime is how long calls in set-up get to ring or to be answered before
	// their address moves; a call that has not got so far is run again by the failover target.
	settleTime = 200 * time.Millisecond
	// flushTime is how long the newest dialogs and media get to commit.
	flushTime = 100 * time.Millisecond
	// settlePoll is how often both are looked at.
	settlePoll = 5 * time.Millisecond
	// handOverTime bounds the commit of the move.
	handOverTime = time.Second

	// moveEvery is how often a node looks whether it has to give something away.
	moveEvery = 500 * time.Millisecond
	// homeStable is how long a node must have been up before it gets its address
	// back: one that dies again and again would take its calls through each death.
	homeStable = 5 * time.Second
	// movePause separates two addresses that go home.
	movePause = time.Second
)

// rpcReady asks a node whether it can take an address over; with a body, whether its own
// may come home.
const rpcReady = "line.ready" // the name on the wire stays, for rolling upgrades

// handleReady answers whether this node serves and has applied everything that was
// committed when it was asked.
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

// RunMoves gives addresses away: all of them when the node drains, those of others
// when their home is back. It runs until ctx ends.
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

// Poke has move look at once.
func (f *Agent) Poke() {
	select {
	case f.moves <- struct{}{}:
	default:
	}
}

// draining says that the node is to run empty, as the state has it.
func (f *Agent) draining() (on bool) {
	f.cfg.State.View(func(s *fsm.State) {
		m, ok := s.Member(f.id)
		on = ok && m.Draining
	})
	return on
}

// empty gives leadership and all addresses to others. Without anybody who could
// take them, calls end by themselves, and new ones are refused.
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

// served are the addresses of this process, and those that cannot move but whose
// calls are here.
func (f *Agent) served() (all []fsm.Address) {
	f.cfg.State.View(func(s *fsm.State) {
		calls := map[string]bool{}
		for _, id := range s.OwnedCalls(f.id, f.cluster.Incarnation()) {
			if c, ok := s.Call(id); ok {
				calls[c.ServiceAddr] = true
			}
		}
		for _, a := range s.Addresses() {
			if a.Move == fsm.MoveReinvite && calls[a.IP] ||
				a.Move != fsm.MoveReinvite && a.Owner == f.id && a.Incarnation == f.cluster.Incarnation() {
				all = append(all, a)
			}
		}
	})
	return all
}

// target returns who takes over from a node that drains: of those that say they
// are ready, the one with the fewest calls, then the first by name.
func (f *Agent) target(ctx context.Context) (fsm.NodeID, bool) {
	type candidate struct {
		id    fsm.NodeID
		calls int
	}
	var all []candidate
	f.cfg.State.View(func(s *fsm.State) {
		for _, m := range s.Members() {
			if m.Up && !m.Witness && !m.Draining && m.Node != f.id {
				all = append(all, candidate{m.Node, len(s.OwnedCalls(m.Node, m.Incarnation))})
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

// isReady asks a node whether it can take an address over, or home (see rpcReady).
func (f *Agent) isReady(ctx context.Context, node fsm.NodeID, home []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	_, err := f.cluster.Call(ctx, string(node), rpcReady, home)
	if err != nil {
		f.log.Debug("node takes nothing over", "node", node, "err", err)
	}
	return err == nil
}

// sendHome gives addresses back to those who have them configured.
func (f *Agent) sendHome(ctx context.Context) {
	f.calls.Drain(false)
	for _, a := range f.served() {
		if a.Home == f.id || a.Home == "" || a.Move == fsm.MoveReinvite || !f.settledHome(a.Home) || !f.isReady(ctx, a.Home, []byte(a.IP)) {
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

// settledHome says that a node has been up for a while and takes calls.
func (f *Agent) settledHome(id fsm.NodeID) (ok bool) {
	now := f.cfg.State.LogTime()
	f.cfg.State.View(func(s *fsm.State) {
		m, known := s.Member(id)
		ok = known && m.Up && !m.Draining && now.Sub(m.Since) >= homeStable
	})
	return ok
}

// handOver gives an address with its calls to another node. On this side nothing
// new is taken while it moves; the relay goes on until it has moved.
func (f *Agent) handOver(ctx context.Context, a fsm.Address, to fsm.NodeID) (calls int, err error) {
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
	r, err := f.propose(ctx, &fsm.HandOver{IP: a.IP, To: to})
	if err != nil {
		return 0, err
	}
	f.counters.handedOver.Add(1)
	f.log.Info("service address handed over", "ip", a.IP, "to", to, "calls", r.Count, "took", time.Since(began))
	return int(r.Count), nil
}

// await polls until ok, for a while.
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
