package node

import (
	"context"
	"net/netip"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster/pace"
	"tandem/fsm/core"
	"tandem/node/data/replica"
	"tandem/node/host/group"
)

// lookEvery is how often the service addresses are reconciled even without an event. This retries addresses that could
// not be opened.
const lookEvery = time.Second

// reconcile makes the node serve exactly the addresses and calls that the state assigns to it. Normally it acts only on
// the changes that events report. It compares all addresses and calls with the state after events were lost, after a
// restore, and when the node regains its lease.
func (n *Node) reconcile(ctx context.Context) error {
	defer n.listeners.LeaveAll()
	contained := func(work func()) { _ = contain.Do(n.log, "reconciliation", work) }
	contained(func() { n.followConfig(nil, true) })
	look := pace.After(lookEvery)
	for {
		select {
		case <-ctx.Done():
			return nil
		case left := <-n.releaseRequests:
			n.listeners.LeaveAll()
			close(left)
		case taken := <-n.turns:
			contained(func() { n.follow(ctx) })
			close(taken)
		case <-look:
			look = pace.After(lookEvery)
			contained(func() { n.failover.SyncAddresses(ctx) })
			n.failover.CheckIncarnation()
			if n.gateways != nil {
				contained(n.gateways.RetryTrunks)
			}
		case <-n.replica.Changes.Wake():
			contained(func() { n.follow(ctx) })
		}
	}
}

// follow processes the pending changes. It handles addresses first, because calls depend on them.
func (n *Node) follow(ctx context.Context) {
	events, all := n.replica.Changes.Take()
	config, listeners, members, orphans := all, all, all, false
	wholeConfig := all || n.configLost
	for _, e := range events {
		config = config || e.Kind == core.EventConfig
		listeners = listeners || e.Kind == core.EventAddress
		members = members || e.Kind == core.EventMember
		orphans = orphans || e.Kind == core.EventCallEnded && e.Reason == core.EndBlocked ||
			e.Kind == core.EventCallMoved && e.Node == n.id // the call may have ended since it moved
	}
	n.configLost = config || wholeConfig // until followConfig has returned without a panic
	if members {
		n.failover.CheckIncarnation()
		n.cluster.DisconnectRemoved()
	}
	if listeners {
		n.failover.SyncAddresses(ctx)
	}
	for _, e := range events {
		_ = contain.Do(n.log, "reconciliation", func() { n.act(e) })
	}
	if members || orphans {
		n.failover.NotifyOrphans()
		n.failover.Wake()
	}
	if config || listeners {
		n.followConfig(events, wholeConfig)
		n.configLost = false
	}
	if listeners && n.phones != nil {
		n.phones.FollowAll()
	}
	if all {
		n.replica.WantActiveRates()
		n.failover.AdoptAll(ctx)
		n.failover.CheckServed(ctx)
	}
}

// act handles one event from the state machine.
func (n *Node) act(e core.Event) {
	switch {
	case e.Kind == core.EventRates:
		n.replica.WantRates(e.ID, e.Version)
	case e.Kind == core.EventBinding && n.phones != nil:
		n.phones.Follow(e.ID)
	case n.calls == nil || !n.announced():
		return
	case e.Kind == core.EventAddress:
		ip, _ := netip.ParseAddr(e.ID) // Apply has validated it
		n.calls.AddressMoved(ip)
	case e.Kind == core.EventGrantShortened && e.Node == n.id:
		n.calls.Shortened(e.Call)
	case e.Kind == core.EventCallMoved && e.Node != n.id:
		n.calls.Moved(e.Call)
	case e.Node != n.id && e.Kind != core.EventAccountFunded:
		return
	case !n.leased(): // a full comparison with the state follows when the lease is regained
		return
	case e.Kind == core.EventCallEnded:
		n.calls.Ended(e.Call, e.Reason)
	case e.Kind == core.EventCallMoved:
		if record, ok := n.Call(e.Call); ok && record.Owner == n.id {
			n.calls.Adopt(record, n.LogTime())
		}
	case e.Kind == core.EventCallControlled:
		n.calls.Controlled(e.Call)
	case e.Kind == core.EventAccountFunded:
		n.calls.Funded(e.ID)
	}
}

// runAdmission starts the tasks that report rejected traffic and index the blocked addresses.
func (n *Node) runAdmission(g *group.Group) {
	g.Run("admission control", n.admission.Run)
	g.Every(replica.IndexBlocksEvery, n.replica.IndexBlocks)
}

// rest asks the reconciliation loop to release all service addresses, and waits until it has done so.
func (n *Node) rest(ctx context.Context) error { return ask(ctx, n.releaseRequests) }

// reconciled waits until the node has acted on all entries that its replica has applied so far.
func (n *Node) reconciled(ctx context.Context) error { return ask(ctx, n.turns) }

// ask sends a request to the reconciliation loop and waits until it is done.
func ask(ctx context.Context, requests chan<- chan struct{}) error {
	done := make(chan struct{})
	select {
	case requests <- done:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
