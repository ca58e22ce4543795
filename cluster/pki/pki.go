// Package pki creates and reads the credentials that prove that a process belongs to a cluster: the cluster's CA, a
// certificate for each node, and the gossip key.
//
// A node certificate names the cluster and the node in the URI tandem://CLUSTER/NODE. It is valid for years, and is
// used only to issue further certificates for the same name. The node presents such a self-issued certificate, which is
// valid for a few months (leaf.go). So no operator has to renew certificates, and the CA's key need not be on any node.
// While the CA is being replaced, CAPEM holds both the old and the new CA certificate.
//
// The package never touches the disk. Everything is PEM in memory, and the user of `tandem init` decides where to store
// it.
package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"slices"
	"time"
)

// Lifetimes of certificates. A certificate's start date is set in the past, because the clock of a machine that has
// just booted may be wrong by an hour.
const (
	caLifetime   = 20 * 365 * 24 * time.Hour
	nodeLifetime = 10 * 365 * 24 * time.Hour
	nodeSpread   = 60 * 24 * time.Hour // so that certificates do not all expire together
	backdate     = 24 * time.Hour
)

// scheme is the scheme of the URI that names a node.
const scheme = "tandem"

// Errors of this package.
var (
	// ErrNotPEM means that a text has no PEM block of the expected type.
	ErrNotPEM = errors.New("no such PEM block")
	// ErrNotOurs means that a certificate was not issued by this package for a
	// node of this cluster.
	ErrNotOurs = errors.New("certificate does not belong to this cluster")
)

// CA is a cluster's certificate authority.
type CA struct {
	ClusterID string
	CertPEM   []byte
	KeyPEM    []byte // keep this key off the nodes once their certificates are issued
}

// Credentials holds a node's certificate and key, and the CA certificates that the node trusts.
type Credentials struct {
	ClusterID string
	Node      string
	CertPEM   []byte
	KeyPEM    []byte
	CAPEM     []byte
}

// NewClusterID returns a random id of 16 hex digits.
func NewClusterID() string { return hex.EncodeToString(random(8)) }

// NewGossipKey returns a random AES-256 key.
func NewGossipKey() []byte { return random(32) }

func random(n int) []byte {
	b := make([]byte, n)
	rand.Read(b) // never fails (crypto/rand)
	return b
}

// CreateCA makes a CA for a cluster.
func CreateCA(clusterID string, now time.Time) (CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return CA{}, fmt.Errorf("generate ca key: %w", err)
	}
	t := template(now, caLifetime)
	t.Subject = pkix.Name{CommonName: "tandem cluster " + clusterID, Organization: []string{clusterID}}
	t.IsCA, t.BasicConstraintsValid, t.MaxPathLen = true, true, 1
	t.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, key)
	if err != nil {
		return CA{}, fmt.Errorf("create ca certificate: %w", err)
	}
	keyPEM, err := encodeKey(key)
	return CA{ClusterID: clusterID, CertPEM: encodeCert(der), KeyPEM: keyPEM}, err
}

// LoadCA loads an existing CA, so that it can issue credentials for more nodes.
func LoadCA(certPEM, keyPEM []byte) (CA, error) {
	cert, err := parseCert(certPEM)
	if err != nil {
		return CA{}, fmt.Errorf("ca certificate: %w", err)
	}
	if _, _, err := Identity(cert); !cert.IsCA || err == nil || len(cert.Subject.Organization) != 1 {
		return CA{}, fmt.Errorf("ca certificate: %w", ErrNotOurs)
	}
	if _, err := tls.X509KeyPair(certPEM, keyPEM); err != nil {
		return CA{}, fmt.Errorf("ca key: %w", err)
	}
	return CA{ClusterID: cert.Subject.Organization[0], CertPEM: certPEM, KeyPEM: keyPEM}, nil
}

// IssueNode creates a node's credentials. The addrs are the IP addresses or host names at which users open the console.
// Members do not check them.
func (ca CA) IssueNode(node string, addrs []string, now time.Time) (Credentials, error) {
	pair, err := tls.X509KeyPair(ca.CertPEM, ca.KeyPEM)
	if err != nil {
		return Credentials{}, fmt.Errorf("ca: %w", err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Credentials{}, fmt.Errorf("generate key of %s: %w", node, err)
	}
	t := template(now, nodeLifetime+spread(nodeSpread))
	if t.NotAfter.After(pair.Leaf.NotAfter) {
		t.NotAfter = pair.Leaf.NotAfter
	}
	t.Subject = pkix.Name{CommonName: node, Organization: []string{ca.ClusterID}}
	t.KeyUsage = x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign
	t.IsCA, t.BasicConstraintsValid, t.MaxPathLenZero = true, true, true
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	t.URIs = []*url.URL{{Scheme: scheme, Host: ca.ClusterID, Path: "/" + node}}
	for _, a := range addrs {
		if ip := net.ParseIP(a); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, a)
		}
	}
	restrict(t)
	der, err := x509.CreateCertificate(rand.Reader, t, pair.Leaf, &key.PublicKey, pair.PrivateKey)
	if err != nil {
		return Credentials{}, fmt.Errorf("create certificate of %s: %w", node, err)
	}
	keyPEM, err := encodeKey(key)
	if err != nil {
		return Credentials{}, err
	}
	return Load(encodeCert(der), keyPEM, ca.CertPEM)
}

// Load checks that the certificates and the key belong together, and reads the cluster and node names from them.
func Load(certPEM, keyPEM, caPEM []byte) (Credentials, error) {
	if _, err := tls.X509KeyPair(certPEM, keyPEM); err != nil {
		return Credentials{}, fmt.Errorf("node certificate and key: %w", err)
	}
	cert, err := parseCert(certPEM)
	if err != nil {
		return Credentials{}, fmt.Errorf("node certificate: %w", err)
	}
	cas, err := parseCerts(caPEM)
	if err != nil {
		return Credentials{}, fmt.Errorf("ca certificate: %w", err)
	}
	var signed error
	for _, ca := range cas {
		if signed = cert.CheckSignatureFrom(ca); signed == nil {
			break
		}
	}
	if signed != nil {
		return Credentials{}, fmt.Errorf("node certificate and ca: %w", signed)
	}
	c := Credentials{CertPEM: certPEM, KeyPEM: keyPEM, CAPEM: caPEM}
	c.ClusterID, c.Node, err = Identity(cert)
	return c, err
}

// Identity returns the cluster and node names in a node's certificate.
func Identity(cert *x509.Certificate) (clusterID, node string, err error) {
	for _, u := range cert.URIs {
		if u.Scheme == scheme && u.Host != "" && len(u.Path) > 1 {
			return u.Host, u.Path[1:], nil
		}
	}
	return "", "", fmt.Errorf("%q: %w", cert.Subject.CommonName, ErrNotOurs)
}

// TLS returns the configuration for both ends of a connection between members. It requires TLS 1.3 and a peer
// certificate that is signed by the cluster's CA and names this cluster. The configuration holds a newly issued
// certificate that is valid for [LeafLifetime]. The caller adds the ALPN names. The argument is the clock to use; nil
// means time.Now.
func (c Credentials) TLS(now func() time.Time) (*tls.Config, error) {
	if now == nil {
		now = time.Now
	}
	pair, err := c.leaf(now())
	if err != nil {
		return nil, err
	}
	roots, err := c.roots()
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{pair},
		ClientAuth:   tls.RequireAnyClientCert,
		Time:         now,
		// Members are identified by name, because their addresses may be translated by a NAT. So on both ends, the
		// standard check of the host name is replaced by a check of the chain and of the cluster's name.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := verify(s.PeerCertificates, roots, c.ClusterID, now())
			return err
		},
		SessionTicketsDisabled: true, // every connection verifies the certificates again
	}, nil
}

// Peer returns the node name in a certificate chain. It does not verify the chain, so the caller must verify it first.
// Peer also accepts a chain from a CA that has just been replaced.
func Peer(chain []*x509.Certificate) (node string, err error) {
	if len(chain) == 0 {
		return "", fmt.Errorf("peer without a certificate: %w", ErrNotOurs)
	}
	_, node, err = Identity(nodeCert(chain))
	return node, err
}

// Trusts reports whether a currently trusted CA has signed the node certificate in a chain. The chain must have been
// verified earlier. Trusts ignores dates, so a wrong clock does not change the answer.
func (c Credentials) Trusts(chain []*x509.Certificate) bool {
	cas, err := parseCerts(c.CAPEM)
	return err == nil && slices.ContainsFunc(cas, func(ca *x509.Certificate) bool {
		return nodeCert(chain).CheckSignatureFrom(ca) == nil
	})
}

// nodeCert returns the certificate in a chain that the CA has signed. Only that certificate can be trusted to name the
// node, because the node can write any name into the certificates that it issues itself.
func nodeCert(chain []*x509.Certificate) *x509.Certificate {
	if len(chain) > 1 && chain[0].CheckSignatureFrom(chain[1]) == nil {
		return chain[1]
	}
	return chain[0]
}

func (c Credentials) roots() (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(c.CAPEM) {
		return nil, fmt.Errorf("ca certificate: %w", ErrNotPEM)
	}
	return roots, nil
}

// verify checks a peer's certificate chain and cluster, and returns the node's name. The name is taken from the
// certificate that the CA has signed, not from the node's self-issued certificate.
func verify(chain []*x509.Certificate, roots *x509.CertPool, clusterID string, now time.Time) (node string, err error) {
	if len(chain) == 0 || len(chain) > 2 {
		return "", fmt.Errorf("peer with %d certificates: %w", len(chain), ErrNotOurs)
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	verified, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
	if err != nil {
		return "", fmt.Errorf("peer certificate: %w", err)
	}
	path := verified[0]
	if len(path) < 2 { // the chain is just the CA's certificate, which every API user has
		return "", fmt.Errorf("peer with the certificate of the ca: %w", ErrNotOurs)
	}
	cluster, node, err := Identity(path[len(path)-2])
	if err == nil && cluster != clusterID {
		err = fmt.Errorf("node %s of cluster %s: %w", node, cluster, ErrNotOurs)
	}
	if said, _ := Peer(chain); err == nil && said != node {
		err = fmt.Errorf("node %s with a certificate of %s: %w", node, said, ErrNotOurs)
	}
	return node, err
}

func template(now time.Time, lifetime time.Duration) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(random(16)),
		NotBefore:    now.Add(-backdate), NotAfter: now.Add(lifetime),
	}
}

func encodeCert(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// parseCerts parses all certificates in a PEM file. There must be at least one.
func parseCerts(b []byte) (all []*x509.Certificate, err error) {
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("CERTIFICATE: %w", ErrNotPEM)
	}
	return all, nil
}

func parseCert(b []byte) (*x509.Certificate, error) {
	block, _ := pem.Decode(b)
	if block == nil || block.Type != "CERTIFICATE" {
		return nil, fmt.Errorf("CERTIFICATE: %w", ErrNotPEM)
	}
	return x509.ParseCertificate(block.Bytes)
}
