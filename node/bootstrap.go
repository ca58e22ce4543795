package node

import (
	"context"
	"log/slog"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
)

// bootstrapRetry is the pause before a command that sets up a new cluster is sent again.
const bootstrapRetry = time.Second

// bootstrap sets up a new cluster, which it recognises by the absence of API tokens. It activates the newest feature
// level, and stores the administrator's user and token.
func (n *Node) bootstrap(ctx context.Context) {
	if n.opts.FirstToken.ID == "" || n.opts.Witness || n.failover.AwaitAnnounced(ctx) != nil {
		return
	}
	var steps []core.Command
	n.replica.View(func(s *fsm.State) {
		// A new cluster need not stay compatible with older versions. A cluster that has only lost its tokens must.
		if c := s.Counts(); c.Accounts == 0 && c.CDRs == 0 && len(s.Access.Users("", 1)) == 0 {
			steps = append(steps, core.Command{Body: &fsm.RaiseFeatureLevel{Level: n.opts.Features.Newest()}})
		}
	})
	if n.opts.FirstPassword != "" {
		admin := &access.User{ID: "admin", Role: "admin", Password: n.opts.FirstPassword}
		steps = append(steps, core.Command{Key: "bootstrap/user", Body: &fsm.Put{Record: admin}})
	}
	steps = append(steps, core.Command{Key: "bootstrap/" + n.opts.FirstToken.ID, Body: &fsm.Put{Record: &n.opts.FirstToken}})
	commitInOrder(ctx, n.log, steps, func(step core.Command) (fsm.Result, error) {
		var tokens []access.Token
		n.replica.View(func(s *fsm.State) { tokens = s.Access.Tokens("", 1) })
		if len(tokens) > 0 {
			return fsm.Result{}, nil
		}
		return n.proposer.Propose(ctx, cluster.PriorityStart, step.Key, step.Body)
	})
}

// commitInOrder repeats each step until it is committed or ctx ends. Otherwise an election at the wrong moment would
// leave a new cluster without an administrator.
func commitInOrder(ctx context.Context, log *slog.Logger, steps []core.Command, commit func(core.Command) (fsm.Result, error)) {
	for len(steps) > 0 {
		r, err := commit(steps[0])
		if err != nil || r.Code != core.OK {
			log.Warn("setting up the new cluster failed", "command", steps[0].Body.Kind(), "code", r.Code, "detail", r.Detail, "err", err)
		}
		if err == nil {
			steps = steps[1:]
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(bootstrapRetry):
		}
	}
}
