package node

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

const (
	// listenerGrace is how long the sockets of an address that was handed over stay open
	// at least: its new owner may not have opened his own yet.
	listenerGrace = time.Second
	// listenerPoll is how often it is looked whether they are still needed.
	listenerPoll = 100 * time.Millisecond
)

// listeners are the service addresses that this node serves, or is about to leave.
// Only the reconciliation opens and leaves them; everybody may look.
type listeners struct {
	mu      sync.Mutex // guards what follows
	open    map[netip.Addr]*listener
	leaving map[*listener]struct{}
}

func newListeners() *listeners {
	return &listeners{open: map[netip.Addr]*listener{}, leaving: map[*listener]struct{}{}}
}

// all returns the listeners that are open, by address.
func (ls *listeners) all() []*listener {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return slices.SortedFunc(maps.Values(ls.open), func(a, b *listener) int { return a.ip.Compare(b.ip) })
}

func (ls *listeners) get(ip netip.Addr) *listener {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.open[ip]
}

func (ls *listeners) add(l *listener) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.open[l.ip] = l
}

// leave takes a listener out of those that are open; it is forgotten when it is done.
func (ls *listeners) leave(l *listener) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.open[l.ip] == l {
		delete(ls.open, l.ip)
	}
	ls.leaving[l] = struct{}{}
}

func (ls *listeners) forget(l *listener) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	delete(ls.leaving, l)
}

// former returns the listeners of an address that are being left.
func (ls *listeners) former(ip netip.Addr) (all []*listener) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for l := range ls.leaving {
		if l.ip == ip {
			all = append(all, l)
		}
	}
	return all
}

// count returns how many listeners there are, and how many are being left.
func (ls *listeners) count() (open, leaving int) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return len(ls.open), len(ls.leaving)
}

// sip and media are what the metrics read.
func (ls *listeners) sip() (all []*sip.Stats) {
	for _, l := range ls.all() {
		all = append(all, l.endpoint.Stats())
	}
	return all
}

func (ls *listeners) media() (all []media.Totals) {
	for _, l := range ls.all() {
		all = append(all, l.relay.Totals())
	}
	return all
}

// serveListeners opens the service addresses that the state gives to this process and
// leaves the others. It opens nothing without a lease (RULES.md, rule 17).
func (n *Node) serveListeners(ctx context.Context) {
	if n.calls == nil || !n.announced() {
		return
	}
	mine := map[netip.Addr]fsm.Address{}
	n.replica.View(func(s *fsm.State) {
		for _, a := range s.Addresses() {
			ip, err := netip.ParseAddr(a.IP)
			switch {
			case err != nil: // Apply has checked it
			case a.Owner == n.id && a.Incarnation == n.cluster.Incarnation():
				mine[ip] = a
			default:
				n.former[ip] = a.Owner
			}
		}
	})
	for _, l := range n.listeners.all() {
		a, ok := mine[l.ip]
		switch {
		case !ok:
			n.leaveListener(l, n.movedOn(l.ip))
		case a.Public != l.address.Public || a.Move != l.address.Move:
			n.leaveListener(l, false) // its configuration has changed with a restart of its home
		case a.Epoch != l.address.Epoch:
			n.leaveListener(l, false) // it has been away in the meantime: this listener takes nothing any more
		case l.failed():
			n.leaveListener(l, false)
		}
	}
	if !n.Serving() {
		return
	}
	for _, ip := range slices.SortedFunc(maps.Keys(mine), netip.Addr.Compare) {
		if n.listeners.get(ip) == nil {
			n.takeListener(ctx, mine[ip])
		}
	}
}

// movedOn says that an address has another owner to whom it was handed over. Who
// was declared dead lets go at once.
func (n *Node) movedOn(ip netip.Addr) (moved bool) {
	n.replica.View(func(s *fsm.State) {
		a, ok := s.Address(ip.String())
		m, _ := s.Member(n.id)
		moved = ok && a.Owner != "" && a.Owner != n.id && m.Up && m.Incarnation == n.cluster.Incarnation()
	})
	return moved
}

// takeListener opens a service address and brings its calls to life.
func (n *Node) takeListener(ctx context.Context, a fsm.Address) {
	began := time.Now()
	l, err := n.openListener(a)
	if err != nil {
		n.log.Error("service address not opened", "ip", a.IP, "err", err)
		return // tried again at the next look
	}
	n.listeners.add(l)
	l.start(ctx)
	calls := n.adoptListener(l)
	close(l.adopted)
	n.refreshTrunks()
	n.counters.taken.Add(1)
	n.log.Info("service address opened", "ip", a.IP, "epoch", a.Epoch, "calls", calls, "took", time.Since(began))
}

// leaveListener ends the service of an address. One that was handed over goes on
// relaying for a grace, and stays on this host until the new owner has it.
func (n *Node) leaveListener(l *listener, handed bool) {
	n.listeners.leave(l)
	n.calls.Remove(l.served)
	l.leave(handed, func() { n.listeners.forget(l) })
	n.log.Info("service address left", "ip", l.ip, "handed over", handed)
}

// leaveAll ends the service of all addresses and waits until it has ended.
func (n *Node) leaveAll() {
	for _, l := range n.listeners.all() {
		n.leaveListener(l, false)
	}
	n.listeners.mu.Lock()
	left := slices.Collect(maps.Keys(n.listeners.leaving))
	n.listeners.mu.Unlock()
	for _, l := range left {
		l.end()
	}
}
