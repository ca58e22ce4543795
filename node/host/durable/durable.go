// Package durable replaces files atomically, so that a crash leaves either the old or the new content. A function of this
// package returns nil only after the content and its name are on disk.
//
// It never changes the owner of a file. A command that may run as root calls datadir.KeepOwner afterwards. A crash can leave
// a temporary file, whose name is a dot, the file's name and some digits.
//
//	err := durable.WriteFile(path, content, 0o600)
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// Write creates or replaces the file at path with what fill writes. If fill fails, nothing changes. The file gets exactly the
// permissions perm, whatever the umask is.
func Write(path string, perm fs.FileMode, fill func(*os.File) error) error {
	dir := filepath.Dir(path)
	if err := replace(path, fill, renameio.WithTempDir(dir), renameio.WithStaticPermissions(perm)); err != nil {
		return err
	}
	return SyncDir(dir)
}

// WriteFile is like [Write] for content that is in memory.
func WriteFile(path string, content []byte, perm fs.FileMode) error {
	return Write(path, perm, writing(content))
}

// WriteIn is like [WriteFile] for a file directly in root.
func WriteIn(root *os.Root, name string, content []byte, perm fs.FileMode) error {
	if err := replace(name, writing(content), renameio.WithRoot(root), renameio.WithStaticPermissions(perm)); err != nil {
		return err
	}
	return syncOpened(root.Open("."))
}

// SyncDir fsyncs a directory, so that changes to its entries are on disk.
func SyncDir(dir string) error { return syncOpened(os.Open(dir)) }

func replace(path string, fill func(*os.File) error, options ...renameio.Option) error {
	pending, err := renameio.NewPendingFile(path, options...)
	if err != nil {
		return err
	}
	defer func() { _ = pending.Cleanup() }() // it has work only after another error
	if err := fill(pending.File); err != nil {
		return err
	}
	return pending.CloseAtomicallyReplace()
}

func writing(content []byte) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(content)
		return err
	}
}

func syncOpened(dir *os.File, err error) error {
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
