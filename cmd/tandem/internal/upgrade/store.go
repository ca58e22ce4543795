package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tandem/node/host/durable"
)

// ErrPaused means that a run was asked to pause. The current node is left as it is, and the next run continues with
// that node.
var ErrPaused = errors.New("the upgrade is paused")

// State is the progress of a run, as stored in its file.
type State struct {
	Cluster string    `json:"cluster"`
	Want    string    `json:"want,omitempty"` // the target version
	Begun   time.Time `json:"begun"`
	Updated time.Time `json:"updated"`
	Node    string    `json:"node,omitempty"` // the node that is being upgraded
	Step    string    `json:"step,omitempty"`
	Done    []string  `json:"done"`
	Stopped string    `json:"stopped,omitempty"` // why the run has stopped
	Pause   bool      `json:"pause,omitempty"`
	Ended   bool      `json:"ended,omitempty"`
}

func (s *State) done(node string) bool { return slices.Contains(s.Done, node) }

// resumes reports whether a node's upgrade can continue from the step where it stopped. This is true only if the
// upgrade was paused after the node had been restarted. A failed upgrade repeats all steps instead, because the newly
// installed binary may have caused the failure.
func (s *State) resumes(node string) bool {
	return s.Node == node && s.Stopped == ErrPaused.Error() && slices.Contains([]string{stepReturn, stepHash, stepHome}, s.Step)
}

// Store keeps the progress of a run in a file. The file is read again before each step, so that another process can
// request a pause.
type Store struct {
	path string
	now  func() time.Time
}

// NewStore returns a Store that keeps the progress of an upgrade in the file at path.
func NewStore(path string) *Store { return &Store{path: path, now: time.Now} }

// Read returns the saved state of an upgrade. The boolean is false if no state has been saved.
func (s *Store) Read() (State, bool, error) {
	b, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return State{}, false, nil
	}
	if err != nil {
		return State{}, false, err
	}
	var st State
	if err := json.Unmarshal(b, &st); err != nil {
		return State{}, false, fmt.Errorf("%s: %w", s.path, err)
	}
	return st, true, nil
}

// write replaces the file atomically.
func (s *Store) write(st State) error {
	st.Updated = s.now().UTC()
	b, err := json.MarshalIndent(st, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.path), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(s.path, append(b, '\n'), 0o600)
}

// Begin returns the saved progress of an unfinished upgrade, or records the start of a new upgrade.
func (s *Store) Begin(cluster, want string) (State, error) {
	st, ok, err := s.Read()
	if err != nil {
		return st, err
	}
	if ok && !st.Ended && (st.Cluster != cluster || st.Want != want) {
		return st, fmt.Errorf("%s belongs to an unfinished upgrade of cluster %s to version %q: remove the file to start a new upgrade",
			s.path, st.Cluster, st.Want)
	}
	if !ok || st.Ended {
		st = State{Cluster: cluster, Want: want, Begun: s.now().UTC(), Done: []string{}}
	}
	resumed := st
	resumed.Stopped = ""
	return st, s.write(resumed)
}

// change reads the stored progress, modifies it and writes it back.
func (s *Store) change(do func(*State)) error {
	st, ok, err := s.Read()
	if err != nil {
		return err
	}
	if !ok {
		return fmt.Errorf("%s was removed, so the upgrade is cancelled", s.path)
	}
	do(&st)
	return s.write(st)
}

// Step records which step of the upgrade comes next. If the operator has asked to pause the upgrade, Step clears that
// request and returns ErrPaused.
func (s *Store) Step(node, step string) error {
	paused := false
	err := s.change(func(st *State) {
		paused, st.Pause = st.Pause, false
		st.Node, st.Step = node, step
		if paused {
			st.Stopped = ErrPaused.Error()
		}
	})
	if err == nil && paused {
		err = ErrPaused
	}
	return err
}

// Done records that a node has been upgraded.
func (s *Store) Done(node string) error {
	return s.change(func(st *State) { st.Done, st.Node, st.Step = append(st.Done, node), "", "" })
}

// Stopped records why the run has stopped.
func (s *Store) Stopped(why string) error {
	return s.change(func(st *State) { st.Stopped = why })
}

// Finish notes that all nodes are done.
func (s *Store) Finish() error {
	return s.change(func(st *State) { st.Ended, st.Node, st.Step = true, "", "" })
}

// ErrNone is returned by [Store.Pause] if no upgrade is in progress.
var ErrNone = errors.New("no upgrade is under way")

// Pause asks the running upgrade to stop before its next step. It returns ErrNone if no upgrade is in progress.
func (s *Store) Pause() error {
	st, ok, err := s.Read()
	if err != nil {
		return err
	}
	if !ok || st.Ended || st.Stopped != "" {
		return ErrNone
	}
	return s.change(func(st *State) { st.Pause = true })
}
