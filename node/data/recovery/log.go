package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/cluster"
	"tandem/cluster/store"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
	"tandem/node/host/datadir"
)

// ErrSkip is returned for a step of the log that cannot be skipped.
var ErrSkip = errors.New("cannot skip")

// Panicked reports whether a recovery has failed because a part of the log cannot be applied.
func Panicked(err error) bool { return errors.As(err, new(*cluster.Failure)) }

// LoggedCommand describes a command in the log, without its contents.
type LoggedCommand struct {
	Position string    `json:"position"` // the index of the entry and the number of the command, such as "5120:2"
	At       time.Time `json:"log_time"`
	Node     string    `json:"node"`
	Command  string    `json:"command"`
	Skipped  bool      `json:"skipped"`
}

// ReadLog returns the commands of at most count log entries in the data directory of a stopped node. It starts at the
// index from, or returns the newest entries if from is 0.
func ReadLog(dir string, from, count uint64) (commands []LoggedCommand, err error) {
	if _, err := (datadir.Dir{Root: dir}).Level(); err != nil {
		return nil, err
	}
	err = withLog(dir, func(r cluster.Remains, first, last uint64) error {
		if from == 0 {
			from = last - min(last, count) + 1
		}
		from = max(from, first, 1)
		for e, err := range r.Entries(from, min(last, from+min(count, last)-1)) {
			if err != nil {
				return err
			}
			entry, err := replica.Decode(e)
			if err != nil {
				return err
			}
			for i := range entry.Commands {
				step := strconv.Itoa(i + 1)
				commands = append(commands, LoggedCommand{
					Position: fmt.Sprintf("%d:%s", e.Index, step), At: entry.At.Std(), Node: e.Commands[i].Node,
					Command: fsm.Describe(&entry.Commands[i]), Skipped: slices.Contains(e.Skip, step),
				})
			}
		}
		return nil
	})
	return commands, err
}

// withLog opens the Raft stores of a stopped node for reading.
func withLog(dir string, read func(r cluster.Remains, first, last uint64) error) (err error) {
	if used, err := store.Used(dir); err != nil || used == "" {
		return errors.Join(ErrNoSurvivor, err)
	}
	defer func() { err = errors.Join(err, datadir.KeepOwner(dir, store.DirRaft, datadir.DirCDRs)) }() // opening them writes
	log, snapshots, err := store.Open(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	first, errFirst := log.FirstIndex()
	last, errLast := log.LastIndex()
	if err := errors.Join(errFirst, errLast); err != nil {
		return err
	}
	return read(cluster.Remains{Log: log, Stable: log, Snapshots: snapshots}, first, last)
}

// addSkips sets the steps to leave out. An unfinished attempt may have stored CDRs that depend on the positions that it
// has skipped, so those positions must be given again.
func (r *recovery) addSkips(positions []string) error {
	marker, err := os.ReadFile(r.dir.Path(fileBegun))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	earlier := strings.Split(string(marker), "\n")
	earlier = earlier[:len(earlier)-1] // each position ends with a newline
	for _, position := range earlier {
		if !slices.Contains(positions, position) {
			return fmt.Errorf("%w fewer commands than the unfinished attempt, which has left out %s", ErrSkip, position)
		}
	}
	for _, position := range positions {
		if err := r.addSkip(position, slices.Contains(earlier, position)); err != nil {
			return fmt.Errorf("%w %s: %w", ErrSkip, position, err)
		}
		r.marker += position + "\n"
	}
	return nil
}

// addSkip checks a position such as "5120:2" against this node's data, and adds it to the steps to leave out.
func (r *recovery) addSkip(position string, checked bool) error {
	text, step, _ := strings.Cut(position, ":")
	index, err := strconv.ParseUint(text, 10, 64)
	if err != nil || step == "" {
		return errors.New("expected a position such as 5120:2")
	}
	r.skip = append(r.skip, cluster.Skip{Index: index, Steps: []string{step}})
	if checked {
		return nil // the interrupted attempt has checked the position, and has changed the data since
	}
	return withLog(r.file.Node.DataDir, func(remains cluster.Remains, _, _ uint64) error {
		snapshots, err := remains.Snapshots.List()
		if err != nil {
			return err
		}
		applied, err := r.newestRow()
		if err != nil {
			return err
		}
		if applied >= index || len(snapshots) > 0 && snapshots[0].Index >= index {
			return errors.New("this node has already applied the entry; start the version of Tandem that applied it")
		}
		for e, err := range remains.Entries(index, index) {
			if err == nil && fsm.HasStep(step, len(e.Commands)) {
				return nil
			}
		}
		return errors.New("the log has no such command")
	})
}

// newestRow returns the index of the newest log entry whose CDRs, transfers or audit records this node has stored.
// Skipping an earlier command would give their sequence numbers to other rows.
func (r *recovery) newestRow() (index uint64, err error) {
	err = r.withRows(r.file.Node.DataDir, func(ctx context.Context, rows *cdr.Store) error {
		newest := func(spans []cdr.Span) (s cdr.Span) {
			if n := len(spans); n > 0 {
				s = cdr.Span{First: spans[n-1].Last, Last: spans[n-1].Last}
			}
			return s
		}
		cdrSpans, transferSpans := rows.Readable(history.CDRs), rows.Readable(history.Transfers)
		cdrs, transfers, err := rows.Range(ctx, newest(cdrSpans), newest(transferSpans), 2)
		for i := range cdrs {
			index = max(index, cdrs[i].Index)
		}
		for i := range transfers {
			index = max(index, transfers[i].Index)
		}
		return errors.Join(err, rows.Changes(ctx, rows.Newest(history.Audit), func(a *access.Audited) bool {
			index = max(index, a.Index)
			return false
		}))
	})
	return index, err
}
