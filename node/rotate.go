package node

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"tandem/cluster"
	"tandem/node/client"
	"tandem/node/host/datadir"
)

// rpcKeys is the RPC that asks a node for the names of its keys. If the request contains new keys, the node installs
// them first.
const rpcKeys = "node.keys"

// errNoFiles is returned when a node is asked to list or replace its keys but has no data directory.
var errNoFiles = errors.New("this node cannot show or replace keys, because it has no key files")

// handleKeys registers the RPC handler through which an administrator, connected to another node, lists or replaces the
// keys of this node.
func (n *Node) handleKeys() {
	n.cluster.Handle(rpcKeys, func(_ context.Context, from string, req []byte) ([]byte, error) {
		var files client.KeyFiles
		if err := json.Unmarshal(req, &files); err != nil {
			return nil, err
		}
		if len(files.Files) > 0 {
			n.log.Info("keys replaced", "from", from)
		}
		k, err := n.useKeys(files)
		if err != nil {
			return nil, err
		}
		return json.Marshal(k)
	})
}

// Keys implements nodes.Keyring.
func (n *Node) Keys(ctx context.Context, node string) (client.NodeKeys, error) {
	return n.SetKeys(ctx, node, client.KeyFiles{})
}

// SetKeys implements nodes.Keyring.
func (n *Node) SetKeys(ctx context.Context, node string, files client.KeyFiles) (k client.NodeKeys, err error) {
	if node == string(n.id) {
		return n.useKeys(files)
	}
	req, err := json.Marshal(files)
	if err != nil {
		return k, err
	}
	b, err := n.cluster.Call(ctx, node, rpcKeys, req)
	if said := cluster.RemoteError(""); errors.As(err, &said) {
		return k, said
	}
	if err != nil {
		return k, err
	}
	return k, json.Unmarshal(b, &k)
}

// useKeys atomically replaces this node's key files with the given files and loads them. It returns the names of the
// keys now in use. If no files are given, it changes nothing.
func (n *Node) useKeys(files client.KeyFiles) (k client.NodeKeys, err error) {
	f := n.files
	if f == nil {
		return k, errNoFiles
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(files.Files) > 0 {
		if err := f.o.dir.ReplaceKeys(f.o.creds.ClusterID, files.Files); err != nil {
			return k, fmt.Errorf("keys of %s were not changed: %w", n.id, err)
		}
		if err := n.reload(time.Now()); err != nil {
			return k, fmt.Errorf("%s stored the keys, but cannot use all of them: %w", n.id, err)
		}
	}
	return n.nameKeys()
}

// nameKeys returns the names of the keys and certificates that this node uses.
func (n *Node) nameKeys() (client.NodeKeys, error) {
	k := client.NodeKeys{Node: string(n.id), Names: []string{}}
	creds := n.creds.Load()
	gossip, err := datadir.ReadKeys(n.files.o.dir.Path(datadir.FileGossipKey))
	if err != nil {
		return k, err
	}
	for _, c := range certificatesIn(creds.CAPEM) {
		k.Authorities = append(k.Authorities, datadir.NameKey(c.Raw))
	}
	for _, c := range certificatesIn(creds.CertPEM) {
		k.Certificate, k.Names = datadir.NameKey(c.Raw), slices.Clone(c.DNSNames)
		for _, ip := range c.IPAddresses {
			k.Names = append(k.Names, ip.String())
		}
	}
	for _, key := range gossip {
		k.Gossip = append(k.Gossip, datadir.NameKey(key))
	}
	for _, key := range n.keys() {
		k.Cluster = append(k.Cluster, datadir.NameKey(key))
	}
	k.Stale = len(n.staleSecrets(math.MaxInt))
	return k, nil
}

func certificatesIn(b []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}
