// Package certs loads the certificates for SIP over TLS and WebSocket, and builds the TLS configurations that use them.
//
// It never watches files or opens a socket. The node calls [Load] at its start and again when a file changes.
package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/node/host/config"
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

// Trunk holds the TLS settings of one gateway, which override the node's settings.
type Trunk struct {
	Certificate *tls.Certificate // presented to the gateway; nil: the node's certificate
	Peers       *x509.CertPool   // the only authorities trusted for the gateway; nil: the node's authorities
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

// loadTrunks reads a directory: ID.crt and ID.key are the certificate that the gateway
// of that name wants to see, ID.ca are the authorities of its own, which are added to all.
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
				return nil, fmt.Errorf("%s holds no certificate", path)
			}
		default:
			continue
		}
		trunks[id] = t
	}
	return trunks, nil
}

// Server is the configuration of accepted connections. A certificate that is shown must be
// good; a peer that shows none is known by its address or its password.
func (s *Secure) Server() *tls.Config {
	cfg := &tls.Config{Certificates: []tls.Certificate{s.Certificate}, MinVersion: tls.VersionTLS12}
	if s.clients != nil {
		cfg.ClientCAs, cfg.ClientAuth = s.clients, tls.VerifyClientCertIfGiven
	}
	return cfg
}

// Client is the configuration of a connection to a peer. Its certificate has to carry the name
// that its gateway has here, or its address if it has none (RFC 5922).
func (s *Secure) Client(name string, t Trunk) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{*cmp.Or(t.Certificate, &s.Certificate)}, RootCAs: cmp.Or(t.Peers, s.Peers),
		ServerName: name, MinVersion: tls.VersionTLS12,
	}
}

// Certificate names a certificate that this node shows or relies on, and says when it expires.
type Certificate struct {
	Name string // its purpose: "sip", "trunk telco", "cluster ca" or "cluster node"
	Ends time.Time
}

// Certificates returns the certificates that the node shows to SIP peers.
func (s *Secure) Certificates() (all []Certificate) {
	add := func(name string, c *tls.Certificate) {
		if c == nil || len(c.Certificate) == 0 {
			return
		}
		if leaf, err := x509.ParseCertificate(c.Certificate[0]); err == nil {
			all = append(all, Certificate{name, leaf.NotAfter})
		}
	}
	add("sip", &s.Certificate)
	for _, id := range slices.Sorted(maps.Keys(s.Trunks)) {
		add("trunk "+id, s.Trunks[id].Certificate)
	}
	return all
}

// Check says what is wrong with the certificates of SIP that a configuration
// names: a file that cannot be read, a key that does not fit, one that has ended.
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
