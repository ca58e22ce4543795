package sim_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"

	"tandem/cluster"
)

// journal is a minimal state machine. It stores each command's body once, in log order.
type journal struct {
	mu    sync.Mutex // guards state and marks
	state journalState
	marks []cluster.Checkpoint
}

type journalState struct {
	Bodies []string
	Seen   map[string]int // positions, by node, incarnation and sequence number
	Hash   [sha256.Size]byte
}

func (j *journal) Apply(entry cluster.Entry) ([][]byte, error) {
	index, at, commands := entry.Index, entry.At, entry.Commands
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state.Seen == nil {
		j.state.Seen = map[string]int{}
	}
	results := make([][]byte, len(commands))
	for i, c := range commands {
		key := fmt.Sprint(c.Node, " ", c.Incarnation, " ", c.Seq)
		place, again := j.state.Seen[key]
		switch {
		case !again && c.Deadline < at:
			results[i] = []byte("late")
			continue
		case !again:
			place = len(j.state.Bodies)
			j.state.Bodies = append(j.state.Bodies, string(c.Body))
			j.state.Seen[key] = place
			j.state.Hash = sha256.Sum256(append(j.state.Hash[:], c.Body...))
		}
		results[i] = fmt.Append(nil, place)
	}
	if index%16 == 0 {
		mark := cluster.Checkpoint{Index: index}
		copy(mark.Hash[:], j.state.Hash[:])
		j.marks = slices.Insert(j.marks, 0, mark)
	}
	return results, nil
}

func (j *journal) Rebuild(io.Reader, iter.Seq2[cluster.Entry, error]) error {
	return errors.ErrUnsupported
}

func (j *journal) Snapshot() (cluster.SnapshotWriter, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	view := &journalView{hash: [16]byte(j.state.Hash[:])}
	return view, gob.NewEncoder(&view.Buffer).Encode(j.state)
}

func (j *journal) Restore(r io.Reader) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.state, j.marks = journalState{}, nil
	return gob.NewDecoder(r).Decode(&j.state)
}

func (*journal) Verify(r io.Reader) ([16]byte, error) {
	var restored journal
	err := restored.Restore(r)
	return [16]byte(restored.state.Hash[:]), err
}

func (j *journal) WantsTick() bool { return true }

func (j *journal) checkpoints() []cluster.Checkpoint {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.marks)
}

func (j *journal) length() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.state.Bodies)
}

func (j *journal) bodies() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.state.Bodies)
}

type journalView struct {
	bytes.Buffer
	hash [16]byte
}

func (v *journalView) Hash() [16]byte { return v.hash }
func (*journalView) Release()         {}
