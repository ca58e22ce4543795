package setup

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/cluster/pki"
	"tandem/node/client"
	"tandem/node/host/datadir"
	"tandem/node/host/durable"
)

// Stage is a node's progress in a key rotation. Only nodes in the same or adjacent stages can communicate, so no node
// may be two stages ahead of another.
type Stage int

// The stages of a key rotation, in order.
const (
	Before  Stage = iota // the node does not know the new keys
	Trusts               // the node accepts the new keys but uses the old keys
	Uses                 // the node uses the new keys and still accepts the old keys
	Forgets              // the node knows only the new keys
)

// Rotation replaces the cluster's CA, its keys and the certificates of all nodes while the cluster is running. Its
// files stay in the cluster's directory until it is finished, so an interrupted rotation can be resumed.
type Rotation struct {
	root     string
	old, new authority
	names    []byte // contents of the key file from which Call-IDs and tags are computed
}

// authority holds the secrets that are stored in a cluster's directory: the CA, the gossip key and the cluster key.
// Each key is held as the contents of its key file.
type authority struct {
	ca              pki.CA
	gossip, cluster []byte
}

// Subdirectories of the cluster's directory for the new, the retired and the current keys.
const (
	dirNext    = "next"
	dirRetired = "retired"
	dirPKI     = "pki"
)

// Rotate starts a key rotation, or resumes an unfinished rotation.
func Rotate(dir string, now time.Time) (_ *Rotation, failed error) {
	r := &Rotation{root: filepath.Join(dir, dirCluster)}
	defer func() { failed = errors.Join(failed, datadir.KeepOwner(r.root)) }()
	if _, err := os.Lstat(filepath.Join(r.root, dirPKI)); errors.Is(err, fs.ErrNotExist) {
		// A rotation was interrupted just before its last rename. Complete that step.
		if err := os.Rename(filepath.Join(r.root, dirNext), filepath.Join(r.root, dirPKI)); err != nil {
			return nil, err
		}
	}
	var err error
	if r.old, err = loadAuthority(filepath.Join(r.root, dirPKI)); err != nil {
		return nil, fmt.Errorf("%s: %w", r.root, err)
	}
	if r.names, err = namesKey(r.root); err != nil {
		return nil, err
	}
	next := filepath.Join(r.root, dirNext)
	if _, err := os.Lstat(next); errors.Is(err, fs.ErrNotExist) {
		if err := r.make(next, now); err != nil {
			return nil, err
		}
	}
	if r.new, err = loadAuthority(next); err != nil {
		return nil, fmt.Errorf("%s: %w", next, err)
	}
	// API clients must trust both CAs, because during the rotation nodes may have certificates from either.
	return r, durable.WriteFile(filepath.Join(r.root, datadir.FileCA), slices.Concat(r.old.ca.CertPEM, r.new.ca.CertPEM), 0o600)
}

// namesKey returns the secret key from which Call-IDs and tags are computed, in the format of its key file. That file
// is created by the first key rotation. Until then, namesKey derives the key from the cluster key.
func namesKey(root string) ([]byte, error) {
	file, err := os.ReadFile(filepath.Join(root, datadir.FileNamesKey))
	if !errors.Is(err, fs.ErrNotExist) {
		return file, err
	}
	keys, err := datadir.ReadKeys(filepath.Join(root, datadir.FileClusterKey))
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%x\n", datadir.NamesKey(keys[0])), nil
}

// make generates a new CA and new keys and stores them in dir, which is created atomically.
func (r *Rotation) make(dir string, now time.Time) error {
	ca, err := pki.CreateCA(r.old.ca.ClusterID, now)
	if err != nil {
		return err
	}
	part := dir + ".part"
	if err := os.RemoveAll(part); err != nil {
		return err
	}
	err = write(part, map[string][]byte{
		"ca.pem": ca.CertPEM, "ca.key": ca.KeyPEM, "gossip.key": key(), "cluster.key": key(), "names.key": r.names,
	})
	if err != nil {
		return err
	}
	return os.Rename(part, dir)
}

func loadAuthority(dir string) (a authority, err error) {
	var parts [4][]byte
	for i, name := range []string{"ca.pem", "ca.key", "gossip.key", "cluster.key"} {
		if parts[i], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return a, err
		}
	}
	first, _ := pem.Decode(parts[0]) // during a rotation, the file holds the current CA and then the new CA
	if first == nil {
		return a, pki.ErrNotPEM
	}
	a.ca, err = pki.LoadCA(pem.EncodeToMemory(first), parts[1])
	a.gossip, a.cluster = parts[2], parts[3]
	return a, err
}

// nameOf returns the identifier of a CA certificate, in the form that nodes use when they list their trusted CAs.
func nameOf(ca pki.CA) string {
	block, _ := pem.Decode(ca.CertPEM)
	return datadir.NameKey(block.Bytes)
}

// Stage returns the stage of the key rotation that a node has reached, based on the keys that the node reports.
func (r *Rotation) Stage(k client.NodeKeys) Stage {
	newest := nameOf(r.new.ca)
	switch {
	case !slices.Contains(k.Authorities, newest):
		return Before
	case k.Authorities[0] != newest:
		return Trusts
	case len(k.Authorities) > 1:
		return Uses
	}
	return Forgets
}

// Files returns the key files that a node must install to enter the given stage of a key rotation.
func (r *Rotation) Files(to Stage, k client.NodeKeys, now time.Time) (client.KeyFiles, error) {
	files := map[string]string{"names.key": string(r.names)}
	put := func(first, second authority) {
		files["ca.pem"] = string(first.ca.CertPEM) + string(second.ca.CertPEM)
		files["gossip.key"] = lines(first.gossip, second.gossip)
		files["cluster.key"] = lines(first.cluster, second.cluster)
	}
	switch to {
	case Trusts:
		put(r.old, r.new)
	case Uses:
		put(r.new, r.old)
		c, err := r.new.ca.IssueNode(k.Node, k.Names, now)
		if err != nil {
			return client.KeyFiles{}, err
		}
		files["node.pem"], files["node.key"] = string(c.CertPEM), string(c.KeyPEM)
	case Forgets:
		put(r.new, authority{})
	}
	return client.KeyFiles{Files: files}, nil
}

// lines joins the contents of several key files into one text, which has one key per line.
func lines(files ...[]byte) string {
	var b strings.Builder
	for _, f := range files {
		if f = bytes.TrimSpace(f); len(f) > 0 {
			b.Write(append(f, '\n'))
		}
	}
	return b.String()
}

// Finish makes the new keys the current keys of the cluster's directory. It moves the old keys into a subdirectory of
// "retired" and returns its path. Backups made with the old keys still need them.
func (r *Rotation) Finish(now time.Time) (retired string, err error) {
	defer func() { err = errors.Join(err, datadir.KeepOwner(r.root)) }()
	dir := filepath.Join(r.root, dirRetired)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	earlier, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	// The counter distinguishes rotations that finish within the same second.
	retired = filepath.Join(dir, fmt.Sprintf("%s-%03d", now.UTC().Format("2006-01-02T150405"), len(earlier)+1))
	if err := os.Rename(filepath.Join(r.root, dirPKI), retired); err != nil {
		return "", err
	}
	return retired, os.Rename(filepath.Join(r.root, dirNext), filepath.Join(r.root, dirPKI))
}
