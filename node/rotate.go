package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"tandem/cluster"
	"tandem/cluster/pki"
	"tandem/node/api/client"
)

// rpcKeys asks a node for the names of its keys, or has it use others.
const rpcKeys = "node.keys"

// errNoFiles is that of a node without a data directory.
var errNoFiles = errors.New("this node has no files")

// dirPKI is where keys and certificates lie, and dirNextPKI where others are made ready.
const (
	dirPKI     = "pki"
	dirNextPKI = "pki.next"
)

// handleKeys obeys other nodes, which an administrator has asked.
func (n *Node) handleKeys() {
	n.cluster.Handle(rpcKeys, func(_ context.Context, from string, req []byte) ([]byte, error) {
		var files client.KeyFiles
		if err := json.Unmarshal(req, &files); err != nil {
			return nil, err
		}
		if len(files.Files) > 0 {
			n.log.Info("other keys", "from", from)
		}
		k, err := n.useKeys(files)
		if err != nil {
			return nil, err
		}
		return json.Marshal(k)
	})
}

// Keys implements api.Keyring.
func (n *Node) Keys(ctx context.Context, node string) (client.NodeKeys, error) {
	return n.SetKeys(ctx, node, client.KeyFiles{})
}

// SetKeys implements api.Keyring.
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

// useKeys puts new files in the place of old ones, all at once, and loads them. Without
// any it only says what there is.
func (n *Node) useKeys(files client.KeyFiles) (k client.NodeKeys, err error) {
	f := n.files
	if f == nil {
		return k, errNoFiles
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(files.Files) > 0 {
		if err := f.o.replaceKeys(files.Files); err != nil {
			return k, fmt.Errorf("keys of %s stay as they are: %w", n.id, err)
		}
		if err := n.reload(time.Now()); err != nil {
			return k, fmt.Errorf("%s has the keys and cannot use all: %w", n.id, err)
		}
	}
	return n.nameKeys()
}

// replaceKeys makes another directory of keys, checks it, and exchanges the two: a node
// that dies meanwhile finds one or the other.
func (o *opening) replaceKeys(files map[string]string) error {
	names := []string{FileCA, FileCert, FileKey, FileGossipKey, FileClusterKey, FileNamesKey}
	for name := range files {
		if !slices.Contains(names, dirPKI+"/"+name) {
			return fmt.Errorf("%q is no file of keys", name)
		}
	}
	next := o.path(dirNextPKI)
	err := o.stageKeys(next, files)
	if err == nil {
		err = o.checkKeys(next)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(next))
	}
	if err := unix.Renameat2(unix.AT_FDCWD, next, unix.AT_FDCWD, o.path(dirPKI), unix.RENAME_EXCHANGE); err != nil {
		return fmt.Errorf("exchange %s: %w", o.path(dirPKI), err)
	}
	return errors.Join(syncDir(o.file.Node.DataDir), os.RemoveAll(next))
}

// stageKeys fills a directory with the new files and copies of those that stay. All of it
// is on the disk when it returns, so that a power cut leaves no empty key.
func (o *opening) stageKeys(dir string, files map[string]string) error {
	present, err := os.ReadDir(o.path(dirPKI))
	if err := errors.Join(err, os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return err
	}
	all := map[string]string{}
	for _, f := range present {
		b, err := os.ReadFile(filepath.Join(o.path(dirPKI), f.Name()))
		if err != nil {
			return err
		}
		all[f.Name()] = string(b)
	}
	maps.Copy(all, files)
	for name, text := range all {
		if err := writeSynced(filepath.Join(dir, name), []byte(text)); err != nil {
			return err
		}
	}
	return syncDir(dir)
}

// writeSynced writes a file that only its owner can read.
func writeSynced(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Chmod(0o600), f.Sync(), f.Close())
}

// checkKeys refuses a directory with which this node could not start.
func (o *opening) checkKeys(dir string) error {
	at := func(name string) string { return filepath.Join(dir, strings.TrimPrefix(name, dirPKI+"/")) }
	var parts [3][]byte
	for i, name := range []string{FileCert, FileKey, FileCA} {
		var err error
		if parts[i], err = os.ReadFile(at(name)); err != nil {
			return err
		}
	}
	c, err := pki.Load(parts[0], parts[1], parts[2])
	if err != nil {
		return err
	}
	if c.Node != o.creds.Node || c.ClusterID != o.creds.ClusterID {
		return fmt.Errorf("the certificate is of %s in cluster %s", c.Node, c.ClusterID)
	}
	if _, err := ReadKeys(at(FileGossipKey)); err != nil {
		return err
	}
	was, _, err := readSecrets(o.path)
	if err != nil {
		return err
	}
	naming, _, err := readSecrets(at)
	if err == nil && !bytes.Equal(naming, was) {
		return errors.New("names.key is missing or another one: after a restart this node would not recognize the calls of the others")
	}
	return err
}

// nameKeys says what this node uses.
func (n *Node) nameKeys() (client.NodeKeys, error) {
	k := client.NodeKeys{Node: string(n.id), Names: []string{}}
	creds := n.creds.Load()
	gossip, err := ReadKeys(n.files.o.path(FileGossipKey))
	if err != nil {
		return k, err
	}
	for _, c := range certificatesIn(creds.CAPEM) {
		k.Authorities = append(k.Authorities, NameKey(c.Raw))
	}
	for _, c := range certificatesIn(creds.CertPEM) {
		k.Certificate, k.Names = NameKey(c.Raw), slices.Clone(c.DNSNames)
		for _, ip := range c.IPAddresses {
			k.Names = append(k.Names, ip.String())
		}
	}
	for _, key := range gossip {
		k.Gossip = append(k.Gossip, NameKey(key))
	}
	for _, key := range n.keys() {
		k.Cluster = append(k.Cluster, NameKey(key))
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

// NameKey names a key or a certificate without saying anything about it.
func NameKey(b []byte) string {
	sum := sha256.Sum256(append([]byte("tandem name of a key "), b...))
	return hex.EncodeToString(sum[:8])
}
