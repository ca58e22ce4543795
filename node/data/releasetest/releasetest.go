// Package releasetest gives tests the files that earlier releases of Tandem have really written, together with what
// each release reported about them. Only tests import it. It never changes a recorded release.
//
// Each folder in testdata/releases is named after a release. Its archive holds three nodes that were killed during
// calls, a backup file and a continuous backup. All keys in it are test keys.
//
//	for _, version := range releasetest.Versions() {
//		r, err := releasetest.Open(version, t.TempDir())
//		args, err := r.Prepare(releasetest.FromFile) // run tandem with these arguments, and start the first node
//		err = r.Settled.Verify(ctx, r.Get(http.DefaultClient))
//	}
//
// To add a release, run the recorder with that release's binary, and add the checksums to cmd/tidy/released_test.go:
//
//	TANDEM_E2E_BIN=$PWD/bin/tandem .ci/alone go test -tags e2e ./node/data/releasetest -run Record -release X.Y.Z
package releasetest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tandem/cluster/pki"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

//go:embed testdata/releases
var recorded embed.FS

// The files in the folder of a release.
const (
	FileArchive  = "data.tar.gz"
	FileReported = "reported.json"
)

// Nodes is the size of a recorded cluster.
const Nodes = 3

// Release is an unpacked copy of the files of one release.
//
// Each node has a snapshot with live calls, and a sealed segment of each kind of row. The log tails of the first two
// nodes contain charged calls and payments whose rows are stored, and so do the log pieces of the continuous backup.
// The first node owns the live calls: one over SIP, one with SRTP and one over H.323. Its outbox holds the end of a
// fourth call.
type Release struct {
	Dir string `json:"-"` // where the files are unpacked

	Root   string    // where the files were when the release wrote them
	Token  string    // an administrator's API token
	Killed time.Time // when the last node was killed

	// Settled describes the accounts without live calls, shortly before the nodes were killed. It holds for the data
	// directories and for both backups.
	Settled Report
	// Recording describes a recorded call. The backups of 0.1.0 have no recordings.
	Recording Report
	// Ended describes the accounts of the live calls, after the release itself had ended those calls in a recovery.
	Ended map[Recovery]Report
}

// Versions returns the names of the recorded releases, such as "0.1.0".
func Versions() (names []string) {
	folders, _ := recorded.ReadDir("testdata/releases") // the folder is embedded
	for _, f := range folders {
		names = append(names, f.Name())
	}
	return names
}

// Open unpacks a recorded release into an empty directory.
func Open(version, dir string) (*Release, error) {
	archive, errArchive := recorded.ReadFile("testdata/releases/" + version + "/" + FileArchive)
	reported, errReported := recorded.ReadFile("testdata/releases/" + version + "/" + FileReported)
	r := new(Release)
	if err := errors.Join(errArchive, errReported, json.Unmarshal(reported, r)); err != nil {
		return nil, fmt.Errorf("release %s: %w", version, err)
	}
	return r.Unpack(archive, dir)
}

// Unpack extracts the release's archive into an empty directory, and returns a Release that refers to this copy. It
// makes two changes that an operator would make too: it corrects the paths in the configuration files, and it renews
// the certificates of the cluster once they are about to expire.
func (r Release) Unpack(archive []byte, dir string) (*Release, error) {
	r.Dir = dir
	if err := extract(archive, dir); err != nil {
		return nil, fmt.Errorf("extract the archive: %w", err)
	}
	for i := range Nodes {
		text, err := os.ReadFile(r.ConfigFile(i))
		if err == nil {
			err = os.WriteFile(r.ConfigFile(i), bytes.ReplaceAll(text, []byte(r.Root), []byte(dir)), 0o600)
		}
		if err != nil {
			return nil, err
		}
	}
	if time.Since(r.Killed) > certificatesLast {
		return &r, r.renewCertificates()
	}
	return &r, nil
}

// certificatesLast is a little less than the lifetime of a node's certificate.
const certificatesLast = 9 * 365 * 24 * time.Hour

func extract(archive []byte, dir string) error {
	plain, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		return err
	}
	for files := tar.NewReader(plain); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		path, mode := filepath.Join(dir, h.Name), fs.FileMode(h.Mode).Perm()
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, mode)
		} else if content, bad := io.ReadAll(files); bad != nil {
			err = bad
		} else {
			err = os.WriteFile(path, content, mode)
		}
		if err != nil {
			return err
		}
	}
}

// renewCertificates gives all nodes certificates from a new authority.
func (r *Release) renewCertificates() error {
	var ca pki.CA
	for i := range Nodes {
		dir := r.DataDir(i)
		id, _, err := dir.Identity()
		if err == nil && i == 0 {
			ca, err = pki.CreateCA(id.ClusterID, time.Now())
		}
		if err != nil {
			return err
		}
		creds, err := ca.IssueNode(dir.Node, nil, time.Now())
		for name, pem := range map[string][]byte{datadir.FileCA: creds.CAPEM, datadir.FileCert: creds.CertPEM, datadir.FileKey: creds.KeyPEM} {
			err = errors.Join(err, os.WriteFile(dir.Path(name), pem, 0o600))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// DataDir returns the data directory of a node, counting from 0.
func (r *Release) DataDir(node int) datadir.Dir {
	name := fmt.Sprint("n", node+1)
	return datadir.Dir{Root: filepath.Join(r.Dir, name), Node: name}
}

// ConfigFile returns the path of a node's configuration file.
func (r *Release) ConfigFile(node int) string { return r.DataDir(node).Path("tandem.toml") }

// Config loads a node's configuration file. Its addresses are 127.0.0.181 to 127.0.0.183 with the default ports, so only
// one copy of a release can run in a network namespace at a time.
func (r *Release) Config(node int) (config.Config, error) { return config.Load(r.ConfigFile(node)) }

// BackupFile returns the path of the backup file.
func (r *Release) BackupFile() string { return filepath.Join(r.Dir, "tandem.backup") }

// Repository returns the directory of the continuous backup.
func (r *Release) Repository() string { return filepath.Join(r.Dir, "sinks", "offsite") }

// Recovery names a way to start a new cluster from the files of a release.
type Recovery string

// The recoveries.
const (
	FromSurvivor   Recovery = "survivor"
	FromFile       Recovery = "backup-file"
	FromRepository Recovery = "continuous-backup"
)

// Recoveries returns all recoveries.
func Recoveries() []Recovery { return []Recovery{FromSurvivor, FromFile, FromRepository} }

// Prepare readies the first node for a recovery as the manual describes, and returns the arguments of the tandem
// command that carries it out.
func (r *Release) Prepare(how Recovery) (args []string, err error) {
	if how == FromSurvivor {
		return []string{"cluster", "recover", "--yes", "--config", r.ConfigFile(0)}, nil
	}
	dir := r.DataDir(0)
	files, err := os.ReadDir(dir.Root)
	for _, f := range files {
		if !slices.Contains([]string{"pki", datadir.FileCluster, "tandem.toml"}, f.Name()) {
			err = errors.Join(err, os.RemoveAll(dir.Path(f.Name())))
		}
	}
	from := r.BackupFile()
	if how == FromRepository {
		from = r.Repository()
	}
	return []string{"cluster", "backup", "restore", from, "--config", r.ConfigFile(0)}, err
}
