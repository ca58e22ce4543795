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
	defer n.leaveAll()
	n.refreshAdmission()
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case left := <-n.resting:
			n.leaveAll()
			close(left)
		case turn := <-n.pulse:
			close(turn)
		case <-look.C:
			n.serveListeners(ctx)
			n.checkIncarnation()
		case <-n.replica.changes.wake:
			events, all := n.replica.changes.take()
			n.follow(ctx, events, all)
		}
	}
}

// follow acts on what has changed: first on addresses, since calls need them.
func (n *Node) follow(ctx context.Context, events []fsm.Event, all bool) {
	config, listeners, members := all, all, all
	for _, e := range events {
		config = config || e.Kind == fsm.EventConfig
		listeners = listeners || e.Kind == fsm.EventAddress
		members = members || e.Kind == fsm.EventMember
	}
	if members {
		n.checkIncarnation()
		n.cluster.Expel()
	}
	if listeners {
		n.serveListeners(ctx)
	}
	for _, e := range events {
		n.act(e)
	}
	if members {
		n.tellOrphans()
		n.poke()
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
		n.compareAll()
		n.compareServed(ctx)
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

const (
	// compareEvery is how often the calls that this node owns are compared with
	// those that it serves, and compareWait how long a comparison waits for a leader.
	compareEvery = 5 * time.Second
	compareWait  = 2 * time.Second
)

// compare looks for calls that the state gives to this node and that it does not
// serve: a StartCall that committed after its INVITE had been refused holds money
// that nobody else would release.
func (n *Node) compare(ctx context.Context) error {
	t := time.NewTicker(compareEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		if err := n.adoptLost(ctx); err != nil && ctx.Err() == nil {
			n.log.Debug("calls not compared", "err", err)
		}
	}
}

// adoptLost adopts the calls that are owned and not served. It looks at nothing
// older than now: what a lagging replica still lists may be over.
func (n *Node) adoptLost(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, compareWait)
	defer cancel()
	if !n.Serving() {
		return nil
	}
	if _, err := n.cluster.ReadIndex(ctx); err != nil {
		return err
	}
	ids, err := n.calls.Served(ctx)
	if err != nil {
		return err
	}
	served := make(map[fsm.CallID]bool, len(ids))
	for _, id := range ids {
		served[id] = true
	}
	var lost []fsm.CallID
	n.replica.View(func(s *fsm.State) {
		lost = slices.DeleteFunc(s.OwnedCalls(n.id, n.cluster.Incarnation()), func(id fsm.CallID) bool { return served[id] })
	})
	n.adopt(lost)
	return nil
}

// adopt brings calls of the state to life here.
func (n *Node) adopt(ids []fsm.CallID) {
	at := n.LogTime()
	for _, id := range ids {
		if record, ok := n.Call(id); ok {
			n.calls.Adopt(record, at)
		}
	}
}

// compareAll adopts every call that the state gives to this node. Adoption of a
// call that is served already only refreshes its epoch.
func (n *Node) compareAll() {
	if n.calls == nil || !n.Serving() {
		return
	}
	var mine []fsm.CallID
	n.replica.View(func(s *fsm.State) { mine = s.OwnedCalls(n.id, n.cluster.Incarnation()) })
	n.adopt(mine)
	if len(mine) > 0 {
		n.log.Info("calls adopted", "calls", len(mine))
	}
}

// compareServed makes good for events that were lost: calls that are served here, and
// that are over, moved, or funded in the meantime.
func (n *Node) compareServed(ctx context.Context) {
	if n.calls == nil || !n.Serving() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, compareWait)
	defer cancel()
	ids, err := n.calls.Served(ctx)
	if err != nil {
		return // the node is stopping
	}
	for _, id := range ids {
		record, ok := n.Call(id)
		switch {
		case !ok && n.Ended(id):
			n.calls.Ended(id, fsm.EndNormal)
		case !ok: // its StartCall is under way
		case record.Owner != n.id:
			n.calls.Moved(id)
		case record.LastGrant:
			n.calls.Funded(record.Account)
		}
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
		view.Peers = n.gateways.configure(mappings, routings, params)
	}
	view.Peers = append(view.Peers, n.serviceAddresses()...) // they pass on what is for phones
	n.admission.Configure(view, time.Now())
	n.replica.View(func(s *fsm.State) { n.phoned.Store(n.phones != nil && (proven || len(s.Phones("", 1)) > 0)) })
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
