// Package faults breaks a node on purpose, from inside: its disk, its links to the
// other members, its wall clock, its process.
//
// It is the one seam for injected faults, and exists only with "[chaos] enabled". A [Game]
// says what is broken in the whole cluster; every node gets all of it, applies what concerns
// itself and can tell operators the rest. A game has an end, and the tool has to extend it
// again and again: when the tool dies, or a node is cut off from it, the node heals by itself.
//
// It never decides what goes wrong, and leaves calls, media and customers alone.
//
//	f := faults.New("n1", log)
//	f.Wrap(&clusterConfig)          // before the cluster is opened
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

// Game is what is broken on purpose in a cluster just now.
type Game struct {
	By     string // who asked for it
	Reason string
	Until  time.Time // it heals by itself then
	Faults chaos.Schedule
}

// MaxFor is the longest time that a game may be asked for at once.
const MaxFor = time.Minute

// maxFaults bounds a game.
const maxFaults = 64

// ErrGame is wrapped by every refusal of a game.
var ErrGame = errors.New("not a game")

// Faults is the seam of one node.
type Faults struct {
	node string
	log  *slog.Logger

	mu      sync.Mutex // guards what follows
	game    Game
	heal    *time.Timer
	changed chan struct{}     // closed at each change
	failed  map[string]bool   // faults that happen once, and have
	names   map[string]string // members by cluster address
}

// New returns the seam of a node that is whole.
func New(node string, log *slog.Logger) *Faults {
	return &Faults{node: node, log: log, changed: make(chan struct{}), failed: map[string]bool{}, names: map[string]string{}}
}

// Wrap puts the seam between consensus and its network, disk and clock.
func (f *Faults) Wrap(c *cluster.Config) {
	c.Network = network{c.Network, f}
	c.Disk = f.write
	wall := c.Wall
	if wall == nil {
		wall = time.Now
	}
	c.Wall = func() time.Time { return wall().Add(f.clock()) }
}

// Play replaces the game. An empty one heals everything.
func (f *Faults) Play(g Game) error {
	left := time.Until(g.Until)
	switch {
	case len(g.Faults) > maxFaults:
		return fmt.Errorf("%w: %d faults, at most %d", ErrGame, len(g.Faults), maxFaults)
	case len(g.Faults) > 0 && g.Reason == "":
		return fmt.Errorf("%w: it has no reason", ErrGame)
	case len(g.Faults) > 0 && (left <= 0 || left > MaxFor+time.Second):
		return fmt.Errorf("%w: it ends in %v, want up to %v", ErrGame, left.Round(time.Second), MaxFor)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.heal != nil {
		f.heal.Stop()
	}
	if fresh := g.Faults.String(); fresh != f.game.Faults.String() {
		f.log.Warn("faults on purpose", "by", g.By, "reason", g.Reason, "faults", fresh)
	}
	for text := range f.failed {
		if !slices.ContainsFunc(g.Faults, func(x chaos.Fault) bool { return x.String() == text }) {
			delete(f.failed, text)
		}
	}
	f.set(g)
	if len(g.Faults) > 0 {
		f.heal = time.AfterFunc(left, func() { f.expire(g.Until) })
	}
	return nil
}

// expire heals when nobody has extended the game.
func (f *Faults) expire(until time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.game.Faults) > 0 && f.game.Until.Equal(until) {
		f.log.Warn("faults healed: nobody has asked for them again")
		f.set(Game{})
	}
}

func (f *Faults) set(g Game) {
	f.game = g
	close(f.changed)
	f.changed = make(chan struct{})
}

// Playing returns the game that is on; without one it has no faults.
func (f *Faults) Playing() Game {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.game
}

// mine calls fn with the faults of some kinds that strike this node.
func (f *Faults) mine(fn func(chaos.Fault), kinds ...chaos.Kind) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.game.Faults {
		if slices.Contains(kinds, x.Kind) && (slices.Contains(x.Groups[0], f.node) || slices.Contains(x.Groups[0], chaos.All)) {
			fn(x)
		}
	}
}

// next is closed when the game has changed.
func (f *Faults) next() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *Faults) clock() (off time.Duration) {
	f.mine(func(x chaos.Fault) { off += x.Size }, chaos.Clock)
	return off
}
