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

	"tandem/cluster/pki"
	"tandem/cluster/transport"
	"tandem/node/host/certs"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

const (
	// filesEvery is how often the files of keys and certificates are looked at: whoever
	// renews them need not tell us.
	filesEvery = 5 * time.Second
	// leafEvery is when the node makes itself another certificate: long before the present
	// one ends.
	leafEvery = pki.LeafLifetime / 3
)

// files are the keys and certificates on the disk, which may change while the node runs.
type files struct {
	network *transport.Network

	mu    sync.Mutex // guards what follows; one reload at a time
	o     *opening
	stamp string    // of the files when they were read last
	made  time.Time // when the node made its own certificate
}

// Reload reads keys and certificates again, where the configuration says now that they
// are. What is not complete, or does not fit, changes nothing. Connections go on.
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

// lookAtFiles reloads if a file has changed, if the node's own certificate is old, or if
// the clock has been set to before it.
func (n *Node) lookAtFiles(now time.Time) {
	f := n.files
	f.mu.Lock()
	defer f.mu.Unlock()
	age := now.Round(0).Sub(f.made) // by the wall clock, as certificates go
	if f.o.stamp() == f.stamp && age < leafEvery && age > -time.Hour {
		return
	}
	if err := n.reload(now); err != nil {
		n.log.Warn("keys on the disk are not used yet", "err", err)
	}
}

// reload takes over what is on the disk, part by part. Called with files.mu held.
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
	}
	return err
}

// reloadCluster takes over what belongs to the cluster.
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

// renewWeb has the API show a fresh certificate.
func (o *opening) renewWeb(creds pki.Credentials) error {
	cfg, err := creds.TLS(time.Now)
	if err != nil {
		return err
	}
	cfg.ClientAuth, cfg.VerifyConnection = tls.NoClientCert, nil // callers prove themselves by token
	cfg.NextProtos = []string{"h2", "http/1.1"}
	o.web.Store(cfg)
	return nil
}

// stamp says when the files of keys and certificates were changed.
func (o *opening) stamp() string {
	names := []string{o.file.SIP.Certificate, o.file.SIP.Key, o.file.SIP.Peers}
	for _, dir := range []string{o.dir.Path("pki"), o.file.SIP.Trunks} {
		if dir == "" {
			continue
		}
		list, err := os.ReadDir(dir)
		if err != nil {
			continue // reading them says what is wrong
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
