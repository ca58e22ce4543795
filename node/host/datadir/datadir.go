// Package datadir reads and replaces the files that identify a node in its data directory: cluster.json, certificates
// and keys.
//
// It never opens the log or the stores in that directory, and it always replaces a file as a whole. [Of] returns the
// data directory for a configuration.
package datadir

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"tandem/cluster/pki"
	"tandem/cluster/store"
	"tandem/fsm/access"
	"tandem/node/host/config"
	"tandem/node/host/durable"
)

// Paths within a data directory, which "tandem init" creates.
const (
	FileCA         = "pki/ca.pem"
	FileCert       = "pki/node.pem"
	FileKey        = "pki/node.key"
	FileGossipKey  = "pki/gossip.key"  // see ReadKeys for the format
	FileClusterKey = "pki/cluster.key" // see ReadKeys for the format
	FileNamesKey   = "pki/names.key"   // see NamesKey
	FileCluster    = "cluster.json"
	FileOutbox     = "outbox.db"
	FileImport     = "import.begun" // exists while an import is unfinished
	DirCDRs        = "cdr"
	DirRecordings  = "recordings"
	DirTraces      = "traces"
)

// Dir is a node's data directory.
type Dir struct {
	Root string
	Node string // name of the node that the directory must belong to
}

// Of returns the data directory that a configuration names.
func Of(file *config.Config) Dir { return Dir{file.Node.DataDir, file.Node.Name} }

// Path returns the path of the named file in the directory.
func (d Dir) Path(name string) string { return filepath.Join(d.Root, name) }

// Identity is the contents of cluster.json.
type Identity struct {
	ClusterID  string     `json:"cluster_id"`
	Generation uint32     `json:"generation"`
	Founder    uint64     `json:"branch,omitempty,string"` // the branch that began the generation; 0 at feature level 1
	AdminToken AdminToken `json:"admin_token"`
	// AdminPassword is the hash of the initial password of the user admin.
	AdminPassword string `json:"admin_password,omitempty"`
}

// AdminToken is the initial administrator token, without its secret.
type AdminToken struct {
	ID     string `json:"id"`
	SHA256 string `json:"sha256"` // hash of the secret, in hexadecimal
}

// ErrNotInitialized means that the data directory was not created by "tandem init".
var ErrNotInitialized = errors.New("data directory is not initialized")

// Identity reads cluster.json and the node's TLS credentials, and checks that they belong to the same cluster and to
// d.Node. If cluster.json is missing, the error wraps ErrNotInitialized.
func (d Dir) Identity() (Identity, pki.Credentials, error) {
	var id Identity
	b, err := os.ReadFile(d.Path(FileCluster))
	if errors.Is(err, fs.ErrNotExist) {
		return id, pki.Credentials{}, &config.Error{
			Key: "node.data_dir", Problem: d.Root + " was not made by \"tandem init\": it has no " + FileCluster, Cause: ErrNotInitialized,
		}
	}
	if err != nil {
		return id, pki.Credentials{}, err
	}
	if err := json.Unmarshal(b, &id); err != nil {
		return id, pki.Credentials{}, fmt.Errorf("%s: %w", d.Path(FileCluster), err)
	}
	var pem [3][]byte
	for i, name := range []string{FileCert, FileKey, FileCA} {
		if pem[i], err = os.ReadFile(d.Path(name)); err != nil {
			return id, pki.Credentials{}, err
		}
	}
	creds, err := pki.Load(pem[0], pem[1], pem[2])
	if err != nil {
		return id, creds, &config.Error{Key: "node.data_dir", Problem: d.Path("pki") + ": " + err.Error(), Cause: err}
	}
	switch {
	case creds.ClusterID != id.ClusterID:
		return id, creds, &config.Error{Key: "node.data_dir", Problem: fmt.Sprintf(
			"%s belongs to cluster %s, but the node's certificate belongs to cluster %s: "+
				"one of them was copied from another cluster", d.Path(FileCluster), id.ClusterID, creds.ClusterID)}
	case creds.Node != d.Node:
		return id, creds, &config.Error{Key: "node.name", Problem: fmt.Sprintf(
			"%q, but the certificate in %s is for %q", d.Node, d.Path("pki"), creds.Node)}
	}
	return id, creds, nil
}

// Token returns the initial administrator token. Its ID is empty if there is none.
func (id Identity) Token() (access.Token, error) {
	if id.AdminToken.ID == "" {
		return access.Token{}, nil
	}
	hash, err := hex.DecodeString(id.AdminToken.SHA256)
	if err != nil || len(hash) != 32 {
		return access.Token{}, fmt.Errorf("%s: admin_token.sha256 must be 64 hex digits", FileCluster)
	}
	return access.Token{ID: id.AdminToken.ID, Name: "admin", Hash: [32]byte(hash), Role: "admin"}, nil
}

// WriteIdentity replaces cluster.json.
func (d Dir) WriteIdentity(id Identity) error {
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(d.Path(FileCluster), append(b, '\n'), 0o600)
}

// CheckImport returns an error if an import into d has begun and not finished.
func (d Dir) CheckImport() error {
	if _, err := os.Lstat(d.Path(FileImport)); err != nil {
		return nil
	}
	return fmt.Errorf("the import into %s has not finished: wait for it, or repeat tandem cluster import", d.Root)
}

// Used returns the path of a file or directory that shows that a node has already run in d, or "" if there is none.
func (d Dir) Used() (string, error) {
	for _, name := range []string{FileOutbox, DirCDRs} {
		if _, err := os.Lstat(d.Path(name)); !errors.Is(err, fs.ErrNotExist) {
			return d.Path(name), err
		}
	}
	return store.Used(d.Root)
}
