// Package certs loads the certificates for SIP over TLS and WebSocket, and builds the TLS configurations that use them.
//
// It never watches files or opens a socket. The node calls [Load] at its start and again when a file changes.
package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/node/host/config"
)

// Secure holds the settings and certificates for SIP over TLS and SIP over WebSocket, which apply to every service
// address. The zero value disables both transports.
type Secure struct {
	TLSPort uint16 // 0 disables TLS
	WebPort uint16 // 0 disables WebSocket
	Web     bool   // WebSocket uses TLS (wss) if true, and no encryption (ws) if false
	Origins []string
	// Certificate is this node's SIP certificate, for both incoming and outgoing connections. It is empty if the node
	// uses only certificates that were obtained by ACME. Peers holds the certificate authorities (CAs) that the node
	// trusts. Gateways present a certificate, but phones need not.
	//
	// If Peers is nil, the node verifies incoming connections only against the CAs in the field Trunks. It verifies
	// outgoing connections against the gateway's own CAs, or against the system's CAs if the gateway has none.
	Certificate tls.Certificate
	Peers       *x509.CertPool
	Trunks      map[string]Trunk // keyed by gateway ID
	clients     *x509.CertPool   // authorities from Peers and from all Trunks; nil if there are none
}

// Trunk holds the TLS settings of one gateway, which override the node's settings.
type Trunk struct {
	Certificate *tls.Certificate // presented to the gateway; if nil, the node's certificate is used
	Peers       *x509.CertPool   // the only CAs trusted for the gateway; if nil, the node's CAs are used
}

// Load reads the certificates that the configuration names.
func Load(c *config.SIP) (s Secure, err error) {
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
	if c.Certificate != "" {
		if s.Certificate, err = tls.LoadX509KeyPair(c.Certificate, c.Key); err != nil {
			return s, &config.Error{Key: "sip.certificate", Problem: err.Error()}
		}
	}
	all := x509.NewCertPool()
	if c.Peers != "" {
		pem, err := os.ReadFile(c.Peers)
		if err != nil {
			return s, &config.Error{Key: "sip.peers", Problem: err.Error()}
		}
		s.Peers = x509.NewCertPool()
		if !s.Peers.AppendCertsFromPEM(pem) || !all.AppendCertsFromPEM(pem) {
			return s, &config.Error{Key: "sip.peers", Problem: c.Peers + " contains no certificate"}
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

// loadTrunks reads the TLS settings of individual gateways from a directory. For a gateway named ID, the files ID.crt
// and ID.key hold the certificate and key that we present to that gateway. The file ID.ca holds the authorities that
// verify the gateway's certificate. These authorities are also added to the given certificate pool.
func loadTrunks(dir string, all *x509.CertPool) (map[string]Trunk, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	trunks := map[string]Trunk{}
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		kind := filepath.Ext(f.Name())
		id := strings.TrimSuffix(f.Name(), kind)
		t := trunks[id]
		switch kind {
		case ".crt":
			cert, err := tls.LoadX509KeyPair(path, filepath.Join(dir, id+".key"))
			if err != nil {
				return nil, fmt.Errorf("gateway %s: %w", id, err)
			}
			t.Certificate = &cert
		case ".ca":
			pem, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			t.Peers = x509.NewCertPool()
			if !t.Peers.AppendCertsFromPEM(pem) || !all.AppendCertsFromPEM(pem) {
				return nil, fmt.Errorf("%s contains no certificate", path)
			}
		default:
			continue
		}
		trunks[id] = t
	}
	return trunks, nil
}

// Peer says which certificate a peer must present when it connects to us.
type Peer struct {
	Authorities *x509.CertPool // the gateway's own CAs; if set, the peer must present a certificate
	Names       []string       // the gateway's TLS names; if set, the peer must present a certificate for one of them
	// Known lists the peer's IP address and the host names of the routing gateways. A certificate that lacks the usage
	// clientAuth must be valid for one of them, unless Names is set.
	Known []string
}

// Server returns the TLS configuration for an incoming connection from p, on which we present the given certificate.
// The configuration asks for the peer's certificate but does not check it, so the caller must call [Secure.Verify].
func (s *Secure) Server(ours *tls.Certificate, p Peer) *tls.Config {
	cfg := &tls.Config{Certificates: []tls.Certificate{*ours}, MinVersion: tls.VersionTLS12}
	if roots := cmp.Or(p.Authorities, s.clients); roots != nil || len(p.Names) > 0 {
		cfg.ClientCAs, cfg.ClientAuth = roots, tls.RequestClientCert
	}
	return cfg
}

// Verify checks the certificate chain that p has presented, which may be empty. A peer without a certificate is
// identified by its address or its password.
//
// Public certificate authorities no longer issue certificates with the usage clientAuth, so carriers connect with their
// server certificates. Anyone can obtain such a certificate for their own domain, so the certificate's name is checked
// as well (RFC 5922 section 7.4).
func (s *Secure) Verify(p Peer, chain []*x509.Certificate) error {
	if len(chain) == 0 {
		if p.Authorities != nil || len(p.Names) > 0 {
			return errors.New("the peer presented no certificate")
		}
		return nil
	}
	leaf, names := chain[0], p.Names
	options := x509.VerifyOptions{
		Roots: cmp.Or(p.Authorities, s.clients), Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if options.Roots == nil && len(names) == 0 {
		return errors.New("no certificate authority is configured for the peer")
	}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := leaf.Verify(options); err != nil {
		options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		if _, err := leaf.Verify(options); err != nil {
			return err
		}
		if len(names) == 0 {
			names = p.Known
		}
	} else if len(names) == 0 {
		return nil
	}
	if !slices.ContainsFunc(names, func(name string) bool { return leaf.VerifyHostname(name) == nil }) {
		return fmt.Errorf("the peer's certificate is for %q: if that is the right name, add it to the mapping gateway's tls_names", leaf.DNSNames)
	}
	return nil
}

// Client returns the TLS configuration for an outgoing connection. The gateway's own settings in t override the node's
// settings. The peer's certificate must be valid for the given name (RFC 5922). That name is the gateway's configured
// host name, or its IP address if it has no host name.
func (s *Secure) Client(name string, t Trunk) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{*cmp.Or(t.Certificate, &s.Certificate)}, RootCAs: cmp.Or(t.Peers, s.Peers),
		ServerName: name, MinVersion: tls.VersionTLS12,
	}
}

// Certificate holds the name and expiry time of a certificate that this node presents or trusts.
type Certificate struct {
	Name string    // its purpose: "sip", "trunk telco", "acme main", "cluster ca" or "cluster node"
	Ends time.Time // zero if the certificate has not been issued yet
	// Renews is true if the cluster renews the certificate by ACME. Error then says why the last order failed, if it
	// did.
	Renews bool
	Error  string
}

// Certificates returns the certificates that the node presents to SIP peers.
func (s *Secure) Certificates() (all []Certificate) {
	add := func(name string, c *tls.Certificate) {
		if c == nil || len(c.Certificate) == 0 {
			return
		}
		if leaf, err := x509.ParseCertificate(c.Certificate[0]); err == nil {
			all = append(all, Certificate{Name: name, Ends: leaf.NotAfter})
		}
	}
	add("sip", &s.Certificate)
	for _, id := range slices.Sorted(maps.Keys(s.Trunks)) {
		add("trunk "+id, s.Trunks[id].Certificate)
	}
	return all
}

// Check validates the SIP certificates that a configuration names. It returns an error if a file cannot be read, a key
// does not match its certificate, or a certificate has expired.
func Check(c config.Config, now time.Time) error {
	s, err := Load(&c.SIP)
	if err != nil {
		return err
	}
	for _, one := range s.Certificates() {
		if !one.Ends.After(now) {
			return fmt.Errorf("the certificate for %s expired on %s", one.Name, one.Ends.UTC().Format(time.DateOnly))
		}
	}
	return nil
}
