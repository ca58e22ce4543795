package failover

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/node/failover/listener"
)

const (
	// compareEvery is how often the calls that this node owns are compared with
	// those that it serves, and compareWait how long a comparison waits for a leader.
	compareEvery = 5 * time.Second
	compareWait  = 2 * time.Second
)

// RunAdoption looks for calls that the state gives to this node and that it does not serve: a
// StartCall that committed after its INVITE had been refused has reserved money that nobody
// else would release.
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

// adoptLost adopts the calls that are owned and not served. It looks at nothing
// older than now: what a lagging replica still lists may be over.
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
	served := make(map[fsm.CallID]bool, len(ids))
	for _, id := range ids {
		served[id] = true
	}
	var lost []fsm.CallID
	f.cfg.State.View(func(s *fsm.State) {
		lost = slices.DeleteFunc(s.OwnedCalls(f.id, f.cluster.Incarnation()), func(id fsm.CallID) bool { return served[id] })
	})
	f.adopt(lost)
	return nil
}

// adopt resumes calls of the state on this node.
func (f *Agent) adopt(ids []fsm.CallID) {
	at := f.cfg.State.LogTime()
	for _, id := range ids {
		if record, ok := f.cfg.State.Call(id); ok {
			f.calls.Adopt(record, at)
		}
	}
}

// AdoptAll adopts every call that the state gives to this node. Adoption of a
// call that is served already only refreshes its epoch.
func (f *Agent) AdoptAll() {
	if f.calls == nil || !f.Serving() {
		return
	}
	var mine []fsm.CallID
	f.cfg.State.View(func(s *fsm.State) { mine = s.OwnedCalls(f.id, f.cluster.Incarnation()) })
	f.adopt(mine)
	if len(mine) > 0 {
		f.log.Info("calls adopted", "calls", len(mine))
	}
}

// CheckServed makes good for events that were lost: calls that are served here, and
// that are over, moved, or funded in the meantime.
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
			f.calls.Ended(id, fsm.EndNormal)
		case !ok: // its StartCall is under way
		case record.Owner != f.id:
			f.calls.Moved(id)
		case record.LastGrant:
			f.calls.Funded(record.Account)
		}
	}
}

// adoptListener adopts the calls of a service address and ends those that a dead owner did not
// get to end. It returns how many calls there are.
func (f *Agent) adoptListener(l *listener.Listener) int {
	var mine []fsm.Call
	f.cfg.State.View(func(s *fsm.State) {
		for _, id := range s.OwnedCalls(f.id, f.cluster.Incarnation()) {
			if c, ok := s.Call(id); ok && f.onListener(l, c.ServiceAddr) {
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

// onListener says whether a call's address is served by a listener: it is the listener's own,
// or one that cannot move.
func (f *Agent) onListener(l *listener.Listener, ip string) bool {
	return ip == l.Address.IP || f.listeners.Find(ip) == nil && l.Address.Home == f.id
}

// serves says that calls of a service address go on here: on it, or, where it cannot
// move, on one of our own.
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

// tellsWithin is how long a running owner had to tell both legs of an end, in four attempts
// over UDP, before it gave its address away.
const tellsWithin = 4 * time.Second

// NotifyOrphans ends the legs of calls whose end a former owner committed but may not have
// signalled. Each is notified once.
func (f *Agent) NotifyOrphans() {
	var left []fsm.Orphan
	f.cfg.State.View(func(s *fsm.State) { left = s.Orphans(f.id, f.cluster.Incarnation()) })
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
