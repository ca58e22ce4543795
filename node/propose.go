package node

import (
	"context"
	"fmt"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/call"
)

// proposer turns commands of the state machine into proposals of the cluster
// and results back. It is what call control, the API and the node's own loops
// commit through.
type proposer struct {
	cluster *cluster.Cluster
	// announced returns when the state knows this incarnation of the node: it refuses
	// commands of one that it does not know.
	announced func(context.Context) error
	// level is the feature level in force.
	level    func() uint16
	features fsm.Features
}

// tooNew refuses a command that nodes of an older program could not decode (RULES.md, rule 10).
func (p proposer) tooNew(body core.Body) (r fsm.Result, refused bool) {
	needed := p.features.Since[body.Kind()]
	if needed <= 1 {
		return r, false
	}
	level := p.level()
	if level >= needed {
		return r, false
	}
	return fsm.Result{Code: core.Unsupported, Detail: fmt.Sprintf("this needs feature level %d, %d is in force", needed, level)}, true
}

// Submit implements call.Proposer.
func (p proposer) Submit(cmd call.Command, done func(fsm.Result, error)) {
	if r, refused := p.tooNew(cmd.Body); refused {
		done(r, nil)
		return
	}
	body, err := fsm.AppendBody(nil, "", cmd.Body)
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
		done(fsm.DecodeResult(r.Data))
	})
}

// Propose commits an administrative command and waits for its result. Key is
// its idempotency key, or empty.
func (p proposer) Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	if err := p.announced(ctx); err != nil {
		return fsm.Result{}, fmt.Errorf("commit %s: %w", body.Kind(), err)
	}
	return p.commit(ctx, class, key, body)
}

// commit is Propose for a node that may not be announced yet.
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
	r, err := p.cluster.Propose(ctx, cluster.Command{Priority: class, Flow: call.AdminFlow, Body: b})
	if err != nil {
		return fsm.Result{}, fmt.Errorf("commit %s: %w", body.Kind(), err)
	}
	return fsm.DecodeResult(r.Data)
}

// box hands settlements to the durable outbox.
type box struct {
	put func(body []byte, since time.Time) error
}

// Put implements call.Outbox.
func (b box) Put(body core.Body, since time.Time) error {
	encoded, err := fsm.AppendBody(nil, "", body)
	if err != nil {
		return err
	}
	return b.put(encoded, since)
}

// firstToken puts the administrator's token and user into a state without tokens, and the newest
// feature level in force there.
func (n *Node) firstToken(ctx context.Context) {
	if n.opts.FirstToken.ID == "" || n.opts.Witness {
		return
	}
	var tokens []access.Token
	n.replica.View(func(s *fsm.State) { tokens = s.Access.Tokens("", 1) })
	if len(tokens) > 0 {
		return
	}
	// A new cluster has nothing that an older program would have to read.
	r, err := n.proposer.Propose(ctx, cluster.PriorityStart, "", &fsm.RaiseFeatureLevel{Level: n.opts.Features.Newest()})
	if err != nil || r.Code != core.OK {
		n.log.Warn("feature level not raised", "code", r.Code, "detail", r.Detail, "err", err)
	}
	if n.opts.FirstPassword != "" {
		admin := &access.User{ID: "admin", Role: "admin", Password: n.opts.FirstPassword}
		if r, err = n.proposer.Propose(ctx, cluster.PriorityStart, "bootstrap/user", &fsm.Put{Record: admin}); err != nil || r.Code != core.OK {
			n.log.Warn("first user not stored", "code", r.Code, "detail", r.Detail, "err", err)
		}
	}
	r, err = n.proposer.Propose(ctx, cluster.PriorityStart, "bootstrap/"+n.opts.FirstToken.ID, &fsm.Put{Record: &n.opts.FirstToken})
	if err != nil || r.Code != core.OK {
		n.log.Warn("first token not stored", "code", r.Code, "detail", r.Detail, "err", err)
	}
}
