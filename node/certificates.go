package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"tandem/fsm"
	"tandem/fsm/certificates"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/edge/acme"
	"tandem/node/host/certs"
)

// Certificates returns the expiry times of the certificates that this node presents or trusts. Certificates that the
// node generates for itself are not included.
func (n *Node) Certificates() (all []certs.Certificate) {
	all = n.secure().Certificates()
	n.View(func(s *fsm.State) {
		for _, c := range s.Certificates.All() {
			entry := certs.Certificate{Name: "acme " + c.ID, Renews: true, Error: c.Error}
			if c.Issued.Expires != 0 {
				entry.Ends = time.UnixMicro(int64(c.Issued.Expires))
			}
			all = append(all, entry)
		}
	})
	if creds := n.creds.Load(); creds != nil {
		if ca, own, err := creds.Ends(); err == nil {
			all = append(all, certs.Certificate{Name: "cluster ca", Ends: ca}, certs.Certificate{Name: "cluster node", Ends: own})
		}
	}
	if n.identities != nil {
		all = append(all, n.identities.Certificates()...)
	}
	return all
}

// showCertificates returns the issued certificates among the result of Certificates, in the form used by the API.
func (n *Node) showCertificates() (all []client.CertificateExpiry) {
	for _, c := range n.Certificates() {
		if !c.Ends.IsZero() {
			all = append(all, client.CertificateExpiry{Name: c.Name, Ends: client.Time{Time: c.Ends.UTC()}})
		}
	}
	return all
}

// warnExpired logs a warning for each expired certificate at startup, without waiting for the certificate alarm.
func (n *Node) warnExpired(now time.Time) {
	for _, c := range n.showCertificates() {
		if !c.Ends.After(now) {
			n.log.Warn("certificate has expired", "name", c.Name, "ended", c.Ends.Time)
		}
	}
}

func (n *Node) newACME() *acme.Service {
	return &acme.Service{
		State: n, Vault: n.vault, Keys: n.keys, Propose: n.Propose, LogTime: n.LogTime, Log: n.log, Dial: n.opts.Dial,
		InCharge: func() bool {
			return n.Serving() && n.replica.InCharge(n.cluster.Status()) && n.performs(core.DutyRegistrations)
		},
	}
}

// runACME starts the tasks that obtain certificates.
func (n *Node) runACME(g *group) {
	g.every(acme.Every, n.acme.OrderDue)
	if n.opts.Challenges != nil {
		g.run("acme challenges", func(ctx context.Context) error { return n.acme.Serve(ctx, n.opts.Challenges) })
	}
}

// challenges opens the port for ACME challenges. It returns nil if none is configured.
func (o *opening) challenges() (net.Listener, error) {
	if o.file.HTTP.ACMEListen == "" {
		return nil, nil
	}
	l, err := net.Listen("tcp", o.file.HTTP.ACMEListen)
	if err != nil {
		return nil, fmt.Errorf("http.acme_listen: %w", err)
	}
	o.opened = append(o.opened, l.Close)
	return l, nil
}

// webConfig returns the TLS configuration for a connection to the API. A client that asks for a name of an ACME
// certificate gets that certificate. Any other client gets the certificate that the cluster's own CA has issued.
func (o *opening) webConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	cfg := o.web.Load()
	if n := o.node.Load(); n != nil && hello.ServerName != "" {
		if c := n.acme.Find(certificates.Console, hello.ServerName); c != nil {
			return &tls.Config{MinVersion: cfg.MinVersion, NextProtos: cfg.NextProtos, Certificates: []tls.Certificate{*c}}, nil
		}
	}
	return cfg, nil
}
