package local

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/node/host/setup"
)

const certificateFile = "sip.pem"

// Certificate returns the PEM file with the certificate and the key that all nodes and their peers use for SIP over TLS.
// It is valid for the /24 of the first node, and exists only if [Config].TLS is set.
func (c *Cluster) Certificate() string { return filepath.Join(c.cfg.Dir, certificateFile) }

// Trusting returns the TLS configuration of a client that trusts the certificates in a PEM file.
func Trusting(file string) (*tls.Config, error) {
	text, err := os.ReadFile(file)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: roots}, err
}

// adjust adds the settings that package setup does not write to the nodes' configuration files.
func (cfg *Config) adjust(made setup.Made) error {
	var edits []string
	if cfg.UserRelay {
		edits = append(edits, "[media]\n", "[media]\nkernel = false\n")
	}
	if cfg.TLS {
		file := filepath.Join(cfg.Dir, certificateFile)
		if err := writeCertificate(file, cfg.IPs[0].As4()); err != nil {
			return err
		}
		edits = append(edits, `"tcp"]`, fmt.Sprintf("\"tcp\", \"tls\"]\ncertificate = %[1]q\nkey = %[1]q\npeers = %[1]q", file))
	}
	for _, n := range made.Nodes {
		text, err := os.ReadFile(n.File)
		if err == nil {
			err = os.WriteFile(n.File, []byte(strings.NewReplacer(edits...).Replace(string(text))), 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func writeCertificate(file string, network [4]byte) error {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	self := &x509.Certificate{NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(1, 0, 0), Subject: pkix.Name{CommonName: "lab"}}
	for last := range 256 {
		self.IPAddresses = append(self.IPAddresses, net.IPv4(network[0], network[1], network[2], byte(last)))
	}
	certificate, err := x509.CreateCertificate(rand.Reader, self, self, public, private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err := cmp.Or(err, keyErr); err != nil {
		return err
	}
	return os.WriteFile(file, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	), 0o600)
}
