package game

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/local"
)

// Staging is a cluster that somebody else runs, and whose nodes allow injected
// faults.
type Staging struct {
	Cluster *local.Cluster // from local.Attach
	Reason  string         // shown by all nodes while something is broken
	// Customer and Carrier are addresses of a mapping and of a routing gateway of the
	// cluster. Without a customer no calls are placed: others' are not judged.
	Customer, Carrier netip.AddrPort
	Callee            string // what called numbers begin with
}

// named gives the faults of a scenario the names of these nodes: its n2 is the second
// of them, unless one is called so.
func (m *match) named(plan chaos.Schedule) chaos.Schedule {
	var names []string
	for i := range m.cluster.Nodes() {
		names = append(names, m.cluster.Name(i))
	}
	plan = slices.Clone(plan)
	for i := range plan {
		groups := make([][]string, len(plan[i].Groups))
		for k, group := range plan[i].Groups {
			for _, name := range group {
				n, err := strconv.Atoi(strings.TrimPrefix(name, "n"))
				if !slices.Contains(names, name) && err == nil && n >= 1 && n <= len(names) {
					name = names[n-1]
				}
				groups[k] = append(groups[k], name)
			}
		}
		plan[i].Groups = groups
	}
	return plan
}
