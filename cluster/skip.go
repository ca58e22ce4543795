package cluster

import (
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"tandem/cluster/wire"
)

const (
	// keySkips is the key under which the stable store keeps a node's [skipList].
	keySkips = "tandem.skips"
	// maxStep is the maximum length of the name of a step, and of the text of a [Failure].
	maxStep = 1024
	// maxSkips limits the decisions that a node stores, and the steps of one decision. Only decisions about entries
	// that are still in the log are stored.
	maxSkips = 1 << 16
)

// Skip is a decision to apply a log entry without some of its steps. It travels in the Extensions field of a later
// entry. Once it is committed, a leader also attaches it to the entry itself, for the followers that lag behind.
type Skip struct {
	Index uint64
	Steps []string // see [Failure.Step]; a further decision about the same entry extends the list
}

func (s *Skip) code(c *wire.Codec) {
	c.Uint(&s.Index)
	wire.Slice(c, &s.Steps, maxSkips, func(c *wire.Codec, step *string) { c.String(step, maxStep) })
}

// skipList holds the committed decisions that a node knows, and the node's own latest failure. Both are durable, so
// that a node which replays its log never executes a step that the cluster has skipped or may be skipping.
type skipList struct {
	stable raft.StableStore
	log    raft.LogStore

	mu       sync.Mutex // guards the fields below
	decided  []Skip
	promised Failure
}

func loadSkips(stable raft.StableStore, log raft.LogStore) (*skipList, error) {
	l := &skipList{stable: stable, log: log}
	b, err := stableGet(stable, keySkips)
	if err == nil && len(b) > 0 {
		err = decoded(b, l.code)
	}
	if err != nil {
		return nil, fmt.Errorf("read the skipped commands: %w", err)
	}
	return l, nil
}

func (l *skipList) code(c *wire.Codec) {
	wire.Slice(c, &l.decided, maxSkips, func(c *wire.Codec, s *Skip) { s.code(c) })
	l.promised.code(c)
}

// steps returns the steps to skip in an entry.
func (l *skipList) steps(index uint64) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.decided {
		if s.Index == index {
			return slices.Clip(s.Steps)
		}
	}
	return nil
}

// add stores a decision, and reports whether it is new.
func (l *skipList) add(s Skip) (bool, error) {
	if len(s.Steps) <= len(l.steps(s.Index)) {
		return false, nil
	}
	first, err := l.log.FirstIndex()
	if err != nil {
		return false, err
	}
	return true, l.update(func() {
		l.decided = append(slices.DeleteFunc(l.decided, func(old Skip) bool { return old.Index == s.Index || old.Index < first }), s)
	})
}

// override adds an operator's decisions, without storing them. The list must not be in use yet.
func (l *skipList) override(skips []Skip) {
	for _, s := range skips {
		l.decided = slices.Insert(l.decided, 0, Skip{s.Index, append(l.steps(s.Index), s.Steps...)})
	}
}

// promise records that this node will not execute a failed entry again without a further decision.
func (l *skipList) promise(f Failure) error { return l.update(func() { l.promised = f }) }

// pending returns the failure that this node has promised not to retry, if it concerns the given entry.
func (l *skipList) pending(index uint64, skipped int) (Failure, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.promised, l.promised.Index == index && l.promised.skipped == uint64(skipped)
}

func (l *skipList) update(change func()) error {
	l.mu.Lock()
	change()
	b := encoded(l.code)
	l.mu.Unlock()
	return l.stable.Set([]byte(keySkips), b)
}

// attach adds the known decisions to the entries that they concern.
func (l *skipList) attach(entries []*raft.Log) {
	for i, e := range entries {
		if steps := l.steps(e.Index); steps != nil {
			entries[i] = new(*e)
			entries[i].Extensions = encoded((&Skip{e.Index, steps}).code)
		}
	}
}

// entry decodes a log entry. It returns false for the entries that do not concern the state machine.
func (l *skipList) entry(raw *raft.Log, d *entryDecoder) (e Entry, ok bool, err error) {
	if raw.Type != raft.LogCommand || len(raw.Data) == 0 {
		return e, false, nil
	}
	e.Index, e.Skip = raw.Index, l.steps(raw.Index)
	e.At, e.Commands, err = d.decode(raw.Data)
	return e, true, err
}

// entries reads the state machine's entries from the log, from first to last. An error ends the sequence.
func (l *skipList) entries(first, last uint64) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for i := first; i <= last; i++ {
			var raw raft.Log
			e, ok, err := Entry{}, false, l.log.GetLog(i, &raw)
			if err == nil {
				e, ok, err = l.entry(&raw, new(entryDecoder)) // the caller may keep the entry
			}
			if err != nil {
				yield(e, fmt.Errorf("entry %d: %w", i, err))
				return
			}
			if ok && !yield(e, nil) {
				return
			}
		}
	}
}
