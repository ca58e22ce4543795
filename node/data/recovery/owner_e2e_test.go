//go:build e2e

package recovery

import (
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"tandem/cluster/store"
	"tandem/fsm"
	"tandem/fsm/members"
	"tandem/node/data/backup"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
)

const nobody = 65534

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// filesOfRoot lists what root owns below a directory.
func filesOfRoot(t *testing.T, dir string) (names []string) {
	succeed(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		var at syscall.Stat_t
		if err = errors.Join(err, syscall.Lstat(filepath.Join(dir, name), &at)); name != "." && (at.Uid == 0 || at.Gid == 0) {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// The node runs as its own user, and the operator works as root.
func TestCommandsKeepTheOwner(t *testing.T) {
	parent, log := t.TempDir(), slog.New(slog.DiscardHandler)
	succeed(t, os.Chown(parent, nobody, nobody))
	made, err := setup.Run(setup.Config{Dir: parent, Nodes: []setup.Node{{Name: "n1", IP: netip.MustParseAddr("127.0.0.1")}}}, time.Now())
	succeed(t, err)
	file, err := config.Load(made.Nodes[0].File)
	succeed(t, err)
	dir := datadir.Of(&file)
	kept := func(after string, err error) {
		t.Helper()
		if succeed(t, err, dir.CheckOwner()); len(filesOfRoot(t, dir.Root)) > 0 {
			t.Fatalf("after %s, root owns %q", after, filesOfRoot(t, dir.Root))
		}
	}
	kept("init", nil)
	if _, err := Restore(t.Context(), file, Source{File: made.Nodes[0].File}, nil, log); err == nil {
		t.Fatal("a configuration file was restored")
	}
	kept("a failed restore", nil)

	r, err := readRecovery(file, log)
	succeed(t, err)
	storage := backup.Directory(t.TempDir())
	newOrigin(t, r.repository(storage), time.Hour).ship(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	_, err = Restore(t.Context(), file, Source{Storage: storage}, nil, log)
	kept("a restore", err)
	_, err = ReadLog(dir.Root, 0, 1)
	kept("reading the log", err)
	_, err = Recover(t.Context(), file, Plan{}, log)
	kept("a recovery", err)

	old := t.TempDir() // belongs to root, and has other uses
	succeed(t, os.WriteFile(old+"/notes", nil, 0o600),
		os.Rename(dir.Path(store.DirRaft), filepath.Join(old, store.DirRaft)), os.Rename(dir.Path(datadir.DirCDRs), filepath.Join(old, datadir.DirCDRs)))
	_, _, err = r.transfersOf(old, 0)
	if succeed(t, err); !slices.Equal(filesOfRoot(t, old), []string{"notes"}) {
		t.Errorf("after reading a survivor, root owns %q", filesOfRoot(t, old))
	}
}

func TestOwnerGetsNoOtherFiles(t *testing.T) {
	dir, outside, disk := datadir.Dir{Root: t.TempDir()}, t.TempDir(), t.TempDir()
	succeed(t, os.Chown(dir.Root, nobody, nobody), os.Chown(disk, nobody, nobody), os.Mkdir(dir.Path("cdr"), 0o700),
		os.WriteFile(outside+"/a", nil, 0o600), os.WriteFile(outside+"/b", nil, 0o600), os.WriteFile(disk+"/1.log", nil, 0o600),
		os.Symlink(outside, dir.Path("export")), os.Symlink(outside+"/a", dir.Path("cdr/a")), os.Link(outside+"/b", dir.Path("b")),
		os.Symlink(disk, dir.Path(store.DirRaft)))
	if dir.CheckOwner() == nil {
		t.Error("root's files are not reported")
	}
	succeed(t, datadir.KeepOwner(dir.Root))
	if succeed(t, dir.CheckOwner()); len(filesOfRoot(t, outside)) != 2 || len(filesOfRoot(t, disk)) > 0 {
		t.Errorf("root owns %q outside, and %q on the disk of the log", filesOfRoot(t, outside), filesOfRoot(t, disk))
	}
}
