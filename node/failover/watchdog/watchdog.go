// Package watchdog implements the process that reports a node's exit, and the code that keeps that process running.
//
// A killed process cannot report its own death, and other nodes need a full lease period to tell death from silence.
// Each node therefore runs a second, small process that holds a handle to the node's process and a connection to every
// peer. When the kernel reports that the node has exited, the watchdog removes the node's service addresses from the
// machine and notifies the peers. This gives them proof of death within milliseconds. The watchdog also
// holds copies of the node's H.323 connections, so that the node's death does not close them (see package repair).
//
// The watchdog makes no decisions: the peers decide how to react to a death. It outlives its node only for as long as
// the report takes, or up to 30 s if it holds connections. It ignores every signal that asks a process to terminate.
// The death of the watchdog itself proves nothing, and the node simply starts a new watchdog.
//
//	err := watchdog.Watch(ctx, watchdog.Config{PID: os.Getppid(), ...})    // in the watchdog
//	err := watchdog.Keep(ctx, watchdog.KeepConfig{Command: watchdog, ...}) // in the node
package watchdog

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Status is the information that a node sends to its watchdog, as one line of JSON each time it changes.
type Status struct {
	Incarnation uint64   `json:"incarnation"`    // the node's current incarnation
	Peers       []string `json:"peers"`          // advertised addresses of the other nodes
	Stopping    bool     `json:"stopping"`       // the coming exit is planned
	Took        []string `json:"took,omitempty"` // service addresses that the node serves
}

// Voice is the interface through which the watchdog tells the other nodes that its node has exited.
type Voice interface {
	// ConnectPeers opens a connection to each peer that is not connected yet.
	ConnectPeers(ctx context.Context, peers []string) error
	// Exited tells all peers that this incarnation of the node has ended.
	Exited(ctx context.Context, incarnation uint64, peers []string) error
}

// Config holds the settings and dependencies of a watchdog.
type Config struct {
	PID    int       // PID of the node, which must be the parent process
	Status io.Reader // status updates from the node; EOF does not prove its death
	Voice  Voice
	// Release removes the node's service addresses from this machine. The watchdog calls it before telling the other
	// nodes that this node has failed. It is nil if there is nothing to remove.
	Release func(ctx context.Context, ips []string) error
	// Withdraw runs the slow steps of removing the service addresses from this host. The watchdog calls it after
	// telling the other nodes that this node has died. It may be nil.
	Withdraw func(ctx context.Context, ips []string) error
	// Close closes the watchdog's copies of the node's sockets. It is called when the node has exited, and runs
	// concurrently with the other steps.
	Close  func() error
	Logger *slog.Logger // nil disables logging
}

const (
	// connectEvery is how often the connections to the peers are checked. It is also the timeout of each check.
	connectEvery = time.Second
	// releaseTimeout is how long the watchdog waits for Release. After a timeout it notifies the peers anyway: the
	// node's process has certainly died, and the kernel removes its addresses automatically.
	releaseTimeout = 200 * time.Millisecond
	// withdrawTimeout is how long the watchdog waits for Withdraw. It must be less than 5 s, the time after which a
	// restarted node gets its addresses back. Otherwise a slow Withdraw could remove an address that is in use again.
	withdrawTimeout = 4 * time.Second
	// tellTimeout is how long the watchdog keeps trying to tell the peers that its node has died. By the end of this
	// time the node's lease has expired, so the peers detect the failure anyway.
	tellTimeout = 3 * time.Second
	// tryTimeout is the timeout for one attempt to tell the other nodes that this node has exited. Without it, one
	// unreachable node would delay the next attempt for all nodes. tellPause is the pause between attempts.
	tryTimeout = 300 * time.Millisecond
	tellPause  = 50 * time.Millisecond
)

// Watch waits until the node's process has exited and then notifies the peers. It returns early if ctx ends.
func Watch(ctx context.Context, cfg Config) error {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	process, err := openProcess(cfg.PID)
	if err != nil {
		return err
	}
	defer process.close()
	g := &watcher{cfg: cfg, status: make(chan Status, 1), ended: make(chan struct{})}
	alive, stop := context.WithCancel(ctx)
	defer stop()
	var all sync.WaitGroup
	all.Go(func() {
		defer stop()
		if process.wait(alive) {
			close(g.ended)
		}
	})
	go g.read() // returns when the pipe closes, or else ends with this process
	last := g.keepConnected(alive)
	all.Wait()
	select {
	case <-g.ended:
		defer all.Wait()
		all.Go(func() {
			if err := cfg.Close(); err != nil {
				cfg.Logger.Warn("closing the connections of the dead node failed", "err", err)
			}
		})
		g.tell(ctx, last)
		if cfg.Withdraw != nil && len(last.Took) > 0 {
			try, cancel := context.WithTimeout(ctx, withdrawTimeout)
			defer cancel()
			return cfg.Withdraw(try, last.Took)
		}
		return nil
	default:
		return ctx.Err()
	}
}

// watcher holds the state of a running Watch.
type watcher struct {
	cfg    Config
	status chan Status // capacity 1; holds the newest status
	ended  chan struct{}
}

// read decodes status updates from the node and keeps the newest in g.status.
func (g *watcher) read() {
	lines := json.NewDecoder(g.cfg.Status)
	for {
		var n Status
		if err := lines.Decode(&n); err != nil {
			return
		}
		select {
		case <-g.status: // discard an older status that was not received
		default:
		}
		g.status <- n
	}
}

// keepConnected keeps the watchdog's connections to the other nodes alive until ctx ends. It returns the last status
// that the watched node reported.
func (g *watcher) keepConnected(ctx context.Context) Status {
	var last Status
	known := true
	tick := time.NewTicker(connectEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			select {
			case last = <-g.status:
			default:
			}
			return last
		case n := <-g.status:
			fresh := !slices.Equal(n.Peers, last.Peers)
			last = n
			if !fresh {
				continue
			}
		case <-tick.C:
		}
		try, cancel := context.WithTimeout(ctx, connectEvery)
		err := g.cfg.Voice.ConnectPeers(try, last.Peers)
		cancel()
		if ctx.Err() == nil && known != (err == nil) {
			known = err == nil
			g.cfg.Logger.Info("the watchdog's connections to the peers changed", "complete", known, "err", err)
		}
	}
}

// tell releases the dead node's service addresses and reports the death to the peers.
func (g *watcher) tell(ctx context.Context, last Status) {
	start := time.Now()
	if g.cfg.Release != nil && len(last.Took) > 0 {
		try, cancel := context.WithTimeout(ctx, releaseTimeout)
		if err := g.cfg.Release(try, last.Took); err != nil {
			g.cfg.Logger.Error("removing the addresses of the dead node failed", "err", err)
		}
		cancel()
	}
	if last.Incarnation == 0 || len(last.Peers) == 0 {
		return // the node died before it sent its incarnation, or it has no peers
	}
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	for {
		try, done := context.WithTimeout(ctx, tryTimeout)
		err := g.cfg.Voice.Exited(try, last.Incarnation, last.Peers)
		done()
		if err == nil {
			g.cfg.Logger.Info("peers were notified that the node has exited", "incarnation", last.Incarnation,
				"planned", last.Stopping, "took", time.Since(start))
			return
		}
		select {
		case <-ctx.Done():
			g.cfg.Logger.Warn("not all peers could be notified that the node has exited", "incarnation", last.Incarnation, "err", err)
			return
		case <-time.After(tellPause):
		}
	}
}
