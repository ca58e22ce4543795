package node

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/node/admission"
)

// lookEvery is how often the service addresses are compared without any event: one
// that could not be opened is tried again.
const lookEvery = time.Second

// reconcile acts on the difference between what the state says this node owns
// and what it serves. Events say where to look; when any were lost, after a
// restore and when the lease has come back, everything is compared.
func (n *Node) reconcile(ctx context.Context) error {
	defer n.listeners.LeaveAll()
	n.refreshAdmission()
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case left := <-n.resting:
			n.listeners.LeaveAll()
			close(left)
		case turn := <-n.pulse:
			close(turn)
		case <-look.C:
			n.failover.SyncAddresses(ctx)
			n.failover.CheckIncarnation()
		case <-n.replica.changes.wake:
			events, all := n.replica.changes.take()
			n.follow(ctx, events, all)
		}
	}
}

// follow acts on what has changed: first on addresses, since calls need them.
func (n *Node) follow(ctx context.Context, events []fsm.Event, all bool) {
	config, listeners, members, blocked := all, all, all, false
	for _, e := range events {
		config = config || e.Kind == fsm.EventConfig
		listeners = listeners || e.Kind == fsm.EventAddress
		members = members || e.Kind == fsm.EventMember
		blocked = blocked || e.Kind == fsm.EventCallEnded && e.Reason == fsm.EndBlocked
	}
	if members {
		n.failover.CheckIncarnation()
		n.cluster.Expel()
	}
	if listeners {
		n.failover.SyncAddresses(ctx)
	}
	for _, e := range events {
		n.act(e)
	}
	if members || blocked {
		n.failover.NotifyOrphans()
		n.failover.Poke()
	}
	if config || listeners {
		n.refreshAdmission()
		n.refreshTrunks()
	}
	if listeners && n.phones != nil {
		n.phones.FollowAll()
	}
	if all {
		n.wantActive()
		n.failover.AdoptAll()
		n.failover.CheckServed(ctx)
	}
}

// act does what one event asks of this node.
func (n *Node) act(e fsm.Event) {
	switch {
	case e.Kind == fsm.EventRates:
		n.indexes.want(rateVersion{e.ID, e.Version})
	case e.Kind == fsm.EventBinding && n.phones != nil:
		n.phones.Follow(e.ID)
	case n.calls == nil || !n.announced():
		return
	case e.Kind == fsm.EventGrantShortened && e.Node == n.id:
		n.calls.Shortened(e.Call)
	case e.Kind == fsm.EventCallMoved && e.Node != n.id:
		n.calls.Moved(e.Call)
	case !n.leased(): // everything is compared when the lease is back
		return
	case e.Kind == fsm.EventCallEnded && e.Node == n.id:
		n.calls.Ended(e.Call, e.Reason)
	case e.Kind == fsm.EventCallMoved:
		if record, ok := n.Call(e.Call); ok && record.Owner == n.id {
			n.calls.Adopt(record, n.LogTime())
		}
	case e.Kind == fsm.EventAccountFunded:
		n.calls.Funded(e.ID)
	}
}

// refreshAdmission rebuilds the local view that refuses unknown sources.
func (n *Node) refreshAdmission() {
	n.refreshing.Lock()
	defer n.refreshing.Unlock()
	view := admission.View{Trusted: slices.Clone(n.opts.Trusted)}
	var params fsm.Params
	proven := false // some gateway may call from anywhere
	var mappings []fsm.MappingGateway
	var routings []fsm.RoutingGateway
	n.replica.View(func(s *fsm.State) {
		params = s.Params()
		view.AnswerAll = params.ReplyUnknown
		for _, p := range params.TrustedNetworks {
			view.Trusted = append(view.Trusted, netipPrefix(p))
		}
		mappings, routings = everything(s.MappingGateways, gatewayID), everything(s.RoutingGateways, routeID)
		for _, g := range mappings {
			if g.Access.User != "" {
				proven = true
				continue // its address proves nothing
			}
			in := admission.Ingress{ID: g.ID, CPS: g.MaxCPS}
			for _, p := range g.Addrs {
				in.From = append(in.From, netipPrefix(p))
			}
			view.Ingress = append(view.Ingress, in)
		}
	})
	for i := range routings {
		proven = proven || routings[i].Login.Register && routings[i].Login.Ingress != ""
	}
	if n.gateways != nil {
		n.followCompaction(n.gateways.params.Load(), &params)
		view.Peers = n.gateways.configure(mappings, routings, params)
	}
	view.Peers = append(view.Peers, n.serviceAddresses()...) // they pass on what is for phones
	n.admission.Configure(view, time.Now())
	n.replica.View(func(s *fsm.State) { n.phoned.Store(n.phones != nil && (proven || len(s.Phones("", 1)) > 0)) })
}

// followCompaction passes a change of SNAPSHOT_ENTRIES or TRAILING_LOGS on to the log.
func (n *Node) followCompaction(old, params *fsm.Params) {
	if old.SnapshotEntries == params.SnapshotEntries && old.TrailingLogs == params.TrailingLogs {
		return
	}
	if err := n.cluster.SetCompaction(uint64(params.SnapshotEntries), uint64(params.TrailingLogs)); err != nil {
		n.log.Error("compaction of the log stays as it was", "err", err)
	}
}

// everything joins the pages of a listing by id.
func everything[T any](page func(after string, limit int) []T, id func(T) string) []T {
	var all []T
	for after := ""; ; {
		next := page(after, fsm.MaxPage)
		all = append(all, next...)
		if len(next) < fsm.MaxPage {
			return all
		}
		after = id(next[len(next)-1])
	}
}

func gatewayID(g fsm.MappingGateway) string { return g.ID }
func routeID(g fsm.RoutingGateway) string   { return g.ID }

func netipPrefix(p fsm.Prefix) netip.Prefix {
	ip := netip.AddrFrom16(p.IP)
	if ip.Is4In6() && p.Bits >= 96 {
		return netip.PrefixFrom(ip.Unmap(), int(p.Bits)-96)
	}
	return netip.PrefixFrom(ip, int(p.Bits))
}

// rest has the reconciliation leave everything, and waits for that.
func (n *Node) rest(ctx context.Context) error {
	left := make(chan struct{})
	select {
	case n.resting <- left:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-left:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
