package failover

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// declareWait is the timeout for committing a NodeDown. If the commit fails, the cluster requests it again, on this
// node or on another surviving node.
const declareWait = time.Second

// Declare commits a NodeDown, which records that an incarnation of a member has ended. This is the only way in which
// calls move away from a node without its consent.
func (f *Agent) Declare(d cluster.Death) {
	down := &members.NodeDown{Node: core.NodeID(d.Node), Incarnation: d.Incarnation, Exited: d.Exited}
	for _, p := range d.FencingVotes {
		down.FencingVotes = append(down.FencingVotes, members.FencingVote{Node: core.NodeID(p.Node), Incarnation: p.Incarnation})
	}
	ctx, cancel := context.WithTimeout(context.Background(), declareWait)
	defer cancel()
	r, err := f.propose(ctx, down)
	if err != nil {
		f.log.Warn("node not declared dead", "node", d.Node, "incarnation", d.Incarnation, "err", err)
		return
	}
	f.counters.declared.Add(1)
	f.log.Warn("node declared dead", "node", d.Node, "incarnation", d.Incarnation,
		"exited", d.Exited, "votes", len(d.FencingVotes), "index", r.Index)
}

// Peers returns the cluster members, sorted by ID, for use by the lease protocol. The result version is the log time of
// the latest change to a member, which is the same on every replica and in every snapshot.
func (f *Agent) Peers() (set []cluster.LeaseMember, version uint64) {
	f.cfg.State.View(func(s *fsm.State) {
		s.Members.EachMember(func(m *members.Member) {
			set = append(set, cluster.LeaseMember{ID: string(m.Node), Incarnation: m.Incarnation, Up: m.Up, Witness: m.Witness})
			version = max(version, uint64(m.Since))
		})
	})
	slices.SortFunc(set, func(a, b cluster.LeaseMember) int { return strings.Compare(a.ID, b.ID) })
	return set, version
}

// probeAfter is how long a process must have owned an address before an unbound SIP port on that address proves that
// the process is dead. A new owner needs a moment to open its sockets.
const probeAfter = 2 * time.Second

// Probe reports whether a member's process has certainly exited. That is the case if the members share a kernel and the
// SIP port is free on every address that the member has owned for longer than probeAfter (RULES.md, rule 18).
func (f *Agent) Probe(node string) bool {
	var ips []netip.Addr
	at := f.cfg.State.LogTime()
	f.cfg.State.View(func(s *fsm.State) {
		m, ok := s.Members.Member(core.NodeID(node))
		if !ok {
			return
		}
		for _, a := range s.Members.OwnedAddresses(m.Node, m.Incarnation) {
			if ip, err := netip.ParseAddr(a.IP); err == nil && a.Move == members.MoveBind && at.Sub(a.Since) > probeAfter {
				ips = append(ips, ip)
			}
		}
	})
	for _, ip := range ips {
		if !f.listeners.Network.Free(netip.AddrPortFrom(ip, f.listeners.Port)) {
			return false
		}
	}
	return len(ips) > 0
}
