package failover

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/failover/listener"
)

const (
	// compareEvery is how often the calls that this node owns are compared with the calls that it serves. compareWait
	// is how long a comparison waits for a leader.
	compareEvery = 5 * time.Second
	compareWait  = 2 * time.Second
)

// RunAdoption periodically adopts calls that the replicated state assigns to this node but that the node does not
// serve. Such a call results from a StartCall that commits after its INVITE was rejected, and nothing else would
// release its reservation. RunAdoption runs until ctx is done.
func (f *Agent) RunAdoption(ctx context.Context) error {
	t := time.NewTicker(compareEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		if err := f.adoptLost(ctx); err != nil && ctx.Err() == nil {
			f.log.Debug("calls not compared", "err", err)
		}
	}
}

// adoptLost adopts the calls that this node owns but does not serve. It first waits for the replica to catch up,
// because a lagging replica may still list calls that have ended.
func (f *Agent) adoptLost(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, compareWait)
	defer cancel()
	if !f.Serving() {
		return nil
	}
	if _, err := f.cluster.ReadIndex(ctx); err != nil {
		return err
	}
	ids, err := f.calls.Served(ctx)
	if err != nil {
		return err
	}
	served := make(map[core.CallID]bool, len(ids))
	for _, id := range ids {
		served[id] = true
	}
	var lost []core.CallID
	f.cfg.State.View(func(s *fsm.State) {
		lost = slices.DeleteFunc(s.Calls.OwnedCalls(f.id, f.cluster.Incarnation()), func(id core.CallID) bool { return served[id] })
	})
	f.adopt(lost)
	return nil
}

// adopt resumes the given calls on this node from their replicated records.
func (f *Agent) adopt(ids []core.CallID) {
	at := f.cfg.State.LogTime()
	for _, id := range ids {
		if record, ok := f.cfg.State.Call(id); ok {
			f.calls.Adopt(record, at)
		}
	}
}

// AdoptAll adopts every call that the replicated state assigns to this node. For a call that the node already serves,
// adoption only refreshes the epoch.
func (f *Agent) AdoptAll() {
	if f.calls == nil || !f.Serving() {
		return
	}
	var mine []core.CallID
	f.cfg.State.View(func(s *fsm.State) { mine = s.Calls.OwnedCalls(f.id, f.cluster.Incarnation()) })
	f.adopt(mine)
	if len(mine) > 0 {
		f.log.Info("calls adopted", "calls", len(mine))
	}
}

// CheckServed recovers from lost events. It notifies call control of served calls that have since ended, moved to
// another node, or may have received new funds.
func (f *Agent) CheckServed(ctx context.Context) {
	if f.calls == nil || !f.Serving() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, compareWait)
	defer cancel()
	ids, err := f.calls.Served(ctx)
	if err != nil {
		return // the node is stopping
	}
	for _, id := range ids {
		record, ok := f.cfg.State.Call(id)
		switch {
		case !ok && f.cfg.State.Ended(id):
			f.calls.Ended(id, core.EndNormal)
		case !ok: // its StartCall has not been applied yet
		case record.Owner != f.id:
			f.calls.Moved(id)
		case record.LastGrant:
			f.calls.Funded(record.Account)
		}
	}
}

// adoptListener adopts the calls of a service address. It also hangs up the orphans, which are ended calls whose legs
// may not have received a BYE from the former owner. It returns the number of adopted calls.
func (f *Agent) adoptListener(l *listener.Listener) int {
	var mine []calls.Call
	f.cfg.State.View(func(s *fsm.State) {
		for _, id := range s.Calls.OwnedCalls(f.id, f.cluster.Incarnation()) {
			if c, ok := s.Calls.Call(id); ok && f.onListener(l, c.ServiceAddr) {
				mine = append(mine, c)
			}
		}
	})
	at := f.cfg.State.LogTime()
	for i := range mine {
		f.calls.Adopt(mine[i], at)
	}
	f.NotifyOrphans()
	return len(mine)
}

// onListener reports whether l serves the calls of the service address ip, either because ip is the listener's address
// or because ip cannot move and l is on one of this node's own addresses.
func (f *Agent) onListener(l *listener.Listener, ip string) bool {
	return ip == l.Address.IP || f.listeners.Find(ip) == nil && l.Address.Home == f.id
}

// serves reports whether the calls of a service address continue on this node, either on that address or, if it cannot
// move, on one of the node's own addresses.
func (f *Agent) serves(ip string) bool {
	if f.listeners.Find(ip) != nil {
		return true
	}
	at, err := netip.ParseAddr(ip)
	if err != nil {
		return false
	}
	_, ok := f.StandIn(at)
	return ok
}

// tellsWithin is the time that a running owner needs to signal the end of a call to both legs, with four transmissions
// over UDP. Calls that ended longer ago need no BYE from the new owner after a hand-over.
const tellsWithin = 4 * time.Second

// NotifyOrphans hangs up the legs of calls whose end a former owner committed but may not have signalled. Each call is
// handled only once.
func (f *Agent) NotifyOrphans() {
	var left []calls.Orphan
	f.cfg.State.View(func(s *fsm.State) { left = s.Calls.Orphans(f.id, f.cluster.Incarnation()) })
	if len(left) == 0 {
		clear(f.notified)
		return
	}
	at := f.cfg.State.LogTime()
	for _, o := range left {
		if _, done := f.notified[o.ID]; done || !f.serves(o.ServiceAddr) {
			continue
		}
		f.notified[o.ID] = struct{}{}
		if l := f.listeners.Find(o.ServiceAddr); l == nil || !l.Handed || at.Sub(o.Ended) < tellsWithin {
			f.calls.Orphan(o, at)
		}
	}
}
