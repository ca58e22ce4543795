package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tandem/chaos/plant"
	"tandem/cluster/pace"
	"tandem/cluster/wire"
)

const (
	stateName = "cluster.state"
	// failureEvery is how often a node checks whether its replica has paused, and whether the pause can end.
	failureEvery = 100 * time.Millisecond
	// fetchPause is the minimum interval between two copies of another node's state.
	fetchPause = 5 * time.Second
	// exportLifetime is how long a node keeps the copy of its state that a paused node is fetching.
	exportLifetime = 10 * time.Minute
)

// Failure is the error of [Machine.Apply] for an entry that has panicked, or whose replay has another result than its
// first run. The replica then pauses: it applies no further entry, but keeps storing the log and voting (RULES.md, rules
// 10 and 25).
type Failure struct {
	Step string // the part of the entry that has failed, as the state machine names it; at most 1,024 bytes
	Text string // what has failed, for operators
	// Differs says that this node has applied the entry before, with another result. Such an entry is never skipped.
	Differs bool

	// The cluster sets the fields below.
	Index     uint64
	Unapplied bool   // this node has certainly never applied the entry, and will not try it again by itself
	skipped   uint64 // number of steps that were already skipped
}

// Error implements error.
func (f *Failure) Error() string {
	if f.Differs {
		return fmt.Sprintf("the replay of log entry %d differs from its first run: %s", f.Index, f.Text)
	}
	return fmt.Sprintf("log entry %d:%s cannot be applied: %s", f.Index, f.Step, f.Text)
}

func (f *Failure) code(c *wire.Codec) {
	if c.Uint(&f.Index); f.Index != 0 {
		c.String(&f.Step, maxStep)
		c.String(&f.Text, maxStep)
		c.Bool(&f.Unapplied)
		c.Uint(&f.skipped)
	}
}

// Paused returns why this node applies no log entries, or nil. The error wraps a [Failure].
func (c *Cluster) Paused() error {
	f := c.replica.paused()
	if f == nil {
		return nil
	}
	if nodes := c.unconfirmed(f); len(nodes) > 0 && !f.Differs {
		return fmt.Errorf("%w; it is not skipped, because %s may have applied it", f, strings.Join(nodes, " or "))
	}
	return f
}

// unconfirmed returns the nodes that may have applied a failed entry, and may have acted on it.
func (c *Cluster) unconfirmed(f *Failure) (nodes []string) {
	var entry raft.Log
	term, leads := c.sequencer.leads()
	wrote := leads && c.cfg.Log.GetLog(f.Index, &entry) == nil && entry.Term == term
	for _, s := range c.servers() {
		rep, _ := c.reports.get(string(s.ID))
		if s.ID == c.link.self {
			rep.Failure = *f
		} else if wrote && c.link.gate.Withheld(s.ID, term, f.Index) || plant.On(plant.HastySkip) {
			continue
		}
		if o := rep.Failure; !o.Unapplied || o.Index != f.Index || o.skipped != f.skipped {
			nodes = append(nodes, string(s.ID))
		}
	}
	return nodes
}

// failures ends the pauses of this node's replica, and helps other nodes to end theirs.
type failures struct {
	c       *Cluster
	alone   atomic.Bool // another node has applied the entry at which this node has paused
	fetched time.Time   // when this node last tried to copy another node's state

	mu      sync.Mutex // guards exports
	exports map[string]export
}

// export is a copy of this node's state that another node is fetching.
type export struct {
	state []byte
	made  time.Time
}

func (fs *failures) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-pace.After(failureEvery):
		}
		fs.expireExports()
		fs.c.replica.recentAdoption() // frees its memory
		if f := fs.c.replica.paused(); f == nil {
			fs.alone.Store(false)
		} else if err := fs.resolve(ctx, f); err != nil && ctx.Err() == nil {
			fs.c.log.Warn("resuming after a failed log entry did not succeed", "index", f.Index, "err", err)
		}
	}
}

// resolve takes the state of a node that has applied a failed entry. If no node can have applied the entry, the leader
// decides to skip the failed step. A node without peers stops if its replay differs. In all other cases the replica keeps
// waiting.
func (fs *failures) resolve(ctx context.Context, f *Failure) error {
	c := fs.c
	for _, s := range c.servers() {
		// A peer may be ahead only because of a decision that this node has yet to receive.
		rep, fresh := c.reports.fresh(string(s.ID))
		if fresh && rep.Applied >= f.Index && c.replica.received.Load() >= rep.Commit && c.replica.paused() == f {
			if fs.alone.Store(true); time.Since(fs.fetched) < fetchPause {
				return nil
			}
			return fs.fetch(ctx, string(s.ID))
		}
	}
	if f.Differs && len(c.servers()) == 1 {
		c.fatal(fmt.Errorf("%w; no other node has the state, so start the binary that first ran this entry, and stop it normally before you change the version", f))
	}
	if _, leads := c.sequencer.leads(); !leads || f.Differs {
		return nil
	}
	c.pingAll(ctx)
	steps := c.replica.skips.steps(f.Index)
	if uint64(len(steps)) != f.skipped || len(c.unconfirmed(f)) > 0 {
		return nil
	}
	c.log.Error("skipping a step that no node can apply", "index", f.Index, "step", f.Step, "err", f.Text)
	decision := Skip{f.Index, append(steps, f.Step)}
	return c.wait(ctx, c.raft.ApplyLog(raft.Log{Extensions: encoded(decision.code)}, 0))
}

// fetch replaces this node's state with that of another node.
func (fs *failures) fetch(ctx context.Context, node string) error {
	defer func() { fs.fetched = time.Now() }()
	fs.c.log.Error("taking the state of a node that has applied the failed log entry", "node", node)
	var state bytes.Buffer
	for {
		offset := uint64(state.Len())
		part, err := fs.c.Call(ctx, node, stateName, encoded(func(c *wire.Codec) { c.Uint(&offset) }))
		if err != nil {
			return err
		}
		if state.Write(part); len(part) < MaxMessage {
			return fs.c.replica.adopt(&state)
		}
	}
}

// serve responds with the part of this node's state that starts at an offset. The last part is shorter than MaxMessage.
// If writing a large state takes longer than the RPC, the caller's next attempt finds the copy ready.
func (fs *failures) serve(_ context.Context, from string, req []byte) ([]byte, error) {
	if !slices.ContainsFunc(fs.c.servers(), func(s raft.Server) bool { return string(s.ID) == from }) {
		return nil, errAccessLevel // only the nodes that receive the log may read the state
	}
	var offset uint64
	if err := decoded(req, func(c *wire.Codec) { c.Uint(&offset) }); err != nil {
		return nil, err
	}
	fs.mu.Lock()
	_, begun := fs.exports[from]
	if !begun && offset == 0 {
		fs.exports[from] = export{made: time.Now()}
	}
	fs.mu.Unlock()
	var state bytes.Buffer
	var err error
	if !begun && offset == 0 {
		done := fs.c.cfg.Hurry()
		err = fs.c.replica.export(&state)
		done()
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err != nil {
		delete(fs.exports, from)
		return nil, err
	}
	if state.Len() > 0 {
		fs.exports[from] = export{state.Bytes(), time.Now()}
	}
	all := fs.exports[from].state
	if all == nil || offset > uint64(len(all)) {
		return nil, errors.New("the copy of the state is not ready")
	}
	part := all[offset:min(offset+MaxMessage, uint64(len(all)))]
	if len(part) < MaxMessage {
		delete(fs.exports, from)
	}
	return part, nil
}

func (fs *failures) expireExports() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for node, e := range fs.exports {
		if time.Since(e.made) > exportLifetime {
			delete(fs.exports, node)
		}
	}
}
