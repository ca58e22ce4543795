package replica

import (
	"fmt"

	"tandem/cluster"
	"tandem/cluster/format"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/original"
)

// CheckReplay makes the replica compare each entry with the CDRs and transfers that its store has at this moment. Apply
// then fails with a [cluster.Failure] at an entry that books anything else. Call CheckReplay before the first entry,
// with the name of the replica's node.
func (r *Replica) CheckReplay(self core.NodeID) {
	r.self, r.originals = self, original.NewRows(r.cdrs.Originals())
}

// Difference returns the first difference that a replay has shown since the start of the process, or nil.
func (r *Replica) Difference() error {
	if err := r.difference.Load(); err != nil {
		return *err
	}
	return nil
}

// prepare checks that this program can apply the entry at index, and reads the stored rows of that entry.
func (r *Replica) prepare(index uint64) error {
	r.mu.RLock()
	level, newest := r.state.Level(), r.state.History.Newest()
	r.mu.RUnlock()
	if err := Replayable(r.cfg.Features, level); err != nil || r.originals == nil {
		return err
	}
	if err := r.originals.Load(index, newest); err != nil {
		return fmt.Errorf("read the stored CDRs and transfers: %w", err)
	}
	if r.originals.Exhausted() {
		r.originals = nil
	}
	return nil
}

// compare returns a failure if a replayed entry has not booked the stored rows.
func (r *Replica) compare(applied *fsm.Applied) *cluster.Failure {
	text := r.originals.Compare(applied)
	if text == "" {
		return nil
	}
	if m := r.state.Members.FindMember(r.self); m != nil && m.Version != "" {
		text += fmt.Sprintf(" (the node ran version %s at that time)", m.Version)
	}
	failure := cluster.Failure{Index: applied.Index, Text: text, Differs: true}
	r.log.Error("a replayed log entry differs from its first run", "index", applied.Index, "err", text)
	r.Differences.Add(1)
	r.difference.CompareAndSwap(nil, new(error(new(failure))))
	return &failure
}

// Replayable returns an error that wraps [format.ErrMismatch] if a program cannot apply entries to a state of the given
// feature level.
func Replayable(f fsm.Features, level uint16) error {
	if level >= f.Oldest() {
		return nil
	}
	return format.Levels{Oldest: f.Oldest(), Newest: f.Newest()}.Check("the log", format.Name(level))
}

// LeftBehind returns an error if the cluster has enabled features (raised its feature level) that this version of the
// program does not support. This happens when an older version replays the log. The replica must then stop, because its
// state would differ from the state of the other members.
func LeftBehind(commands []core.Command, results []fsm.Result) error {
	for i := range commands {
		if results[i].Code != core.Unsupported {
			continue
		}
		if body, _, _ := fsm.Asked(&commands[i]); body.Kind() == core.KindRaiseFeatureLevel {
			return fmt.Errorf("%s: start a newer version of Tandem", results[i].Detail)
		}
	}
	return nil
}

// Digest returns what the entries after one index have booked, up to the applied entry last, and the current hash of the
// state. It computes the hash without blocking Apply.
func (r *Replica) Digest(after, last uint64) original.Digest {
	r.mu.Lock()
	d := r.journal.Digest(after, last)
	if r.undo != nil || r.state.Viewed() { // a failed entry has left its effects, or a further view would copy many records
		r.mu.Unlock()
		return d
	}
	view := r.state.Snapshot()
	r.mu.Unlock()
	defer view.Release()
	d.State = fsm.Checkpoint{Index: view.Index(), Hash: view.Hash()}
	return d
}
