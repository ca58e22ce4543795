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
)

// Stage is how far a node is on the way from the old keys to the new ones. Nodes whose
// stages are neighbours understand each other, so no node may be two ahead of another.
type Stage int

// The stages.
const (
	Before  Stage = iota // it does not know the new ones
	Trusts               // it accepts them, and uses the old ones
	Uses                 // it uses them, and accepts the old ones
	Forgets              // it knows no others
)

// Rotation replaces the cluster's CA, its keys and the certificates of all nodes while
// the cluster runs. It is kept in the cluster's directory until it is finished, so that
// one that was interrupted goes on.
type Rotation struct {
	root     string
	old, new authority
	names    []byte // the key that names calls, as a file
}

// authority is what a cluster's directory holds: the CA, and files of one key each.
type authority struct {
	ca              pki.CA
	gossip, cluster []byte
}

// The files of a rotation and of what came before it, in the cluster's directory.
const (
	dirNext    = "next"
	dirRetired = "retired"
	dirPKI     = "pki"
)

// Rotate begins a rotation, or goes on with the one that was begun.
func Rotate(dir string, now time.Time) (*Rotation, error) {
	r := &Rotation{root: filepath.Join(dir, dirCluster)}
	if _, err := os.Lstat(filepath.Join(r.root, dirPKI)); errors.Is(err, fs.ErrNotExist) {
		// One that was interrupted in its last step.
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
	// API clients meet nodes of both.
	return r, replace(filepath.Join(r.root, datadir.FileCA), slices.Concat(r.old.ca.CertPEM, r.new.ca.CertPEM))
}

// namesKey returns the file of the key that names calls, which the first rotation makes.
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

// make puts a new CA and new keys into a directory that appears as a whole.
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
	first, _ := pem.Decode(parts[0]) // behind it is that of a rotation under way
	if first == nil {
		return a, pki.ErrNotPEM
	}
	a.ca, err = pki.LoadCA(pem.EncodeToMemory(first), parts[1])
	a.gossip, a.cluster = parts[2], parts[3]
	return a, err
}

// replace writes a file that is there already, at once.
func replace(path string, b []byte) error {
	part := path + ".part"
	if err := errors.Join(os.WriteFile(part, b, 0o600), os.Chmod(part, 0o600)); err != nil {
		return err
	}
	return os.Rename(part, path)
}

// nameOf is that of a CA's certificate, as nodes say it.
func nameOf(ca pki.CA) string {
	block, _ := pem.Decode(ca.CertPEM)
	return datadir.NameKey(block.Bytes)
}

// Stage says how far a node is.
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

// Files are what brings a node to a stage from the one before.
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

// lines joins files of keys.
func lines(files ...[]byte) string {
	var b strings.Builder
	for _, f := range files {
		if f = bytes.TrimSpace(f); len(f) > 0 {
			b.Write(append(f, '\n'))
		}
	}
	return b.String()
}

// Finish makes the new keys those of the cluster's directory. The old ones are kept in
// "retired": backups of their time need them.
func (r *Rotation) Finish(now time.Time) (retired string, err error) {
	dir := filepath.Join(r.root, dirRetired)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	earlier, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	// The number tells two rotations of one second apart.
	retired = filepath.Join(dir, fmt.Sprintf("%s-%03d", now.UTC().Format("2006-01-02T150405"), len(earlier)+1))
	if err := os.Rename(filepath.Join(r.root, dirPKI), retired); err != nil {
		return "", err
	}
	return retired, os.Rename(filepath.Join(r.root, dirNext), filepath.Join(r.root, dirPKI))
}
