package failover

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/failover/listener"
	"tandem/node/host/topology"
)

// SyncAddresses opens the service addresses that the replicated state assigns to this process and releases all others.
// It opens no address while the node has no lease (RULES.md, rule 17).
func (f *Agent) SyncAddresses(ctx context.Context) {
	if f.calls == nil || !f.Announced() {
		return
	}
	mine := map[netip.Addr]listener.Opening{}
	f.cfg.State.View(func(s *fsm.State) {
		for _, a := range s.Members.Addresses() {
			ip, err := netip.ParseAddr(a.IP)
			switch {
			case err != nil: // cannot happen: Apply has validated the IP
			case f.withholds(s, a.IP):
			case a.Owner == f.id && a.Incarnation == f.cluster.Incarnation():
				mine[ip] = listener.Opening{Address: a, Group: topology.GroupOf(s.Members, ip)}
			default:
				f.former[ip] = a.Owner
			}
		}
	})
	for _, l := range f.listeners.All() {
		o, ok := mine[l.IP]
		switch {
		case !ok:
			f.listeners.Leave(l, f.movedOn(l.IP))
		case o.Address.Move != l.Address.Move || !o.Group.Equal(l.Group):
			f.listeners.Leave(l, false) // the node that configures the address restarted with other settings
		case o.Address.Epoch != l.Address.Epoch:
			f.listeners.Leave(l, false) // the address moved away and back; this listener is stale
		case l.Failed():
			f.listeners.Leave(l, false)
		}
	}
	if !f.Serving() || f.cfg.Replaced() {
		return
	}
	var grouped []listener.Opening // they are opened together, because their calls need all of the addresses
	for _, ip := range slices.SortedFunc(maps.Keys(mine), netip.Addr.Compare) {
		if f.listeners.Get(ip) != nil {
			continue
		}
		o := mine[ip]
		o.Handed = f.handedOver(ip)
		if len(o.Group) > 1 {
			grouped = append(grouped, o)
		} else {
			f.takeListeners(ctx, o)
		}
	}
	f.takeListeners(ctx, grouped...)
}

// Withholds reports whether the node leaves a service address to another cluster (RULES.md, rule 19).
func (f *Agent) Withholds(ip string) (yes bool) {
	f.cfg.State.View(func(s *fsm.State) { yes = f.withholds(s, ip) })
	return yes
}

// withholds is true for all addresses of a copy. A replaced cluster keeps an address of its successor only while it has
// that address open for established calls.
func (f *Agent) withholds(s *fsm.State, ip string) bool {
	return !s.Performs(core.DutyAddresses) ||
		slices.Contains(s.Standing().Yielded, ip) && (f.listeners.Find(ip) == nil || !s.Calls.UsedAddresses()[ip])
}

// movedOn reports whether this node has handed a service address over to another node while both were running. It
// returns false if this node was declared dead, because it must then release its addresses immediately.
func (f *Agent) movedOn(ip netip.Addr) (moved bool) {
	f.cfg.State.View(func(s *fsm.State) {
		a, ok := s.Members.Address(ip.String())
		m, _ := s.Members.Member(f.id)
		moved = ok && a.Owner != "" && a.Owner != f.id && m.Up && m.Incarnation == f.cluster.Incarnation()
	})
	return moved
}

// handedOver reports whether the node that previously owned a service address is still running. If so, that node
// releases the address itself, after this node has announced the address on the network.
func (f *Agent) handedOver(ip netip.Addr) (handed bool) {
	from := f.former[ip]
	if from == "" || from == f.id {
		return false
	}
	f.cfg.State.View(func(s *fsm.State) {
		m, ok := s.Members.Member(from)
		handed = ok && m.Up
	})
	return handed
}

// takeListeners opens service addresses and adopts their calls.
func (f *Agent) takeListeners(ctx context.Context, all ...listener.Opening) {
	began, opened := time.Now(), false
	err := f.listeners.Open(ctx, all, func(l *listener.Listener) {
		calls := f.adoptListener(ctx, l)
		opened = true
		f.counters.taken.Add(1)
		f.log.Info("service address opened", "ip", l.IP, "epoch", l.Address.Epoch, "calls", calls, "took", time.Since(began))
	})
	if err != nil {
		f.log.Error("opening a service address failed", "err", err) // the next SyncAddresses retries
	}
	if opened {
		f.cfg.Opened()
	}
}

// StandIn returns the address of this node that replaces ip, a failed node's address, during node failover. A
// replacement is needed if ip cannot move between hosts. Its calls are then moved to the replacement by re-INVITE.
//
// StandIn returns false if ip can move, if this node owns ip, or if this node has no address of the same IP family.
func (f *Agent) StandIn(ip netip.Addr) (own netip.Addr, ok bool) {
	var a members.Address
	f.cfg.State.View(func(s *fsm.State) { a, ok = s.Members.Address(ip.String()) })
	if !ok || a.Move != members.MoveReinvite || a.Owner == f.id {
		return netip.Addr{}, false
	}
	var candidates topology.Group
	for _, l := range f.listeners.All() {
		if l.Address.Home == f.id && l.IP.Is4() == ip.Is4() {
			candidates = append(candidates, l.Group[0])
		}
	}
	if len(candidates) == 0 {
		return netip.Addr{}, false
	}
	return candidates.Counterpart(topology.Of(a)).IP, true
}
