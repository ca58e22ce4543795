package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"syscall"

	"tandem/cluster"
	"tandem/cluster/store"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/table"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
	"tandem/node/host/datadir"
	"tandem/node/host/vault"
)

// source is a private copy of a cluster's state and history.
type source struct {
	head  backup.Head
	state *fsm.State
	env   *core.Env
	tx    *core.Tx
	rows  *cdr.Store
	vault *vault.Vault
	close func() error // removes the copy
}

// open copies a data directory or a backup to the directory scratch, and reads the copy. The stores of a node write to
// their files even when they are only opened.
func open(ctx context.Context, o options, scratch string) (_ *source, err error) {
	dir := datadir.Dir{Root: o.data}
	naming, keys, err := dir.Secrets()
	if err != nil {
		return nil, fmt.Errorf("read the cluster's keys: %w", err)
	}
	s := &source{}
	if s.vault, err = vault.New(datadir.DeriveAll(keys, "passwords towards gateways")...); err != nil {
		return nil, err
	}
	if o.backup == "" {
		if err := copyStopped(dir, scratch); err != nil {
			return nil, err
		}
	}
	if s.rows, err = cdr.Open(filepath.Join(scratch, datadir.DirCDRs), nil); err != nil {
		return nil, err
	}
	writing, stop := context.WithCancel(context.Background())
	written := make(chan error, 1)
	go func() { written <- s.rows.Run(writing) }()
	s.close = func() error {
		stop()
		return errors.Join(<-written, os.RemoveAll(scratch))
	}
	if o.backup == "" {
		err = s.replay(dir, scratch, naming)
	} else {
		err = s.restore(o.backup, keys)
	}
	if err = errors.Join(err, s.rows.SyncAll(ctx)); err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.env, s.tx = private(s.state, "env").Interface().(*core.Env), private(s.state, "tx").Interface().(*core.Tx)
	return s, nil
}

// copyStopped copies the log, the snapshots and the history of a node. It holds a lock that keeps the node from starting.
func copyStopped(dir datadir.Dir, scratch string) error {
	if _, err := os.Stat(dir.Path("format")); err == nil {
		return fmt.Errorf("a later build than 508b8565 has written %s", dir.Root)
	}
	lock, err := os.Open(filepath.Join(dir.Path(datadir.DirCDRs), "audit.db"))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no node of build 508b8565 has run in %s: %w", dir.Root, err)
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("%s is in use, so stop its node first: %w", dir.Root, err)
	}
	for _, name := range []string{"raft", datadir.DirCDRs} {
		if err := copyTree(dir.Path(name), filepath.Join(scratch, name), nil); err != nil {
			return fmt.Errorf("copy %s: %w", dir.Path(name), err)
		}
	}
	return nil
}

// copyTree copies a file or a directory. Unlike [os.CopyFS] it follows symbolic links, because the stores would write
// through a copied link into the node's own files. The argument parents holds the directories that are being copied.
func copyTree(from, to string, parents []fs.FileInfo) error {
	info, err := os.Stat(from)
	switch {
	case err != nil:
		return err
	case info.Mode().IsRegular():
		return copyFile(from, to)
	case !info.IsDir():
		return fmt.Errorf("%s is neither a file nor a directory", from)
	case slices.ContainsFunc(parents, func(parent fs.FileInfo) bool { return os.SameFile(parent, info) }):
		return fmt.Errorf("%s leads to a directory that contains it", from)
	}
	entries, err := os.ReadDir(from)
	if err = cmp.Or(err, os.MkdirAll(to, 0o700)); err != nil {
		return err
	}
	for _, entry := range entries {
		if err := copyTree(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name()), append(parents, info)); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// replay restores the newest snapshot, and applies the log after it.
func (s *source) replay(dir datadir.Dir, scratch string, naming []byte) error {
	id, node, err := identity(dir)
	if err != nil {
		return err
	}
	s.head = backup.Head{ClusterID: id.ClusterID, Generation: id.Generation, Node: node}
	log, snapshots, err := store.Open(scratch)
	if err != nil {
		return err
	}
	machine := replica.New(fsm.Config{HashKey: datadir.HashKey(naming)}, s.rows, slog.New(slog.DiscardHandler))
	err = cluster.Replay(cluster.Remains{ClusterID: id.ClusterID, Log: log, Stable: log, Snapshots: snapshots}, machine)
	machine.View(func(state *fsm.State) { s.state = state })
	return errors.Join(err, log.Close())
}

// identity reads the cluster's identity and the node's name, which only the node's certificate holds.
func identity(dir datadir.Dir) (datadir.Identity, string, error) {
	_, creds, _ := dir.Identity() // fails, because dir has no name yet
	dir.Node = creds.Node
	id, _, err := dir.Identity()
	return id, dir.Node, err
}

func (s *source) restore(path string, keys [][]byte) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	m, err := backup.Read(f, datadir.BackupKeys(keys), backup.Sink{Rows: s.rows.Fill, State: func(r io.Reader) (err error) {
		if _, err = cluster.ReadBackup(r); err == nil {
			s.state, err = fsm.Restore(r)
		}
		return err
	}})
	if err != nil {
		return fmt.Errorf("%s cannot be read as a backup of build 508b8565: %w", path, err)
	}
	s.head = m.Head
	return nil
}

// private returns an unexported field of the struct that p points to. The exporter must not change the old packages,
// which offer no way to list all records.
func private(p any, name string) reflect.Value {
	f := reflect.ValueOf(p).Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

// tables returns all tables of the state by their kind. Each is a [table.Table].
func (s *source) tables() map[table.Kind]reflect.Value {
	all := map[table.Kind]reflect.Value{}
	for _, t := range private(&s.env.Tables, "tables").Seq2() {
		all[t.Elem().Elem().FieldByName("Kind").Interface().(table.Kind)] = t.Elem()
	}
	return all
}

// each calls visit with the key of each record of a table and a pointer to the record, in the order of the keys.
func (s *source) each(kind table.Kind, visit func(key, record any)) {
	t := s.tables()[kind]
	get := t.MethodByName("Get")
	for _, key := range t.MethodByName("Keys").Call(nil)[0].Seq2() {
		visit(key.Interface(), get.Call([]reflect.Value{key})[0].Interface())
	}
}
