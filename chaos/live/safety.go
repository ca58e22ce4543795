package live

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/google/renameio/v2"
)

// Safety records each fault in a file before it is injected, so that another process can undo it: either a healer
// process that notices the tool's death, or "tandem lab chaos heal". A nil Safety records nothing.
type Safety struct {
	path string

	mu   sync.Mutex // guards note and the file
	note note
}

// note is the content of the file that records the active faults.
type note struct {
	Tool     int       `json:"tool"`     // process id of the tool
	Deadline time.Time `json:"deadline"` // all faults are undone by this time
	Paused   []int     `json:"paused"`   // IDs of the processes that may be frozen
	Filtered bool      `json:"filtered"` // the packet filter's table may exist
}

// NewSafety creates the safety file of a chaos run. The file initially holds this process's ID and the run's deadline.
func NewSafety(path string, deadline time.Time) (*Safety, error) {
	s := &Safety{path: path, note: note{Tool: os.Getpid(), Deadline: deadline}}
	return s, s.write(func(*note) {})
}

func (s *Safety) paused(pid int) error {
	return s.write(func(n *note) {
		if !slices.Contains(n.Paused, pid) {
			n.Paused = append(n.Paused, pid)
		}
	})
}

func (s *Safety) filtered() error { return s.write(func(n *note) { n.Filtered = true }) }

// write applies a change and replaces the file atomically.
func (s *Safety) write(change func(*note)) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.note)
	b, err := json.Marshal(s.note)
	if err != nil {
		return err
	}
	return renameio.WriteFile(s.path, b, 0o600, renameio.WithTempDir(filepath.Dir(s.path)))
}

// Done deletes the safety file, which lists the faults that a chaos run has injected. Call it once all faults have been
// undone.
func (s *Safety) Done() error {
	if s == nil {
		return nil
	}
	return os.Remove(s.path)
}

// Tool returns the process ID of the chaos tool that wrote the given file.
func Tool(path string) (int, error) {
	n, err := read(path)
	return n.Tool, err
}

func read(path string) (n note, err error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return n, err
	}
	if err := json.Unmarshal(b, &n); err != nil {
		return n, fmt.Errorf("%s: %w", path, err)
	}
	return n, nil
}

// UndoRecorded undoes the faults that the file at path records, and removes the file. A missing file means that the run
// ended cleanly, and is not an error.
func UndoRecorded(path string) error {
	n, err := read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, pid := range n.Paused {
		err = errors.Join(err, resume(pid))
	}
	if n.Filtered {
		err = errors.Join(err, unfilter())
	}
	return errors.Join(err, os.Remove(path))
}

// Heal waits until the chaos tool exits or the deadline in the file passes, and then undoes the remaining faults. The
// argument alive is a pipe that the tool holds open; Heal detects the exit by reading from it.
func Heal(path string, alive io.Reader) error {
	n, err := read(path)
	if err != nil {
		return err
	}
	gone := make(chan struct{})
	go func() {
		io.Copy(io.Discard, alive)
		close(gone)
	}()
	timer := time.NewTimer(time.Until(n.Deadline))
	defer timer.Stop()
	select {
	case <-gone:
	case <-timer.C:
	}
	return UndoRecorded(path)
}
