package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"tandem/node/host/datadir"
)

// issued lists the files in a node's directory that do not count as the node's data: its log file, and the files that
// "tandem init" creates.
var issued = []string{"pki", "tandem.toml", "log", datadir.FileCluster}

func (c *Cluster) dir(i int) string { return filepath.Join(c.cfg.Dir, c.Name(i)) }

// stored lists the files and directories that a node has created.
func (c *Cluster) stored(i int) ([]string, error) {
	entries, err := os.ReadDir(c.dir(i))
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if !slices.Contains(issued, e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Forget deletes all data of a node. The node must be stopped.
func (c *Cluster) Forget(i int) error {
	names, err := c.stored(i)
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(c.dir(i), name)))
	}
	return err
}

// Lie simulates a disk that acknowledges writes without storing them. It copies the data of a running node and returns
// a function. That function kills the node and restores the copy, so that everything written in between is lost.
func (c *Cluster) Lie(i int) (cut func() error, err error) {
	pid, kept := c.PID(i), filepath.Join(c.cfg.Dir, "kept-"+c.Name(i))
	cut = func() error {
		if err := errors.Join(c.Kill(i), c.Forget(i)); err != nil {
			return err
		}
		names, err := os.ReadDir(kept)
		for _, e := range names {
			err = errors.Join(err, os.Rename(filepath.Join(kept, e.Name()), filepath.Join(c.dir(i), e.Name())))
		}
		return errors.Join(err, os.RemoveAll(kept))
	}
	if pid == 0 {
		return cut, fmt.Errorf("node %s is not running", c.Name(i))
	}
	// Pause the process so that its files do not change during the copy. The copy then looks like the disk after a
	// power cut at this moment.
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return cut, err
	}
	names, err := c.stored(i)
	for _, name := range names {
		err = errors.Join(err, copyAll(filepath.Join(c.dir(i), name), filepath.Join(kept, name)))
	}
	return cut, errors.Join(err, syscall.Kill(pid, syscall.SIGCONT))
}

// copyAll copies a file, or a directory with all its contents.
func copyAll(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return os.CopyFS(to, os.DirFS(from))
	}
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	return os.WriteFile(to, b, info.Mode())
}

// Damage flips a bit in the middle of a node's newest log segment. The node must be stopped.
func (c *Cluster) Damage(i int) error {
	files, err := filepath.Glob(filepath.Join(c.dir(i), "raft", "*.log"))
	if err != nil || len(files) == 0 {
		return errors.Join(fmt.Errorf("%s has no log", c.dir(i)), err)
	}
	path := files[len(files)-1]
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	b[len(bytes.TrimRight(b, "\x00"))/2] ^= 0x10
	return os.WriteFile(path, b, 0o600)
}

// Ended waits until a node's process has exited.
func (c *Cluster) Ended(ctx context.Context, i int) error {
	c.mu.Lock()
	p := c.procs[i]
	c.mu.Unlock()
	if p == nil {
		return nil
	}
	select {
	case <-p.done:
		c.reap(i)
		return nil
	case <-ctx.Done():
		return fmt.Errorf("node %s is still running: %w", c.Name(i), ctx.Err())
	}
}
