package node

import (
	"cmp"
	"crypto/tls"
	"maps"
	"net/netip"
	"slices"

	"tandem/fsm/certificates"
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
	if s.TLSPort != 0 {
		server := &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			src, _ := netip.ParseAddrPort(hello.Conn.RemoteAddr().String())
			return n.secure().Server(n.sipCertificate(hello.ServerName), n.tlsPeer(src.Addr().Unmap())), nil
		}}
		verify := func(src netip.AddrPort, state tls.ConnectionState) error {
			return n.secure().Verify(n.tlsPeer(src.Addr()), state.PeerCertificates)
		}
		port := l.Listen(s.TLSPort)
		cfg.TLS = sip.TLSConfig{Listener: port, Dial: port.Dial, Server: server, Verify: verify, Client: func(dest netip.AddrPort) (*tls.Config, error) {
			trunk := n.trunkAt(dest.Addr(), false)
			if trunk.Peers == nil && trunk.Certificate == nil && !n.gateways.IsRoutingGateway(dest.Addr()) {
				trunk = n.trunkAt(dest.Addr(), true) // we reconnect to a customer
			}
			if trunk.Certificate == nil {
				trunk.Certificate = n.sipCertificate(n.gateways.OurName(dest.Addr()))
			}
			client := n.secure().Client(cmp.Or(n.gateways.NameAt(dest.Addr()), dest.Addr().String()), trunk)
			if !n.gateways.IsRoutingGateway(dest.Addr()) {
				n.gateways.Behind(client, dest.Addr())
			}
			return client, nil
		}}
	}
	if s.WebPort != 0 {
		port := l.Listen(s.WebPort)
		cfg.WebSocket = sip.WebSocketConfig{Listener: port, Dial: port.Dial, Origins: s.Origins}
		if s.Web {
			cfg.WebSocket.Server = &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
				return n.sipCertificate(hello.ServerName), nil
			}}
		}
	}
}

// sipCertificate returns the certificate that we present to a SIP peer that knows us by the given name, which may be
// empty. It prefers an ACME certificate for that name, then the node's certificate file, then any ACME certificate. The
// result is an empty certificate if there is none at all, so the handshake fails.
func (n *Node) sipCertificate(name string) (c *tls.Certificate) {
	if name != "" {
		c = n.acme.Find(certificates.SIP, name)
	}
	file := &n.secure().Certificate
	if c == nil && len(file.Certificate) == 0 {
		c = n.acme.Find(certificates.SIP, "")
	}
	return cmp.Or(c, file)
}

// tlsPeer returns the requirements for the certificate of a peer that connects from ip.
func (n *Node) tlsPeer(ip netip.Addr) certs.Peer {
	return certs.Peer{Authorities: n.trunkAt(ip, true).Peers, Names: n.gateways.TLSNames(ip), Known: append(n.gateways.HostNames(), ip.String())}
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
