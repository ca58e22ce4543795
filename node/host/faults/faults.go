// Package faults injects faults into a node from the inside: into its disk, its links to other members, its wall clock
// and its process.
//
// It is the only injection point for faults, and is present only with "[chaos] enabled". A [Game] lists the faults of
// the whole cluster. Every node receives the entire game, applies the faults that concern it, and can report the others
// to operators. A game expires unless the chaos tool keeps extending it, so a node recovers automatically if the tool
// dies or cannot reach the node.
//
// The package never decides which faults occur.
//
//	f := faults.New("n1", log)
//	f.Wrap(&clusterConfig) // before the cluster is opened
//	err := f.Play(faults.Game{Reason: "game day", Until: soon, Faults: plan})
package faults

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tandem/chaos"
	"tandem/cluster"
)

// Game is the set of faults that are currently injected into a cluster.
type Game struct {
	By     string // who requested the faults
	Reason string
	Until  time.Time // when the faults are removed automatically
	Faults chaos.Schedule
	Felt   chaos.Schedule // set by Playing: the faults that have affected an operation of this node
}

// MaxFor is the longest time for which one request can inject or extend faults.
const MaxFor = time.Minute

// maxFaults is the maximum number of faults in a [Game].
const maxFaults = 64

// ErrGame is wrapped by every error that rejects an invalid request to inject faults.
var ErrGame = errors.New("invalid fault request")

// Faults is the fault injector of one node.
type Faults struct {
	Host Host // must be set before the first call of Strike

	node string
	log  *slog.Logger

	mu      sync.Mutex // guards the fields below
	game    Game
	heal    *time.Timer
	changed chan struct{}     // closed and replaced whenever the set of faults changes
	failed  map[string]bool   // one-time faults that have already occurred
	felt    map[string]bool   // see Game.Felt
	names   map[string]string // member names by cluster address
}

// New returns a fault injector for a node, with no active faults.
func New(node string, log *slog.Logger) *Faults {
	return &Faults{node: node, log: log, changed: make(chan struct{}), felt: map[string]bool{}, failed: map[string]bool{}, names: map[string]string{}}
}

// Wrap modifies c so that faults apply to the network, disk and clock that the cluster uses.
func (f *Faults) Wrap(c *cluster.Config) {
	c.Network = network{c.Network, f}
	c.Disk = f.write
	wall := c.Wall
	if wall == nil {
		wall = time.Now
	}
	c.Wall = func() time.Time { return wall().Add(f.clock()) }
	if synchronised := c.Synchronised; synchronised != nil {
		c.Synchronised = func() bool { return f.clock() == 0 && synchronised() }
	}
}

// Play replaces the currently injected faults with the faults in g, which may be empty. Play returns an error that
// wraps ErrGame if g is invalid.
func (f *Faults) Play(g Game) error {
	left := time.Until(g.Until)
	switch {
	case len(g.Faults) > maxFaults:
		return fmt.Errorf("%w: %d faults, but the limit is %d", ErrGame, len(g.Faults), maxFaults)
	case len(g.Faults) > 0 && g.Reason == "":
		return fmt.Errorf("%w: a reason is required", ErrGame)
	case len(g.Faults) > 0 && (left <= 0 || left > MaxFor+time.Second):
		return fmt.Errorf("%w: it ends in %v, but must end within %v", ErrGame, left.Round(time.Second), MaxFor)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.heal != nil {
		f.heal.Stop()
	}
	if fresh := g.Faults.String(); fresh != f.game.Faults.String() {
		f.log.Warn("injecting faults", "by", g.By, "reason", g.Reason, "faults", fresh)
	}
	for text := range f.felt {
		if !slices.ContainsFunc(g.Faults, func(x chaos.Fault) bool { return x.String() == text }) {
			delete(f.failed, text)
			delete(f.felt, text)
		}
	}
	f.set(g)
	if len(g.Faults) > 0 {
		f.heal = time.AfterFunc(left, func() { f.expire(g.Until) })
	}
	return nil
}

// expire removes all injected faults when their deadline arrives. It does nothing if the deadline is no longer the
// given time, because the faults have then been extended or replaced.
func (f *Faults) expire(until time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.game.Faults) > 0 && f.game.Until.Equal(until) {
		f.log.Warn("injected faults expired")
		f.set(Game{})
	}
}

func (f *Faults) set(g Game) {
	f.game = g
	close(f.changed)
	f.changed = make(chan struct{})
}

// Playing returns the list of test faults that are currently injected into the cluster. The list may be empty.
func (f *Faults) Playing() Game {
	f.mu.Lock()
	defer f.mu.Unlock()
	g := f.game
	g.Felt = slices.DeleteFunc(slices.Clone(g.Faults), func(x chaos.Fault) bool { return !f.felt[x.String()] })
	return g
}

// mine calls fn for each active fault of the given kinds that targets this node.
func (f *Faults) mine(fn func(chaos.Fault), kinds ...chaos.Kind) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.game.Faults {
		if slices.Contains(kinds, x.Kind) && (slices.Contains(x.Groups[0], f.node) || slices.Contains(x.Groups[0], chaos.All)) {
			f.felt[x.String()] = true
			fn(x)
		}
	}
}

// next returns a channel that is closed when the set of faults next changes.
func (f *Faults) next() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *Faults) clock() (off time.Duration) {
	f.mine(func(x chaos.Fault) { off += x.Size }, chaos.Clock)
	return off
}
