package recovery

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"tandem/cluster"
	"tandem/cluster/store"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
	"tandem/node/data/original"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// copyAttempts is how often CheckDirectory copies a log. A running node can write or delete a file during a copy.
const copyAttempts = 3

// CheckDirectory replays as much as possible of the log in a node's data directory, and compares the results with the
// node's snapshots, CDRs and transfers. It returns the newest state. The error is a [*Difference] if this program has
// other results. It works on a temporary copy of the log, so the node may be running.
func CheckDirectory(file config.Config, log *slog.Logger) (state *fsm.State, checked Checked, err error) {
	r, err := readRecovery(file, log)
	if err != nil {
		return nil, checked, err
	}
	if used, err := store.Used(r.dir.Root); err != nil || used == "" {
		return nil, checked, errors.Join(fmt.Errorf("%s %w", r.dir.Root, ErrNoSurvivor), err)
	}
	if _, err := r.dir.Level(); err != nil {
		return nil, checked, err
	}
	for range copyAttempts {
		var c *checker
		if c, err = r.checkCopy(); c != nil {
			return c.state, c.result(), err
		}
	}
	return nil, checked, err
}

// checkCopy checks a copy of the node's log. It returns no checker if the copy cannot be read.
func (r *recovery) checkCopy() (*checker, error) {
	rows, err := cdr.ReadOriginals(r.dir.Path(datadir.DirCDRs)) // first, so that the copy has the entries of all rows
	if err != nil {
		return nil, err
	}
	scratch, err := os.MkdirTemp("", "tandem-check-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for a copy of the log in TMPDIR: %w", err)
	}
	defer os.RemoveAll(scratch)
	if err := store.Copy(r.dir.Root, scratch); err != nil {
		return nil, fmt.Errorf("copy the log to %s: %w", scratch, err)
	}
	return r.checkLog(scratch, rows, true)
}

// checkAll checks the data directories of stopped nodes. If unchecked is set, a difference is only a warning.
func (r *recovery) checkAll(dirs []string, unchecked bool) error {
	for _, dir := range dirs {
		if d := r.checkStopped(dir); d != nil && r.accept(d, unchecked) != nil {
			return fmt.Errorf("%s: %w", dir, d)
		}
	}
	return nil
}

// survivingRows returns the CDRs and transfers of the survivors that belong to a generation of this cluster. The rows of
// any other generation come from another log.
func (r *recovery) survivingRows(generation uint32) (parts []original.Part) {
	for _, dir := range r.survivors {
		_ = withLog(dir, func(remains cluster.Remains, _, _ uint64) error { // the search for lost payments reports any error
			if remains.ClusterID = r.id.ClusterID; remains.InGeneration(generation) {
				rows, _ := cdr.ReadOriginals(filepath.Join(dir, datadir.DirCDRs))
				parts = append(parts, rows...)
			}
			return nil
		})
	}
	return parts
}

// checkStopped returns a [*Difference] if the entries after the newest snapshot of a stopped node do not reproduce the
// node's CDRs and transfers.
func (r *recovery) checkStopped(dir string) *Difference {
	rows, err := cdr.ReadOriginals(filepath.Join(dir, datadir.DirCDRs))
	if err == nil {
		_, err = r.checkLog(dir, rows, false)
	}
	if d, differs := errors.AsType[*Difference](err); differs && !d.failed {
		d.Before = time.Time{} // these entries do not come from a backup
		return d
	}
	return nil // the recovery itself explains every other problem, such as a step that must be skipped
}

// checkLog replays the log in a data directory from its newest snapshot, or from the oldest state that the log continues.
func (r *recovery) checkLog(dir string, rows []original.Part, oldest bool) (c *checker, err error) {
	err = withLog(dir, func(remains cluster.Remains, first, last uint64) error {
		remains.Skip = r.skip
		state, after, hashes, err := r.startOf(remains, first, last, oldest)
		if err != nil {
			return err
		}
		c = r.newChecker(state, original.NewRows(rows))
		c.hashes = hashes
		for e, err := range remains.Entries(after+1, last) {
			if err == nil {
				err = c.apply(e)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return c, err
}

// startOf returns the state from which a log is replayed, the log index of that state, and the hashes of the later
// snapshots. The log holds the entries from first to last.
func (r *recovery) startOf(remains cluster.Remains, first, last uint64, oldest bool) (state *fsm.State, after uint64, hashes map[uint64]core.Hash, _ error) {
	snapshots, err := remains.Snapshots.List() // newest first
	if err != nil {
		return nil, 0, nil, err
	}
	hashes = map[uint64]core.Hash{}
	continues := func(index uint64) bool {
		return oldest && first > 0 && first <= index+1 && index < after && after <= last
	}
	for _, meta := range snapshots {
		if state != nil && !continues(meta.Index) {
			continue // a recovery leaves two snapshots at one index, and only the newer one counts
		}
		_, in, err := remains.Snapshots.Open(meta.ID)
		if cluster.Damaged(err) {
			continue
		} else if err != nil {
			return nil, 0, nil, err
		}
		earlier, err := r.restoreState(in)
		if err = errors.Join(err, in.Close()); cluster.Damaged(err) {
			continue
		} else if err != nil {
			return nil, 0, nil, &Difference{First: meta.Index, Last: meta.Index, Text: "its snapshot cannot be read: " + err.Error(), failed: true}
		}
		if state != nil && earlier.Level() < r.features.Oldest() {
			break
		}
		state, after, hashes[earlier.Index()] = earlier, meta.Index, earlier.Hash()
	}
	// The first entries of a cluster may have any level from 1 on.
	if state == nil || continues(0) && r.features.Oldest() == 1 {
		state, after = fsm.New(fsm.Config{HashKey: datadir.HashKey(r.secret), Features: r.features, Level: r.features.Oldest()}), 0
	}
	return state, after, hashes, nil
}
