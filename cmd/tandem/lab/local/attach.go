package local

import (
	"net/http"
	"net/netip"

	"tandem/node/host/setup"
)

// Member describes a node that this package has not started.
type Member struct {
	Name string
	API  string         // URL or host:port
	SIP  netip.AddrPort // address at which the node accepts calls
}

// Attach returns a Cluster for nodes that are already running. They can be queried, but not started, killed or damaged.
func Attach(members []Member, token string, via *http.Client) *Cluster {
	c := &Cluster{token: token, http: via, procs: make([]*process, len(members)), sip: []netip.AddrPort{}}
	for _, m := range members {
		c.made.Nodes = append(c.made.Nodes, setup.MadeNode{Name: m.Name, API: m.API})
		c.sip = append(c.sip, m.SIP)
	}
	return c
}
