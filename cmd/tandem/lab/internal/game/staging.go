package game

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/local"
)

// Staging describes an existing test cluster whose nodes are configured to allow fault injection.
type Staging struct {
	Cluster *local.Cluster // from local.Attach
	Reason  string         // shown by all nodes while a fault is active
	// Customer and Carrier are the addresses of the simulated customer and carrier. The cluster must have a mapping
	// gateway and a routing gateway with these addresses. If Customer is not set, the test places no calls. The test
	// ignores other traffic on the cluster.
	Customer, Carrier netip.AddrPort
	Callee            string // prefix of the called numbers
	// Certificate and Key are the PEM files with which the customer and the carrier identify themselves over TLS.
	Certificate, Key string
}

// loopback reports whether the nodes share this host's loopback network.
func (s *Staging) loopback() bool { return s.Cluster.SIP(0).Addr().IsLoopback() }

// named replaces the generic node names in a scenario with the names of the cluster's nodes. For example, n2 becomes
// the second node, unless a node is really called n2.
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
