package node

import (
	"time"

	"tandem/node/client"
	"tandem/node/host/certs"
)

// Certificates returns when what this node shows and relies on ends. What it makes for
// itself is not among them.
func (n *Node) Certificates() (all []certs.Certificate) {
	all = n.secure().Certificates()
	if creds := n.creds.Load(); creds != nil {
		if ca, own, err := creds.Ends(); err == nil {
			all = append(all, certs.Certificate{Name: "cluster ca", Ends: ca}, certs.Certificate{Name: "cluster node", Ends: own})
		}
	}
	return all
}

// showCertificates is Certificates for the API.
func (n *Node) showCertificates() (all []client.Certificate) {
	for _, c := range n.Certificates() {
		all = append(all, client.Certificate{Name: c.Name, Ends: client.Time{Time: c.Ends.UTC()}})
	}
	return all
}

// warnExpired says at the start which certificates have ended: an alarm comes later.
func (n *Node) warnExpired(now time.Time) {
	for _, c := range n.Certificates() {
		if !c.Ends.After(now) {
			n.log.Warn("certificate has expired", "name", c.Name, "ended", c.Ends)
		}
	}
}
