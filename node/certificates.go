package node

import (
	"time"

	"tandem/node/client"
	"tandem/node/host/certs"
)

// Certificates returns the expiry times of the certificates that this node presents or trusts. Certificates that the
// node generates for itself are not included.
func (n *Node) Certificates() (all []certs.Certificate) {
	all = n.secure().Certificates()
	if creds := n.creds.Load(); creds != nil {
		if ca, own, err := creds.Ends(); err == nil {
			all = append(all, certs.Certificate{Name: "cluster ca", Ends: ca}, certs.Certificate{Name: "cluster node", Ends: own})
		}
	}
	return all
}

// showCertificates returns the result of Certificates in the form used by the API.
func (n *Node) showCertificates() (all []client.Certificate) {
	for _, c := range n.Certificates() {
		all = append(all, client.Certificate{Name: c.Name, Ends: client.Time{Time: c.Ends.UTC()}})
	}
	return all
}

// warnExpired logs a warning for each expired certificate at startup, without waiting for the certificate alarm.
func (n *Node) warnExpired(now time.Time) {
	for _, c := range n.Certificates() {
		if !c.Ends.After(now) {
			n.log.Warn("certificate has expired", "name", c.Name, "ended", c.Ends)
		}
	}
}
