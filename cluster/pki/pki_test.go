package pki

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
	"testing"
	"time"
)

func TestCredentialsNameClusterAndNode(t *testing.T) {
	ca, err := CreateCA("c0ffee", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	again, err := LoadCA(ca.CertPEM, ca.KeyPEM)
	if err != nil || again.ClusterID != "c0ffee" {
		t.Fatalf("load ca: %q, %v", again.ClusterID, err)
	}
	c, err := again.IssueNode("n1", []string{"10.0.0.1", "n1.example.net"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if c.ClusterID != "c0ffee" || c.Node != "n1" {
		t.Errorf("credentials of %s in %s", c.Node, c.ClusterID)
	}
}

func TestLoadRefusesWhatDoesNotBelongTogether(t *testing.T) {
	ca, err := CreateCA("a", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	other, err := CreateCA("a", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	n1, err := ca.IssueNode("n1", nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	n2, err := ca.IssueNode("n2", nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Load(n1.CertPEM, n2.KeyPEM, ca.CertPEM); err == nil {
		t.Error("the key of another node was accepted")
	}
	if _, err := Load(n1.CertPEM, n1.KeyPEM, other.CertPEM); err == nil {
		t.Error("a foreign ca was accepted")
	}
	if _, err := Load(n1.CertPEM, n1.KeyPEM, nil); !errors.Is(err, ErrNotPEM) {
		t.Errorf("no ca: %v", err)
	}
	if _, err := LoadCA(n1.CertPEM, n1.KeyPEM); !errors.Is(err, ErrNotOurs) {
		t.Errorf("a node's certificate as ca: %v", err)
	}
}

// The certificate that a node presents is valid for months, and only for that node's name. While the CA is being
// replaced, both the old and the new CA are trusted.
func TestNodesMakeTheirOwnCertificates(t *testing.T) {
	now := time.Now()
	old, err := CreateCA("c1", now)
	if err != nil {
		t.Fatal(err)
	}
	next, err := CreateCA("c1", now)
	if err != nil {
		t.Fatal(err)
	}
	issue := func(ca CA, node string) Credentials {
		c, err := ca.IssueNode(node, []string{"10.0.0.1", "localhost"}, now)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	n1, n2 := issue(old, "n1"), issue(next, "n2")
	shown := func(c Credentials) (chain []*x509.Certificate) {
		cfg, err := c.TLS(nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, der := range cfg.Certificates[0].Certificate {
			cert, err := x509.ParseCertificate(der)
			if err != nil {
				t.Fatal(err)
			}
			chain = append(chain, cert)
		}
		return chain
	}
	both := Credentials{CAPEM: append(bytes.Clone(old.CertPEM), next.CertPEM...)}
	roots, err := both.roots()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]Credentials{"n1": n1, "n2": n2} {
		chain := shown(c)
		if node, err := verify(chain, roots, "c1", now); err != nil || node != name {
			t.Errorf("%s is %q, %v", name, node, err)
		}
		if end := chain[0].NotAfter; end.Sub(now) < LeafLifetime-time.Hour || end.Sub(now) > LeafLifetime+leafSpread {
			t.Errorf("%s shows a certificate until %s", name, end)
		}
		if _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: poolOf(chain[1]), DNSName: "10.0.0.1"}); err != nil {
			t.Errorf("a browser at the node's address: %v", err)
		}
		if bytes.Equal(chain[0].RawSubject, chain[0].RawIssuer) {
			t.Error("it passes for self-signed")
		}
		if chain[1].NotAfter.Equal(shown(issue(old, "n3"))[1].NotAfter) {
			t.Error("two certificates end in the same second")
		}
	}
	if _, err := Load(n2.CertPEM, n2.KeyPEM, both.CAPEM); err != nil {
		t.Error(err)
	}
	// n1 pretends to be n2, either by adding n2's public certificate to its own chain, or by signing a certificate for
	// n2.
	if node, err := verify([]*x509.Certificate{shown(n1)[1], shown(n2)[1]}, roots, "c1", now); err == nil && node != "n1" {
		t.Errorf("n1 passes for %q", node)
	}
	cert, err := parseCert(n1.CertPEM)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(n1.CertPEM, n1.KeyPEM)
	if err != nil {
		t.Fatal(err)
	}
	lie := template(now, time.Hour)
	lie.URIs = []*url.URL{{Scheme: scheme, Host: "c1", Path: "/n2"}}
	lie.ExtKeyUsage = cert.ExtKeyUsage
	der, err := x509.CreateCertificate(rand.Reader, lie, cert, cert.PublicKey, pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	liar, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	if node, err := verify([]*x509.Certificate{liar, cert}, roots, "c1", now); err != nil || node != "n1" {
		t.Errorf("n1 in the name of n2 is taken for %q, %v", node, err)
	}
}

func poolOf(c *x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	p.AddCert(c)
	return p
}

// TLS verifies a chain before the peer has proven that it has the private key, so anybody can present the CA's
// certificate.
func TestCertificateOfTheCAIsNoNode(t *testing.T) {
	ca, err := CreateCA("a", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	chain, err := parseCerts(ca.CertPEM)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(chain[0])
	if _, err := verify(chain, roots, "a", time.Now()); !errors.Is(err, ErrNotOurs) {
		t.Errorf("got %v, want ErrNotOurs", err)
	}
}
