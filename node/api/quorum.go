package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/client"
)

// silentAfter is how long a voter may fail to respond before it is considered unreachable. Nodes exchange their status
// every second, and a single lost response is normal.
const silentAfter = 3 * time.Second

// isSilent reports whether a peer is unreachable from this node: either gossip reports it as dead, or there has been no
// contact with it for longer than silentAfter.
func isSilent(st *cluster.Status, p *cluster.Peer) bool {
	if p.ID == st.ID {
		return false
	}
	for i := range st.Members {
		if m := &st.Members[i]; m.ID == p.ID && !m.Alive {
			return true
		}
	}
	return !p.Unwatched && (p.LastContact < 0 || p.LastContact > silentAfter)
}

// showMembers lists the nodes, combining information from gossip, consensus and the state machine. It also returns the
// log index that the list reflects.
func showMembers(st *cluster.Status, read func(func(*fsm.State))) ([]client.Member, uint64) {
	nodes := map[string]*client.Member{}
	of := func(id string) *client.Member {
		if nodes[id] == nil {
			nodes[id] = &client.Member{Node: id, State: "unknown"}
		}
		return nodes[id]
	}
	for _, m := range st.Members {
		n := of(m.ID)
		n.Address, n.Since.Time, n.State = m.Addr, m.Since.UTC(), "dead"
		if m.Alive {
			n.State = "alive"
		}
	}
	for _, p := range st.Peers {
		n := of(p.ID)
		n.Role = "non-voter"
		switch {
		case p.Leader:
			n.Role = "leader"
		case p.Voter:
			n.Role = "voter"
		}
		if n.Address == "" {
			n.Address = p.Addr
		}
	}
	var index uint64
	read(func(st *fsm.State) {
		index = st.Index()
		for _, m := range st.Members.List() {
			n := of(string(m.Node))
			n.Witness, n.Up, n.Incarnation, n.Version, n.Level = m.Witness, m.Up, m.Incarnation, m.Version, m.Level
			n.Draining, n.Zone, n.Calls = m.Draining, m.Zone, st.Calls.CountOwnedCalls(m.Node, m.Incarnation)
			for _, a := range st.Members.OwnedAddresses(m.Node, m.Incarnation) {
				n.Services = append(n.Services, a.IP)
			}
		}
	})
	items := make([]client.Member, 0, len(nodes))
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		items = append(items, *nodes[id])
	}
	return items, index
}

// showPeers lists the Raft peers that this node knows.
func showPeers(st *cluster.Status) []client.Peer {
	items := make([]client.Peer, 0, len(st.Peers))
	for i := range st.Peers {
		p := &st.Peers[i]
		state := "follower"
		switch {
		case p.Leader:
			state = "leader"
		case isSilent(st, p):
			state = "silent"
		case p.Unwatched:
			state = "unknown"
		}
		items = append(items, client.Peer{
			Node: p.ID, Address: p.Addr, State: state, Voter: p.Voter, LastContact: client.Seconds(p.LastContact),
			Commit: p.Commit, Applied: p.Applied, LastLog: p.LastLog, Lag: p.Lag, Snapshot: p.Snapshot,
			WallOffset: client.Seconds(p.WallOffset), DiskStalled: client.Seconds(p.DiskStalled),
		})
	}
	return items
}

// nodesAway returns a text that names the voters that this node cannot reach.
func nodesAway(st cluster.Status) string {
	var silent []string
	voters := 0
	for i := range st.Peers {
		p := &st.Peers[i]
		if !p.Voter {
			continue
		}
		voters++
		if isSilent(&st, p) {
			silent = append(silent, p.ID)
		}
	}
	if len(silent) == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d of %d nodes unreachable: %s)", len(silent), voters, strings.Join(silent, ", "))
}

// majorityOf returns the number of voters that form a majority.
func majorityOf(st cluster.Status) int {
	voters := 0
	for _, p := range st.Peers {
		if p.Voter {
			voters++
		}
	}
	return voters/2 + 1
}
