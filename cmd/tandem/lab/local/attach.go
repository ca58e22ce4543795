package local

import (
	"net/http"
	"net/netip"

	"tandem/node/host/setup"
)

// Member is a node that somebody else runs.
type Member struct {
	Name string
	API  string         // URL or host:port
	SIP  netip.AddrPort // where it takes calls
}

// Attach looks at a cluster that somebody else runs. Its nodes can be asked, not
// started, killed or damaged.
func Attach(members []Member, token string, via *http.Client) *Cluster {
	c := &Cluster{token: token, http: via, procs: make([]*process, len(members)), sip: []netip.AddrPort{}}
	for _, m := range members {
		c.made.Nodes = append(c.made.Nodes, setup.MadeNode{Name: m.Name, API: m.API})
		c.sip = append(c.sip, m.SIP)
	}
	return c
}
