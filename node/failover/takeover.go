package failover

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/cluster"
	"tandem/cluster/voting"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/data/replica"
)

// declareWait is the timeout for committing a NodeDown command. If the commit fails, the cluster asks this node or
// another surviving node to try again.
const declareWait = time.Second

// Declare commits a NodeDown, which records that a member's process (its current incarnation) is dead. This is the only
// way in which calls move away from a node without its consent.
func (f *Agent) Declare(d cluster.Death) {
	down := &members.NodeDown{Node: core.NodeID(d.Node), Incarnation: d.Incarnation, Exited: d.Exited}
	for _, p := range d.FencingVotes {
		down.FencingVotes = append(down.FencingVotes, members.FencingVote{Node: core.NodeID(p.Node), Incarnation: p.Incarnation})
	}
	ctx, cancel := context.WithTimeout(context.Background(), declareWait)
	defer cancel()
	r, err := f.propose(ctx, down)
	if err != nil {
		f.log.Warn("declaring a node dead failed", "node", d.Node, "incarnation", d.Incarnation, "err", err)
		return
	}
	f.counters.declared.Add(1)
	f.log.Warn("node declared dead", "node", d.Node, "incarnation", d.Incarnation,
		"exited", d.Exited, "votes", len(d.FencingVotes), "index", r.Index)
}

// Peers returns the cluster's current members and voters. The lease protocol uses this list.
func Peers(state *replica.Replica) (r voting.Roster) {
	state.ViewMembers(func(s *fsm.State) {
		r.Members = make([]voting.Member, 0, s.Members.Count())
		s.Members.EachMember(func(m *members.Member) {
			r.Members = append(r.Members, voting.Member{
				ID: string(m.Node), Incarnation: m.Incarnation, Up: m.Up, Witness: m.Witness, Draining: m.Draining, Zone: m.Zone,
			})
		})
		voters, params := s.Members.Voters(), s.Params()
		for _, id := range voters.Names {
			r.Voters = append(r.Voters, string(id))
		}
		r.Version, r.Changing = voters.Version, voters.Changing
		r.Want, r.LostAfter = int(params.Voters), params.VoterTimeout
	})
	slices.SortFunc(r.Members, func(a, b voting.Member) int { return strings.Compare(a.ID, b.ID) })
	return r
}

// ChangeVoters commits the leader's decision to change the set of voting nodes. If the commit fails, the leader
// requests the change again.
func (f *Agent) ChangeVoters(c cluster.VoterChange) {
	ctx, cancel := context.WithTimeout(context.Background(), declareWait)
	defer cancel()
	if _, err := f.propose(ctx, &members.ChangeVoters{Version: c.Version, Node: core.NodeID(c.Node), Vote: c.Vote}); err != nil {
		f.log.Warn("recording a change of the voters failed", "node", c.Node, "err", err)
	}
}

// probeAfter is how long a node that acquires a service address may take to open its sockets. If nothing listens on the
// address's SIP port after this time, the node's process must be dead.
const probeAfter = 2 * time.Second

// Probe reports whether another node's process has certainly exited. This can be known only if both nodes run on the
// same kernel. The process has exited if the SIP port is free on all of that node's service addresses, ignoring
// addresses that it acquired within the last probeAfter (RULES.md, rule 18).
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
