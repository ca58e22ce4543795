package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"net"
	"time"
)

const (
	// LeafLifetime is the validity period of the certificates that a node issues to itself. The node issues the next
	// certificate long before the current one expires; see [Credentials.TLS].
	LeafLifetime = 90 * 24 * time.Hour
	leafSpread   = 7 * 24 * time.Hour
)

// restrict adds X.509 name constraints to a certificate, so that the node that holds it can issue certificates only for
// its own DNS names and IP addresses.
func restrict(t *x509.Certificate) {
	t.PermittedDNSDomainsCritical = true
	t.PermittedDNSDomains = append(t.PermittedDNSDomains, t.DNSNames...)
	if len(t.PermittedDNSDomains) == 0 {
		t.PermittedDNSDomains = []string{"invalid"} // no real name (RFC 6761); an empty list would permit all names
	}
	for _, ip := range t.IPAddresses {
		if four := ip.To4(); four != nil {
			ip = four
		}
		t.PermittedIPRanges = append(t.PermittedIPRanges, &net.IPNet{IP: ip, Mask: net.CIDRMask(8*len(ip), 8*len(ip))})
	}
}

// leaf returns the certificate that the node presents to peers. It is newly issued, has a new key, and is signed with
// the node's certificate from the CA.
func (c Credentials) leaf(now time.Time) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(c.CertPEM, c.KeyPEM)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("node certificate and key: %w", err)
	}
	own := pair.Leaf
	if !own.IsCA {
		return pair, nil // this certificate cannot sign others
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("generate key: %w", err)
	}
	t := template(now, LeafLifetime+spread(leafSpread))
	if t.NotAfter.After(own.NotAfter) {
		t.NotAfter = own.NotAfter
	}
	t.Subject, t.URIs, t.IPAddresses, t.DNSNames = own.Subject, own.URIs, own.IPAddresses, own.DNSNames
	// If the subject were the same as the issuer's, OpenSSL would treat the certificate as self-signed.
	t.Subject.OrganizationalUnit = []string{"connections"}
	t.KeyUsage, t.ExtKeyUsage = x509.KeyUsageDigitalSignature, own.ExtKeyUsage
	der, err := x509.CreateCertificate(rand.Reader, t, own, &key.PublicKey, pair.PrivateKey)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("create certificate: %w", err)
	}
	made, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der, pair.Certificate[0]}, PrivateKey: key, Leaf: made}, err
}

// spread returns a random duration below the given limit.
func spread(most time.Duration) time.Duration {
	n, err := rand.Int(rand.Reader, big.NewInt(int64(most)))
	if err != nil {
		return 0 // crypto/rand never fails
	}
	return time.Duration(n.Int64())
}

// Ends returns the expiry times of the newest CA certificate and of the node's certificate.
func (c Credentials) Ends() (ca, node time.Time, err error) {
	cas, err := parseCerts(c.CAPEM)
	if err != nil {
		return ca, node, err
	}
	for _, one := range cas {
		if one.NotAfter.After(ca) {
			ca = one.NotAfter
		}
	}
	cert, err := parseCert(c.CertPEM)
	if err != nil {
		return ca, node, err
	}
	return ca, cert.NotAfter, nil
}
