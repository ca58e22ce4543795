package node

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"tandem/node/failover/listener"
	"tandem/node/host/certs"
	"tandem/sip"
)

// secure returns the most recently loaded SIP certificates.
func (n *Node) secure() *certs.Secure {
	if s := n.secured.Load(); s != nil {
		return s
	}
	return &n.opts.SIP.Secure
}

// listenSecure adds the TLS and WebSocket listeners to an endpoint's configuration. Each new connection uses the
// current certificates.
func (n *Node) listenSecure(l *listener.Listener, cfg *sip.Config) {
	s := n.secure()
	server := s.Server()
	server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return n.secure().Server(), nil }
	if s.TLSPort != 0 {
		cfg.TLS = sip.TLSConfig{Listener: l.Listen(s.TLSPort), Server: server, Verify: n.vouched, Client: func(dest netip.AddrPort) (*tls.Config, error) {
			client := n.secure().Client(cmp.Or(n.gateways.NameAt(dest.Addr()), dest.Addr().String()), n.trunkAt(dest.Addr(), false))
			if !n.gateways.IsEgress(dest.Addr()) {
				n.gateways.Behind(client)
			}
			return client, nil
		}}
	}
	if s.WebPort != 0 {
		cfg.WebSocket = sip.WebSocketConfig{Listener: l.Listen(s.WebPort), Origins: s.Origins}
		if s.Web {
			cfg.WebSocket.Server = server
		}
	}
}

// trunkAt returns the TLS settings of the gateway with the given IP address. It returns the zero value if no gateway at
// that address has its own TLS settings.
func (n *Node) trunkAt(ip netip.Addr, ingress bool) certs.Trunk {
	trunks := n.secure().Trunks
	for _, id := range slices.Sorted(maps.Keys(trunks)) {
		if n.gateways.Belongs(id, ingress, ip) {
			return trunks[id]
		}
	}
	return certs.Trunk{}
}

// vouched verifies the client certificate of a connection from a mapping gateway. If the gateway has its own
// certificate authorities, the connection must present a certificate that one of them issued.
func (n *Node) vouched(src netip.AddrPort, state tls.ConnectionState) error {
	roots, shown := n.trunkAt(src.Addr(), true).Peers, state.PeerCertificates
	switch {
	case roots == nil:
		return nil
	case len(shown) == 0:
		return errors.New("no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range shown[1:] {
		between.AddCert(c)
	}
	_, err := shown[0].Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	return err
}
