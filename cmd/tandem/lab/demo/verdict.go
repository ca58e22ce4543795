package demo

import (
	"context"
	"time"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/lab/verdict"
)

// waitLimit is the longest allowed wait for an answer: sip.commit_wait plus the ring time.
const waitLimit = 4*time.Second + 500*time.Millisecond

// evaluate compares what the customers and carriers saw with the CDRs, the ledger and the state of the nodes.
func evaluate(ctx context.Context, cfg Config, c *local.Cluster, t *traffic, f fault) (v verdict.Verdict) {
	h := t.recorder.History()
	h.Limits = chaos.Limits{Gap: cfg.Silence, Refusals: []int{403}}
	h.Terms = []chaos.Term{{BlockRequest: chaos.Blocked, Number: blockedCaller, Asked: -1, Set: -1}} // before the first call
	e := exposed(h.Calls, c.SIP(f.node).String(), f.killed.Sub(t.begin))
	v.Add("killed node", e.established, true, "%d established calls were on %s when it died; %s became leader after %v",
		e.established, f.name, f.leader, f.elected.Round(time.Millisecond))
	v.Calls(verdict.Count(h), verdict.Allowed{Failed: e.lostInSetup})
	v.AtMost("slowest answer", len(h.Calls), e.slowest, new(waitLimit))
	v.Cluster(ctx, c, h.Calls, verdict.Scope{})
	return v
}

// exposure describes how the death of a node has affected the calls.
type exposure struct {
	established int           // answered calls that were on the node
	lostInSetup int           // calls that the node was setting up and that failed, because their INVITE was lost with the node
	slowest     time.Duration // longest wait for an answer, except in the calls that the node was setting up
}

func exposed(calls []chaos.Call, node string, killed time.Duration) (e exposure) {
	for _, c := range calls {
		there := c.Node == node && c.Began < killed && killed < c.Heard
		switch {
		case there && c.Answered == 0 && c.Status != 403:
			e.lostInSetup++
		case there && c.Answered > killed:
			continue
		case there && c.Answered != 0:
			e.established++
		}
		e.slowest = max(e.slowest, c.Answered-c.Began)
	}
	return e
}
