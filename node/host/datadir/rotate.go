package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"tandem/cluster/pki"
	"tandem/node/host/durable"
)

// dirPKI is the directory for keys and certificates, and dirNextPKI is the directory in which their replacements are
// staged.
const (
	dirPKI     = "pki"
	dirNextPKI = "pki.next"
)

// ReplaceKeys replaces the given files in the key directory. It stages a new directory, validates it, and swaps the two
// directories atomically, so that after a crash the node finds either all old keys or all new keys.
func (d Dir) ReplaceKeys(clusterID string, files map[string]string) error {
	names := []string{FileCA, FileCert, FileKey, FileGossipKey, FileClusterKey, FileNamesKey}
	for name := range files {
		if !slices.Contains(names, dirPKI+"/"+name) {
			return fmt.Errorf("%q is not a key file", name)
		}
	}
	next := d.Path(dirNextPKI)
	err := d.stageKeys(next, files)
	if err == nil {
		err = d.checkKeys(clusterID, next)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(next))
	}
	if err := unix.Renameat2(unix.AT_FDCWD, next, unix.AT_FDCWD, d.Path(dirPKI), unix.RENAME_EXCHANGE); err != nil {
		return fmt.Errorf("exchange %s: %w", d.Path(dirPKI), err)
	}
	return errors.Join(durable.SyncDir(d.Root), os.RemoveAll(next))
}

// stageKeys fills dir with the new files and copies of the unchanged files. It syncs everything to disk before it
// returns, so that a power failure cannot leave an empty key file.
func (d Dir) stageKeys(dir string, files map[string]string) error {
	present, err := os.ReadDir(d.Path(dirPKI))
	if err := errors.Join(err, os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return err
	}
	all := map[string]string{}
	for _, f := range present {
		b, err := os.ReadFile(filepath.Join(d.Path(dirPKI), f.Name()))
		if err != nil {
			return err
		}
		all[f.Name()] = string(b)
	}
	maps.Copy(all, files)
	for name, text := range all {
		if err := durable.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// checkKeys returns an error if this node could not start with the keys in dir.
func (d Dir) checkKeys(clusterID, dir string) error {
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
	if c.Node != d.Node || c.ClusterID != clusterID {
		return fmt.Errorf("the certificate is for node %s in cluster %s", c.Node, c.ClusterID)
	}
	if _, err := ReadKeys(at(FileGossipKey)); err != nil {
		return err
	}
	was, _, err := readSecrets(d.Path)
	if err != nil {
		return err
	}
	naming, _, err := readSecrets(at)
	if err == nil && !bytes.Equal(naming, was) {
		return errors.New("names.key is missing or different: after a restart, this node would not recognize the calls of the other nodes")
	}
	return err
}
