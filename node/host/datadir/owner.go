package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"tandem/cluster/store"
)

// KeepOwner gives the files that root has written in a directory to the user whom the directory belongs to, so that a
// node that runs as that user can open them. Every command that writes a node's files must call it afterwards, even after
// an error. It does nothing unless the process runs as root.
//
// The names restrict it to some entries of the directory. It never changes a file outside the directory through a link,
// except in a linked directory of the same user.
func KeepOwner(dir string, names ...string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return eachFileOfRoot(dir, names, func(in *os.Root, name string, to *syscall.Stat_t) error {
		if err := in.Lchown(name, int(to.Uid), int(to.Gid)); err != nil {
			return fmt.Errorf("the files in %s were written as root; run chown -R %d:%d on it: %w", dir, to.Uid, to.Gid, err)
		}
		return nil
	})
}

// CheckOwner returns an error if root owns the log or the stores of a node that runs as another user. That happens when a
// command is killed before it has called [KeepOwner].
func (d Dir) CheckOwner() error {
	return eachFileOfRoot(d.Root, stores(), func(in *os.Root, name string, to *syscall.Stat_t) error {
		return fmt.Errorf("%s belongs to root, so a node that runs as user %d cannot use it: run chown -R %[2]d:%d %s",
			filepath.Join(in.Name(), name), to.Uid, to.Gid, d.Root)
	})
}

// stores returns the entries of a data directory without which a node cannot start.
func stores() []string {
	return []string{dirPKI, FileCluster, fileFormat, store.DirRaft, DirCDRs, FileOutbox}
}

// eachFileOfRoot visits the files of root in another user's directory, until visit returns an error.
func eachFileOfRoot(dir string, names []string, visit func(in *os.Root, name string, owner *syscall.Stat_t) error) error {
	root, err := os.OpenRoot(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer root.Close()
	// The stores count too, because operators move them into directories that they have created as root.
	own := cmp.Or(ownerOf(root, "."), new(syscall.Stat_t))
	owner := cmp.Or(ownerOf(root, dirPKI), ownerOf(root, store.DirRaft), own)
	switch {
	case owner.Uid == 0:
		return nil
	case len(names) > 0:
	case owner.Uid != own.Uid: // the directory may have other uses
		names = stores()
	default:
		entries, err := fs.ReadDir(root.FS(), ".")
		if err != nil {
			return err
		}
		for _, e := range entries {
			names = append(names, e.Name())
		}
	}
	for _, name := range names {
		if err := walkEntry(root, name, owner, visit); err != nil {
			return err
		}
	}
	return nil
}

// ownerOf returns the status of a file, or nil if the file belongs to root or cannot be read.
func ownerOf(in *os.Root, name string) *syscall.Stat_t {
	if info, err := in.Lstat(name); err == nil && info.Sys().(*syscall.Stat_t).Uid != 0 {
		return info.Sys().(*syscall.Stat_t)
	}
	return nil
}

// walkEntry is like eachFileOfRoot for one entry of the directory.
func walkEntry(in *os.Root, top string, owner *syscall.Stat_t, visit func(*os.Root, string, *syscall.Stat_t) error) error {
	if _, err := in.Readlink(top); err == nil { // for example, the log is on another disk
		linked, err := os.OpenRoot(filepath.Join(in.Name(), top))
		if err != nil {
			return nil // the link does not lead to a directory
		}
		defer linked.Close()
		if at := ownerOf(linked, "."); at == nil || at.Uid != owner.Uid {
			return nil
		}
		in, top = linked, "."
	}
	return fs.WalkDir(in.FS(), top, func(name string, _ fs.DirEntry, unreadable error) error {
		info, err := in.Lstat(name)
		if unreadable != nil || err != nil { // the file is gone, or lies where this process cannot have written
			return nil
		}
		if at := info.Sys().(*syscall.Stat_t); at.Uid == 0 && (info.IsDir() || at.Nlink == 1) {
			return visit(in, name, owner)
		}
		return nil
	})
}
