package failover

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/node/failover/listener"
)

// SyncAddresses opens the service addresses that the state gives to this process and
// leaves the others. It opens nothing without a lease (RULES.md, rule 17).
func (f *Agent) SyncAddresses(ctx context.Context) {
	if f.calls == nil || !f.Announced() {
		return
	}
	mine := map[netip.Addr]fsm.Address{}
	f.cfg.State.View(func(s *fsm.State) {
		for _, a := range s.Addresses() {
			ip, err := netip.ParseAddr(a.IP)
			switch {
			case err != nil: // Apply has checked it
			case a.Owner == f.id && a.Incarnation == f.cluster.Incarnation():
				mine[ip] = a
			default:
				f.former[ip] = a.Owner
			}
		}
	})
	for _, l := range f.listeners.All() {
		a, ok := mine[l.IP]
		switch {
		case !ok:
			f.listeners.Leave(l, f.movedOn(l.IP))
		case a.Public != l.Address.Public || a.Move != l.Address.Move:
			f.listeners.Leave(l, false) // its configuration has changed with a restart of its home
		case a.Epoch != l.Address.Epoch:
			f.listeners.Leave(l, false) // it has been away in the meantime: this listener takes nothing any more
		case l.Failed():
			f.listeners.Leave(l, false)
		}
	}
	if !f.Serving() {
		return
	}
	for _, ip := range slices.SortedFunc(maps.Keys(mine), netip.Addr.Compare) {
		if f.listeners.Get(ip) == nil {
			f.takeListener(ctx, mine[ip])
		}
	}
}

// movedOn says that an address has another owner to whom it was handed over. A node that was
// declared dead lets go at once.
func (f *Agent) movedOn(ip netip.Addr) (moved bool) {
	f.cfg.State.View(func(s *fsm.State) {
		a, ok := s.Address(ip.String())
		m, _ := s.Member(f.id)
		moved = ok && a.Owner != "" && a.Owner != f.id && m.Up && m.Incarnation == f.cluster.Incarnation()
	})
	return moved
}

// handedOver says that an address comes from a running owner, which lets go of it on seeing it
// here.
func (f *Agent) handedOver(ip netip.Addr) (handed bool) {
	from := f.former[ip]
	if from == "" || from == f.id {
		return false
	}
	f.cfg.State.View(func(s *fsm.State) {
		m, ok := s.Member(from)
		handed = ok && m.Up
	})
	return handed
}

// takeListener opens a service address and adopts its calls.
func (f *Agent) takeListener(ctx context.Context, a fsm.Address) {
	began := time.Now()
	calls, handed := 0, f.handedOver(netip.MustParseAddr(a.IP))
	if err := f.listeners.Open(ctx, a, handed, func(l *listener.Listener) { calls = f.adoptListener(l) }); err != nil {
		f.log.Error("service address not opened", "ip", a.IP, "err", err)
		return // tried again at the next look
	}
	f.cfg.Opened()
	f.counters.taken.Add(1)
	f.log.Info("service address opened", "ip", a.IP, "epoch", a.Epoch, "calls", calls, "took", time.Since(began))
}

// StandIn returns the own address on which calls of one that cannot move go on.
func (f *Agent) StandIn(ip netip.Addr) (own netip.Addr, ok bool) {
	var a fsm.Address
	f.cfg.State.View(func(s *fsm.State) { a, ok = s.Address(ip.String()) })
	if !ok || a.Move != fsm.MoveReinvite || a.Owner == f.id {
		return netip.Addr{}, false
	}
	for _, l := range f.listeners.All() {
		if l.Address.Home == f.id && l.IP.Is4() == ip.Is4() {
			return l.IP, true
		}
	}
	return netip.Addr{}, false
}
