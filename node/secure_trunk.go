package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Trunk is what one gateway wants of TLS, beside what holds for all.
type Trunk struct {
	Certificate *tls.Certificate // shown to it; nil: that of the node
	Peers       *x509.CertPool   // the only authorities that vouch for it; nil: those of the node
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

// trunkAt returns what the gateway at an address wants; the zero value: nothing of its own.
func (n *Node) trunkAt(ip netip.Addr, ingress bool) Trunk {
	trunks := n.secure().Trunks
	for _, id := range slices.Sorted(maps.Keys(trunks)) {
		if n.gateways.Belongs(id, ingress, ip) {
			return trunks[id]
		}
	}
	return Trunk{}
}

// vouched refuses a connection from the address of a mapping gateway without a certificate of
// its authorities, if it has any.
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
