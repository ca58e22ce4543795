package certs_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"math/big"
	"net"
	"testing"
	"time"

	"tandem/node/host/certs"
)

// Carriers connect with certificates that lack the usage clientAuth. Such a certificate needs the right name.
func TestVerify(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	issue := func(template, parent *x509.Certificate) *x509.Certificate {
		template.SerialNumber, template.NotAfter = big.NewInt(1), time.Now().Add(time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, template, parent, public, private)
		if err != nil {
			t.Fatal(err)
		}
		c, _ := x509.ParseCertificate(der)
		return c
	}
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true}
	template.Subject.CommonName = "authority"
	authority, roots := issue(template, template), x509.NewCertPool()
	roots.AddCert(authority)
	leaf := func(usage x509.ExtKeyUsage) []*x509.Certificate {
		return []*x509.Certificate{issue(&x509.Certificate{
			DNSNames: []string{"sbc.example.com"}, IPAddresses: []net.IP{net.IPv4(192, 0, 2, 1)}, ExtKeyUsage: []x509.ExtKeyUsage{usage},
		}, authority)}
	}
	client, server, mail := leaf(x509.ExtKeyUsageClientAuth), leaf(x509.ExtKeyUsageServerAuth), leaf(x509.ExtKeyUsageEmailProtection)
	right, wrong := []string{"sbc.example.com"}, []string{"other.example.com", "192.0.2.2"}
	for _, tt := range []struct {
		name  string
		peer  certs.Peer
		chain []*x509.Certificate
		good  bool
	}{
		{"client certificate", certs.Peer{Authorities: roots, Known: wrong}, client, true},
		{"server certificate of a routing gateway", certs.Peer{Authorities: roots, Known: right}, server, true},
		{"server certificate for the address", certs.Peer{Authorities: roots, Known: []string{"192.0.2.1"}}, server, true},
		{"server certificate with the required name", certs.Peer{Authorities: roots, Names: right, Known: wrong}, server, true},
		{"server certificate of someone else", certs.Peer{Authorities: roots, Known: wrong}, server, false},
		{"server certificate without the required name", certs.Peer{Authorities: roots, Names: wrong, Known: right}, server, false},
		{"client certificate without the required name", certs.Peer{Authorities: roots, Names: wrong}, client, false},
		{"another usage", certs.Peer{Authorities: roots, Names: right}, mail, false},
		{"another authority", certs.Peer{Authorities: x509.NewCertPool(), Names: right}, server, false},
		{"not a public authority", certs.Peer{Names: right}, server, false},
		{"no authority", certs.Peer{Known: right}, client, false},
		{"no certificate although a name is required", certs.Peer{Names: right}, nil, false},
		{"no certificate from a phone", certs.Peer{Known: right}, nil, true},
	} {
		if err := new(certs.Secure).Verify(tt.peer, tt.chain); (err == nil) != tt.good {
			t.Errorf("%s: error %v, want accepted: %t", tt.name, err, tt.good)
		}
	}
}
