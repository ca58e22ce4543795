package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/cluster/pki"
	"tandem/cluster/transport"
	"tandem/node/host/certs"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

const (
	// filesEvery is how often the key and certificate files are checked for changes, so that renewing them needs no
	// signal to the node.
	filesEvery = 5 * time.Second
	// leafEvery is the age at which the node renews its own certificate, long before the certificate expires.
	leafEvery = pki.LeafLifetime / 3
)

// files tracks the keys and certificates on disk, which may change while the node runs.
type files struct {
	network *transport.Network

	mu    sync.Mutex // guards the fields below and serialises reloads
	o     *opening
	stamp string    // result of opening.stamp when the files were last read
	made  time.Time // when the node last issued its own certificate
}

// Reload reloads keys and certificates from the paths in the given configuration. Incomplete or mismatched files are
// not used. Existing connections stay open.
func (n *Node) Reload(c config.Config) error {
	f := n.files
	if f == nil {
		return errNoFiles
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s := &f.o.file.SIP
	s.Certificate, s.Key, s.Peers, s.Trunks = c.SIP.Certificate, c.SIP.Key, c.SIP.Peers, c.SIP.Trunks
	return n.reload(time.Now())
}

// lookAtFiles reloads the keys and certificates if a file has changed or the node's own certificate is due for renewal.
// It also reloads them if the clock was set back to before that certificate was issued.
func (n *Node) lookAtFiles(now time.Time) {
	f := n.files
	f.mu.Lock()
	defer f.mu.Unlock()
	age := now.Round(0).Sub(f.made) // wall clock time, which certificates use
	if f.o.stamp() == f.stamp && age < leafEvery && age > -time.Hour {
		return
	}
	if err := n.reload(now); err != nil {
		n.log.Warn("the key files have changed, but cannot be used yet", "err", err)
	}
}

// reload loads the SIP certificates and the cluster's credentials independently of each other. The caller must hold
// files.mu.
func (n *Node) reload(now time.Time) error {
	f := n.files
	f.stamp, f.made = f.o.stamp(), now.Round(0)
	secure, err := certs.Load(&f.o.file.SIP)
	if err == nil {
		n.secured.Store(&secure)
	}
	if own := n.reloadCluster(); own != nil {
		err = errors.Join(err, own)
	}
	if err == nil {
		n.log.Info("keys and certificates loaded")
	} else if cluster.ShortageOf(err) != "" {
		f.stamp = "" // the next look tries again
	}
	return err
}

// reloadCluster reloads the cluster's certificates, gossip keys and encryption keys.
func (n *Node) reloadCluster() error {
	f := n.files
	_, creds, err := f.o.dir.Identity()
	if err != nil {
		return err
	}
	gossip, err := datadir.ReadKeys(f.o.dir.Path(datadir.FileGossipKey))
	if err != nil {
		return err
	}
	_, keys, err := f.o.dir.Secrets()
	if err != nil {
		return err
	}
	if err := f.network.Renew(creds); err != nil {
		return err
	}
	if err := f.o.renewWeb(creds); err != nil {
		return err
	}
	if err := n.cluster.Rekey(gossip); err != nil {
		return err
	}
	if err := n.vault.Use(datadir.DeriveAll(keys, vaultPurpose)...); err != nil {
		return err
	}
	n.keyring.Store(&keys)
	n.creds.Store(&creds)
	return nil
}

// renewWeb gives the API a new TLS certificate.
func (o *opening) renewWeb(creds pki.Credentials) error {
	cfg, err := creds.TLS(time.Now)
	if err != nil {
		return err
	}
	cfg.ClientAuth, cfg.VerifyConnection = tls.NoClientCert, nil // API clients authenticate with a token
	cfg.NextProtos = []string{"h2", "http/1.1"}
	o.web.Store(cfg)
	return nil
}

// stamp returns the names, sizes and modification times of the key and certificate files, to detect changes.
func (o *opening) stamp() string {
	names := []string{o.file.SIP.Certificate, o.file.SIP.Key, o.file.SIP.Peers}
	for _, dir := range []string{o.dir.Path("pki"), o.file.SIP.Trunks} {
		if dir == "" {
			continue
		}
		list, err := os.ReadDir(dir)
		if err != nil {
			continue // the error is reported when the files are loaded
		}
		for _, f := range list {
			names = append(names, filepath.Join(dir, f.Name()))
		}
	}
	var b strings.Builder
	for _, name := range names {
		if s, err := os.Stat(name); name != "" && err == nil {
			fmt.Fprintf(&b, "%s %d %d\n", name, s.Size(), s.ModTime().UnixNano())
		}
	}
	return b.String()
}
