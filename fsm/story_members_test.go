package fsm_test

import (
	"strings"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// This file builds the transcript commands that change the members of the cluster.

func nodeUpCommand(p *story, w words) core.Body {
	n := core.NodeID(w.at(1))
	b := &members.NodeUp{
		Node: n, Incarnation: w.number("inc", p.incs[n]+1), Level: uint16(w.number("level", uint64(fsm.Level))),
		Version: "0.1", Witness: w.has("witness"), Zone: w.text("zone", ""),
	}
	for _, voter := range w.many("voters") {
		b.Voters = append(b.Voters, core.NodeID(voter))
	}
	for _, ip := range w.many("at") {
		b.Addresses = append(b.Addresses, members.ServiceAddress{IP: ip, Move: w.text("move", "")})
	}
	return b
}

func nodeDownCommand(p *story, w words) core.Body {
	n := core.NodeID(w.at(1))
	b := &members.NodeDown{Node: n, Incarnation: w.number("of", p.incs[n]), Exited: w.has("exited")}
	for _, m := range w.many("votes") {
		node, of, _ := strings.Cut(m, "#")
		p := members.FencingVote{Node: core.NodeID(node), Incarnation: p.incs[core.NodeID(node)]}
		if of != "" {
			p.Incarnation = uint64(atoi(w, of))
		}
		b.FencingVotes = append(b.FencingVotes, p)
	}
	return b
}

func changeVotersCommand(p *story, w words) core.Body {
	return &members.ChangeVoters{
		Version: w.number("version", p.state.Members.Voters().Version), Node: core.NodeID(w.text("add", "") + w.text("drop", "")), Vote: w.text("add", "") != "",
	}
}
