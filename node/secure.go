package node

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"os"
	"slices"

	"tandem/node/failover/listener"
	"tandem/node/host/config"
	"tandem/sip"
)

// Secure is SIP over TLS and over WebSocket on every service address. The zero
// value: neither.
type Secure struct {
	TLSPort uint16 // 0: no TLS
	WebPort uint16 // 0: no WebSocket
	Web     bool   // WebSocket over TLS (wss), else in clear (ws)
	Origins []string
	// Certificate is shown on both sides of a connection, Peers are the authorities of
	// peers that show one: trunks do, phones need not. nil: nobody's is believed.
	Certificate tls.Certificate
	Peers       *x509.CertPool
	Trunks      map[string]Trunk // by gateway
	clients     *x509.CertPool   // Peers and those of all trunks; nil: none
}

// secure returns the certificates of SIP as they were loaded last.
func (n *Node) secure() *Secure {
	if s := n.secured.Load(); s != nil {
		return s
	}
	return &n.opts.SIP.Secure
}

// listenSecure gives an endpoint its listeners besides the TCP one. New connections get the
// certificates of the moment.
func (n *Node) listenSecure(l *listener.Listener, cfg *sip.Config) {
	s := n.secure()
	server := s.server()
	server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return n.secure().server(), nil }
	if s.TLSPort != 0 {
		cfg.TLS = sip.TLSConfig{Listener: l.Listen(s.TLSPort), Server: server, Verify: n.vouched, Client: func(dest netip.AddrPort) (*tls.Config, error) {
			client := n.secure().client(cmp.Or(n.gateways.NameAt(dest.Addr()), dest.Addr().String()), n.trunkAt(dest.Addr(), false))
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

// server is the configuration of accepted connections. A certificate that is shown must be
// good; a peer that shows none is known by its address or its password.
func (s *Secure) server() *tls.Config {
	cfg := &tls.Config{Certificates: []tls.Certificate{s.Certificate}, MinVersion: tls.VersionTLS12}
	if s.clients != nil {
		cfg.ClientCAs, cfg.ClientAuth = s.clients, tls.VerifyClientCertIfGiven
	}
	return cfg
}

// client is the configuration of a connection to a peer. Its certificate has to carry the name
// that its gateway has here, or its address if it has none (RFC 5922).
func (s *Secure) client(name string, t Trunk) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{*cmp.Or(t.Certificate, &s.Certificate)}, RootCAs: cmp.Or(t.Peers, s.Peers),
		ServerName: name, MinVersion: tls.VersionTLS12,
	}
}

// loadSecure reads the certificates that the configuration names.
func loadSecure(c *config.SIP) (s Secure, err error) {
	web := slices.Contains(c.Transports, "wss")
	if slices.Contains(c.Transports, "tls") {
		s.TLSPort = c.TLSPort
	}
	if web || slices.Contains(c.Transports, "ws") {
		s.WebPort, s.Web, s.Origins = c.WebPort, web, c.Origins
	}
	if s.TLSPort == 0 && !web {
		return s, nil
	}
	if s.Certificate, err = tls.LoadX509KeyPair(c.Certificate, c.Key); err != nil {
		return s, &config.Error{Key: "sip.certificate", Problem: err.Error()}
	}
	all := x509.NewCertPool()
	if c.Peers != "" {
		pem, err := os.ReadFile(c.Peers)
		if err != nil {
			return s, &config.Error{Key: "sip.peers", Problem: err.Error()}
		}
		s.Peers = x509.NewCertPool()
		if !s.Peers.AppendCertsFromPEM(pem) || !all.AppendCertsFromPEM(pem) {
			return s, &config.Error{Key: "sip.peers", Problem: c.Peers + " holds no certificate"}
		}
	}
	if c.Trunks != "" {
		if s.Trunks, err = loadTrunks(c.Trunks, all); err != nil {
			return s, &config.Error{Key: "sip.trunks", Problem: err.Error()}
		}
	}
	if !all.Equal(x509.NewCertPool()) {
		s.clients = all
	}
	return s, nil
}
