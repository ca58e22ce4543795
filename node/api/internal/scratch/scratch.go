// Package scratch holds the private copy of the replicated state on which a dry run makes its changes.
//
// The copy applies commands with the same code as the cluster, but never replicates or stores them. It shares unchanged
// records with the node's state, so it needs little memory of its own. Make one with [Copy], and release it with
// [State.Close].
package scratch

import (
	"context"
	"errors"
	"io"
	"sync"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
)

// State is a private copy of the state. It is safe for concurrent use.
type State struct {
	now func() core.Time

	mu    sync.Mutex // guards the fields below
	state *fsm.State
	view  *fsm.View // keeps the shared records unchanged
}

// Copy returns a copy of the state in a view, and takes ownership of the view. It calls yield every few milliseconds. The
// function now supplies the log time of commands.
func Copy(ctx context.Context, view *fsm.View, now func() core.Time, yield func()) (s *State, err error) {
	r, w := io.Pipe()
	var writer contain.Group
	writer.Go(func() {
		defer w.Close()
		_, _ = view.WriteTo(w) // the reader reports an incomplete snapshot
	})
	defer func() {
		if s == nil {
			view.Release()
		}
	}()
	defer writer.Wait()
	defer r.Close()
	state, err := fsm.Features{}.RestoreBeside(view, paced{r, func() error { yield(); return ctx.Err() }})
	if err != nil {
		return nil, err
	}
	return &State{now: now, state: state, view: view}, nil
}

// paced calls a function before each read, and fails if that function fails.
type paced struct {
	io.Reader
	pause func() error
}

func (p paced) Read(b []byte) (int, error) {
	if err := p.pause(); err != nil {
		return 0, err
	}
	return p.Reader.Read(b)
}

// View calls fn with the state, which must not be changed or kept. After Close, the state is empty.
func (s *State) View(fn func(*fsm.State)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn(s.state)
}

// Propose applies a command to the copy, after encoding and decoding it as the log would.
func (s *State) Propose(_ context.Context, _ cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	encoded, err := fsm.AppendBody(nil, key, body)
	if err == nil {
		key, body, err = fsm.DecodeBody(encoded)
	}
	if err != nil {
		return fsm.Result{}, err
	}
	at := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view == nil {
		return fsm.Result{}, errors.New("the dry run has ended")
	}
	return s.state.Apply(s.state.Index()+1, fsm.Entry{At: at, Commands: []core.Command{{Key: key, Body: body}}}).Results[0], nil
}

// Close discards the copy. It can be called twice.
func (s *State) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view != nil {
		s.view.Release()
		s.state, s.view = fsm.New(fsm.Config{}), nil
	}
}
