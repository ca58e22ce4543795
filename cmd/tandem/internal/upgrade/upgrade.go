// Package upgrade performs a rolling upgrade of a cluster, one node at a time. It drains the node, replaces its
// program, restarts it, and verifies it before it moves to the next node. It stops at the first failed check and says
// why, so it can run unattended.
//
// Progress is kept in a small file, so a run that was stopped, paused or interrupted continues where it left off. The
// package never touches a second node while one node is down, and never accepts the loss of a call. It does not know
// how a program gets onto a machine; the operator provides a command for that.
//
//	plan, err := upgrade.Look(ctx, fleet)
//	err = upgrade.Run(ctx, upgrade.Config{Fleet: fleet, Store: store, Replace: ..., Restart: ...})
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/format"
	"tandem/node/client"
)

// Config configures a rolling upgrade.
type Config struct {
	Fleet *Fleet
	Store *Store // where the state of the run is kept
	// Want is the version that each node must report after its upgrade. If it is empty, any version is accepted.
	Want string
	// Levels holds the feature levels at which the new program can run. Unless it is zero, it is checked before any node stops.
	Levels format.Levels
	Proof  Proof
	// Replace installs the new program on a node's machine. It is nil if the program is already installed.
	Replace func(ctx context.Context, node client.Node) error
	// Restart restarts a node's process.
	Restart func(ctx context.Context, node client.Node) error
	// Reason is displayed as the reason for each node's drain.
	Reason string
	// KeepLevel leaves the feature level unchanged, so that a downgrade remains possible.
	KeepLevel bool
	// Confirm is asked before the feature level rises, if objects will behave differently; see [RaiseLevel].
	Confirm func(client.Level) bool
	// Report is called after each step.
	Report func(node, text string)
	Waits  Waits
}

// Waits holds the timeouts after which a run stops. Zero fields take the defaults.
type Waits struct {
	Drain  time.Duration // timeout for a node to hand over all calls and addresses; default 10 min
	Return time.Duration // timeout for a restarted node to serve and catch up; default 2 min
	Home   time.Duration // timeout for a node to get its addresses back; default 1 min
	Hash   time.Duration // how long to wait for a regular state hash before requesting one; default 10 s
}

func (w Waits) withDefaults() Waits {
	for _, d := range []struct {
		v *time.Duration
		d time.Duration
	}{{&w.Drain, 10 * time.Minute}, {&w.Return, 2 * time.Minute}, {&w.Home, time.Minute}, {&w.Hash, 10 * time.Second}} {
		if *d.v == 0 {
			*d.v = d.d
		}
	}
	return w
}

// StepError is the error returned when a rolling upgrade stops early. It says which step failed, why, and what to do next.
type StepError struct {
	Node string
	Step string
	Err  error
	Next string
}

// Error returns a message that names the step at which the upgrade stopped, and the reason.
func (d *StepError) Error() string {
	if d.Node == "" {
		return fmt.Sprintf("upgrade stopped before %s: %v", d.Step, d.Err)
	}
	return fmt.Sprintf("upgrade stopped at %s, %s: %v", d.Node, d.Step, d.Err)
}

// Unwrap returns the reason.
func (d *StepError) Unwrap() error { return d.Err }

// Run upgrades the nodes one by one, the leader last. It skips nodes that are already recorded as upgraded. Unless
// KeepLevel is set, it then raises the cluster to the highest feature level that all nodes support.
//
// Run returns a *StepError if a step fails, ErrPaused if a pause was requested, and ErrUnconfirmed if all nodes are
// upgraded but the level has not risen.
func Run(ctx context.Context, cfg Config) error {
	cfg.Waits = cfg.Waits.withDefaults()
	r := &run{Config: cfg}
	for first := true; ; first = false {
		var plan Plan
		err := retry(ctx, func(ctx context.Context) (err error) {
			plan, err = Look(ctx, cfg.Fleet)
			return err
		})
		if err != nil {
			return r.stop("", "the first step", err, "tandem status")
		}
		if err := cfg.Levels.Check("the cluster", plan.Format); err != nil && cfg.Levels != (format.Levels{}) {
			return fmt.Errorf("upgrade not started: %w", err)
		}
		if first {
			if err := r.prepare(ctx, &plan); err != nil {
				return err
			}
		}
		state, err := cfg.Store.Begin(plan.Cluster, cfg.Want)
		if err != nil {
			return err
		}
		next, ok := plan.next(state)
		if !ok {
			return r.finish(ctx, plan)
		}
		if err := r.roll(ctx, next, state.resumes(next.Node)); err != nil {
			return err
		}
	}
}

// ErrSingleNode means that a cluster has no second node that could take over the calls during an upgrade.
var ErrSingleNode = errors.New("a rolling upgrade needs two nodes that carry calls")

// prepare makes the checks that come before the first node. It leaves no progress file, so that a corrected command can
// name another version.
func (r *run) prepare(ctx context.Context, plan *Plan) error {
	if plan.Single() {
		return ErrSingleNode
	}
	saved, _, err := r.Store.Read()
	if _, left := plan.next(saved); err != nil || !left && !saved.Ended {
		return err
	}
	return r.proveBefore(ctx, plan.Cluster)
}

// run is an upgrade in progress.
type run struct {
	Config
	provenOnNode bool
}

// The upgrade steps that follow the restart of a node.
const (
	stepReturn = "return"
	stepHash   = "hash"
	stepHome   = "home"
)

// step is one step in the upgrade of a node.
type step struct {
	name string
	do   func(ctx context.Context, n client.Node) error
	next string // advice if the step fails; NODE stands for the node's name
}

// roll upgrades one node. If the node has already been restarted, roll runs only the steps that follow the restart.
func (r *run) roll(ctx context.Context, node client.Node, restarted bool) error {
	steps := []step{
		{"check", r.check, "tandem status"},
		{"drain", r.drain, "tandem node drain NODE"},
		{"replace", r.replace, "tandem node undrain NODE, then correct the command"},
		{"replay", r.proveOn, "NODE still runs the old program: reinstall the old binary there, then tandem node undrain NODE"},
		{"restart", r.Restart, "read the node's log; if the node does not start, reinstall the old binary"},
		{stepReturn, r.await, "read the log of NODE, which stays drained; if the node does not join, reinstall the old binary"},
		{stepHash, r.same, "NODE stays drained; keep the data directories of both nodes for a bug report"},
		{stepHome, r.home, "tandem node list"},
	}
	if restarted {
		node.Incarnation = 0 // accept the current incarnation as the new one
		steps = steps[slices.IndexFunc(steps, func(s step) bool { return s.name == stepReturn }):]
	}
	for _, s := range steps {
		if err := r.Store.Step(node.Node, s.name); err != nil {
			return err // may be ErrPaused
		}
		if err := s.do(ctx, node); err != nil {
			return r.stop(node.Node, s.name, err, s.next)
		}
	}
	return r.Store.Done(node.Node)
}

// stop saves the reason why the upgrade has stopped, and returns that reason as an error of type *StepError.
func (r *run) stop(node, step string, err error, next string) error {
	d := &StepError{Node: node, Step: step, Err: err, Next: fill(next, node)}
	if serr := r.Store.Stopped(d.Error()); serr != nil {
		return fmt.Errorf("%w (and the progress could not be saved: %w)", d, serr)
	}
	return d
}

// finish raises the feature level to the highest that all nodes support, unless KeepLevel is set, and ends the run.
func (r *run) finish(ctx context.Context, plan Plan) error {
	if plan.Possible > plan.Level && r.KeepLevel {
		r.Report("all", fmt.Sprintf("feature level %d stays active although all nodes support %d, so you can still downgrade; "+
			"to finish the upgrade: tandem cluster upgrade finish", plan.Level, plan.Possible))
	} else if plan.Possible > plan.Level {
		level, _, err := RaiseLevel(ctx, r.Fleet.any, r.Confirm)
		if errors.Is(err, ErrUnconfirmed) {
			return errors.Join(err, r.Store.Finish())
		} else if err != nil {
			return r.stop("", "the new feature level", err, "tandem status")
		}
		r.Report("all", fmt.Sprintf("feature level %d is active instead of %d; you cannot downgrade to binaries that do not support it", level.Possible, plan.Level))
	}
	return r.Store.Finish()
}
