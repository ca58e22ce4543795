package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tandem/node/client"
)

// Fleet holds an API client for every node of a cluster.
type Fleet struct {
	any *client.Client            // uses any node that responds
	of  map[string]*client.Client // by node name; reads from that node's own replica
}

// NewFleet asks each address for the name of its node. It returns an error unless the addresses cover every node of the
// cluster, because an upgrade must be able to check each node directly.
func NewFleet(ctx context.Context, any *client.Client, each []*client.Client) (*Fleet, error) {
	f := &Fleet{any: any, of: map[string]*client.Client{}}
	for _, c := range each {
		s, _, err := c.Status(ctx)
		if err != nil {
			return nil, err
		}
		f.of[s.Node] = c
	}
	nodes, err := any.Cluster().Nodes(ctx)
	if err != nil {
		return nil, err
	}
	var missing []string
	for _, n := range nodes.Items {
		if f.of[n.Node] == nil {
			missing = append(missing, n.Node)
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("no --addr for %s: list every node, because each node is checked directly", strings.Join(missing, ", "))
	}
	return f, nil
}

// Plan describes the cluster, and the order in which a run would upgrade its nodes.
type Plan struct {
	Cluster  string        `json:"cluster"`
	Format   string        `json:"format"`
	Leader   string        `json:"leader"`
	Health   string        `json:"health"`
	Behind   int           `json:"behind"`   // voters that are down or have not caught up
	Level    uint16        `json:"level"`    // the feature level in force
	Possible uint16        `json:"possible"` // the highest level that all nodes support
	Nodes    []client.Node `json:"nodes"`    // in upgrade order, with the leader last
}

// Look queries the cluster's status and nodes, and returns the plan for a rolling upgrade.
func Look(ctx context.Context, f *Fleet) (Plan, error) {
	s, _, err := f.any.Status(ctx)
	if err != nil {
		return Plan{}, err
	}
	nodes, err := f.any.Cluster().Nodes(ctx)
	if err != nil {
		return Plan{}, err
	}
	p := Plan{Cluster: s.Cluster, Format: s.Format, Leader: s.Leader, Health: s.Health, Behind: s.Voters - s.InStep, Level: s.Level, Nodes: nodes.Items}
	for i, n := range p.Nodes {
		if i == 0 || n.Level < p.Possible {
			p.Possible = n.Level
		}
	}
	slices.SortStableFunc(p.Nodes, func(a, b client.Node) int {
		switch {
		case a.Node == s.Leader && b.Node != s.Leader:
			return 1
		case b.Node == s.Leader && a.Node != s.Leader:
			return -1
		}
		return strings.Compare(a.Node, b.Node)
	})
	return p, nil
}

// Single reports whether only one node carries calls.
func (p *Plan) Single() bool {
	return len(slices.DeleteFunc(slices.Clone(p.Nodes), func(n client.Node) bool { return n.Witness })) < 2
}

// next returns the node to upgrade next: the node whose upgrade was interrupted, or else the first node that is not
// done.
func (p *Plan) next(s State) (client.Node, bool) {
	for _, n := range p.Nodes {
		if n.Node == s.Node && !s.done(n.Node) {
			return n, true
		}
	}
	for _, n := range p.Nodes {
		if !s.done(n.Node) {
			return n, true
		}
	}
	return client.Node{}, false
}

// sound returns an error if it is not safe to stop the given node now. Normally all voters must be up and caught up.
// That check is skipped if the node is already down, for example after an interrupted run.
func (p *Plan) sound(node string) error {
	away := false
	for _, n := range p.Nodes {
		switch {
		case n.Node == node:
			away = !n.Up
		case !n.Up:
			return fmt.Errorf("node %s is down", n.Node)
		case n.Draining:
			return fmt.Errorf("node %s is draining", n.Node)
		}
	}
	if p.Behind > 0 && !away {
		return fmt.Errorf("%d voters are down or have not caught up", p.Behind)
	}
	return nil
}
