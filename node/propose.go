package node

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/call"
	"tandem/node/host/budget"
)

// proposer encodes state machine commands as cluster proposals and decodes their results. Call control, the API and the
// node's background loops all commit through it.
type proposer struct {
	cluster *cluster.Cluster
	// announced waits until this run of the node (its incarnation) is recorded in the replicated state. The state
	// machine rejects commands from an unknown incarnation.
	announced func(context.Context) error
	// level returns the cluster's active feature level.
	level    func() uint16
	features fsm.Features
	meter    commandMeter
}

// tooNew rejects a command that needs a higher feature level than the cluster has activated. Nodes that run an older
// version could not decode such a command (RULES.md, rule 10).
func (p proposer) tooNew(body core.Body) (r fsm.Result, refused bool) {
	needed := p.features.Requires(body.Kind())
	if needed <= 1 {
		return r, false
	}
	level := p.level()
	if level >= needed {
		return r, false
	}
	return fsm.Result{Code: core.Unsupported, Detail: fmt.Sprintf("this needs feature level %d, but the cluster is at level %d", needed, level)}, true
}

// Submit implements call.Proposer.
func (p proposer) Submit(cmd call.Command, done func(fsm.Result, error)) {
	if r, refused := p.tooNew(cmd.Body); refused {
		done(r, nil)
		return
	}
	const usualBytes = 1024
	body, err := fsm.AppendBody(make([]byte, 0, usualBytes), "", cmd.Body)
	if err == nil {
		err = p.meter.admit(&cmd, len(body))
	}
	if err != nil {
		done(fsm.Result{}, err)
		return
	}
	p.cluster.Submit(cluster.Command{
		Priority: cmd.Priority, Flow: cmd.Flow, Body: body, Since: cmd.Since, Until: cmd.Until,
	}, func(r cluster.Result, err error) {
		if err != nil {
			done(fsm.Result{}, err)
			return
		}
		done(decodeResult(r))
	})
}

// Propose commits an administrative command and waits for its result. The key is an optional idempotency key.
func (p proposer) Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	if err := p.announced(ctx); err != nil {
		return fsm.Result{}, fmt.Errorf("commit %s: %w", body.Kind(), err)
	}
	return p.commit(ctx, class, key, body)
}

// commit commits a command and waits for its result. It can be used during startup, because it does not wait until the
// cluster has recorded that this node has started.
func (p proposer) commit(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	if r, refused := p.tooNew(body); refused {
		return r, nil
	}
	b, err := fsm.AppendBody(nil, key, body)
	if err != nil {
		return fsm.Result{}, err
	}
	if _, pays := body.(*ledger.TopUp); pays && plant.On(plant.EarlyAck) {
		p.cluster.Submit(cluster.Command{Priority: class, Flow: call.AdminFlow, Body: b}, func(cluster.Result, error) {})
		return fsm.Result{}, nil
	}
	flow := cmp.Or(budget.From(ctx).Tenant().Branch, call.AdminFlow)
	r, err := p.cluster.Propose(ctx, cluster.Command{Priority: class, Flow: flow, Body: b})
	if err != nil {
		return fsm.Result{}, fmt.Errorf("commit %s: %w", body.Kind(), err)
	}
	return decodeResult(r)
}

// decodeResult returns the state machine's result, or [cluster.ErrTimeout] if the outcome of the command is unknown.
// The cluster repeats a command whose response was lost. If this node was fenced in between, the state machine refuses
// the second copy although it may have applied the first (RULES.md, rule 4).
func decodeResult(committed cluster.Result) (fsm.Result, error) {
	r, err := fsm.DecodeResult(committed.Data)
	if err == nil && r.Code == core.Fenced {
		return fsm.Result{}, fmt.Errorf("%w: %s", cluster.ErrTimeout, r.Detail)
	}
	return r, err
}

// box adapts the node's outbox to the call.Outbox interface. The outbox keeps the commands that end and bill calls on
// disk until the cluster has committed them.
type box struct {
	put func(body []byte, since time.Time) error
}

// Put encodes a command and stores it in the outbox. It implements call.Outbox.
func (b box) Put(body core.Body, since time.Time) error {
	encoded, err := fsm.AppendBody(nil, "", body)
	if err != nil {
		return err
	}
	return b.put(encoded, since)
}
