// Package commit is a node's way into the replicated log. It encodes commands, rejects those that the feature level or
// a tenant's budget does not allow, and decodes their results. It never decides the outcome of a command; the state
// machine does.
//
// Commit every command through a [Proposer]. Use a [Confirmer] before a read that must be current.
package commit

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/call"
	"tandem/node/host/budget"
)

// Proposer encodes state machine commands as cluster proposals and decodes their results. Call control, the API and the
// node's background loops all commit through it. All fields are required, except Features.
type Proposer struct {
	Cluster *cluster.Cluster
	// Announced waits until this run of the node (its incarnation) is recorded in the replicated state. The state
	// machine rejects commands from an unknown incarnation.
	Announced func(context.Context) error
	// Level returns the cluster's active feature level.
	Level    func() uint16
	Features fsm.Features
	Meter    Meter
	// Idle holds the memory of finished commands for reuse.
	Idle *Pool
}

// tooNew rejects a command that needs a higher feature level than the cluster has activated. Nodes that run an older
// version could not decode such a command (RULES.md, rule 10).
func (p Proposer) tooNew(body core.Body) (r fsm.Result, refused bool) {
	needed := p.Features.Requires(body.Kind())
	if needed <= 1 {
		return r, false
	}
	level := p.Level()
	if level >= needed {
		return r, false
	}
	return fsm.Result{Code: core.Unsupported, Detail: fmt.Sprintf("this needs feature level %d, but the cluster is at level %d", needed, level)}, true
}

// Submit implements call.Proposer.
func (p Proposer) Submit(cmd call.Command, done func(fsm.Result, error)) {
	if r, refused := p.tooNew(cmd.Body); refused {
		done(r, nil)
		return
	}
	s, ok := p.Idle.submissions.Get().(*submission)
	if !ok {
		s = &submission{idle: p.Idle}
		s.finish = s.deliver
	}
	var err error
	if s.body, err = s.coder.AppendBody(s.body[:0], "", cmd.Body); err == nil {
		err = p.Meter.admit(&cmd, len(s.body))
	}
	if err != nil {
		p.Idle.submissions.Put(s)
		done(fsm.Result{}, err)
		return
	}
	s.done = done
	p.Cluster.Submit(cluster.Command{
		Priority: cmd.Priority, Flow: cmd.Flow, Body: s.body, Since: cmd.Since, Until: cmd.Until,
	}, s.finish)
}

// Pool holds memory for [Proposer.Submit]. The zero value is ready for use.
type Pool struct{ submissions sync.Pool }

// submission holds the memory of a command from [Proposer.Submit] to its result. Later commands reuse it.
type submission struct {
	idle   *Pool
	coder  fsm.Coder
	body   []byte
	done   func(fsm.Result, error)
	finish func(cluster.Result, error) // the method deliver; it is bound once, because binding it allocates
}

// deliver passes on the result of the command.
func (s *submission) deliver(committed cluster.Result, err error) {
	done := s.done
	if s.done = nil; err != nil { // the cluster may still be reading the body, so s is not reused
		done(fsm.Result{}, err)
		return
	}
	r, err := certain(s.coder.DecodeResult(committed.Data))
	s.idle.submissions.Put(s)
	done(r, err)
}

// Propose commits an administrative command and waits for its result. The key is an optional idempotency key.
func (p Proposer) Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	if err := p.Announced(ctx); err != nil {
		return fsm.Result{}, fmt.Errorf("commit %s: %w", body.Kind(), err)
	}
	return p.Commit(ctx, class, key, body)
}

// Commit commits a command and waits for its result. It can be used during startup, because it does not wait until the
// cluster has recorded that this node has started.
func (p Proposer) Commit(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	if r, refused := p.tooNew(body); refused {
		return r, nil
	}
	b, err := fsm.AppendBody(nil, key, body)
	if err != nil {
		return fsm.Result{}, err
	}
	if _, pays := body.(*ledger.TopUp); pays && plant.On(plant.EarlyAck) {
		p.Cluster.Submit(cluster.Command{Priority: class, Flow: call.AdminFlow, Body: b}, func(cluster.Result, error) {})
		return fsm.Result{}, nil
	}
	flow := cmp.Or(budget.From(ctx).Tenant().Branch, call.AdminFlow)
	r, err := p.Cluster.Propose(ctx, cluster.Command{Priority: class, Flow: flow, Body: b})
	if err != nil {
		return fsm.Result{}, fmt.Errorf("commit %s: %w", body.Kind(), err)
	}
	return decodeResult(r)
}

// decodeResult decodes the result of a committed command; see certain.
func decodeResult(committed cluster.Result) (fsm.Result, error) {
	return certain(fsm.DecodeResult(committed.Data))
}

// certain returns the state machine's result, or [cluster.ErrTimeout] if the outcome of the command is unknown.
// The cluster repeats a command whose response was lost. If this node was fenced in between, the state machine refuses
// the second copy although it may have applied the first (RULES.md, rule 4).
func certain(r fsm.Result, err error) (fsm.Result, error) {
	if err == nil && r.Code == core.Fenced {
		return fsm.Result{}, fmt.Errorf("%w: %s", cluster.ErrTimeout, r.Detail)
	}
	return r, err
}

// Outbox adapts the node's outbox to the call.Outbox interface. The outbox keeps the commands that end and bill calls on
// disk until the cluster has committed them.
type Outbox struct{ Box *outbox.Box }

// Put encodes a command and stores it in the outbox. It implements call.Outbox.
func (o Outbox) Put(body core.Body, since time.Time) error {
	encoded, err := fsm.AppendBody(nil, "", body)
	if err != nil {
		return err
	}
	return o.Box.Put(encoded, since)
}
