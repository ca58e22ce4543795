package game

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/verdict"
)

// Result holds everything that the report of a chaos run (a game day) shows.
type Result struct {
	verdict.Verdict
	Scenario   Scenario                 `json:"scenario"`
	Began      time.Time                `json:"began"`
	Nodes      []string                 `json:"nodes"` // names of the nodes
	Struck     []chaos.Struck           `json:"struck"`
	Calls      []chaos.Call             `json:"calls"`
	Gaps       map[string]time.Duration `json:"gaps"` // the longest silence of each call, by Call-ID
	Samples    []Sample                 `json:"samples"`
	Violations []string                 `json:"violations,omitempty"` // at most 20 per checker
}

// evaluate compares the observations with the scenario's limits.
func (m *match) evaluate(ctx context.Context, struck []chaos.Struck, settled error) {
	var names []string
	for i := range m.cluster.Nodes() {
		names = append(names, m.cluster.Name(i))
	}
	voters := slices.Clone(names) // only voters form a majority; if no node can list them, all nodes count
	if nodes, err := m.cluster.Client().Cluster().Nodes(ctx); err == nil {
		for _, n := range nodes.Items {
			voters = slices.DeleteFunc(voters, func(name string) bool { return name == n.Node && !n.Voter })
		}
	}
	m.recorder.Promise(chaos.Windows(struck, voters, time.Duration(m.scenario.Limits.Recovery)), chaos.Limits{})
	h := m.recorder.History()
	r := &m.result
	r.Nodes, r.Struck, r.Calls = names, struck, h.Calls
	slices.SortFunc(r.Calls, func(a, b chaos.Call) int { return int(a.Began - b.Began) })
	for _, v := range chaos.Check(h) {
		r.Violations = append(r.Violations, v.String())
	}
	l, unlimited := m.scenario.Limits, new(math.MaxInt)
	r.Verdict.Calls(verdict.Count(h), verdict.Allowed{Failed: *cmp.Or(l.Failed, unlimited), Dropped: *cmp.Or(l.Lost, unlimited)})
	r.ringing(h, *cmp.Or(l.Lost, unlimited))
	r.Gaps = h.Gaps()
	r.percentile("audio gap p50, affected calls", r.gaps(), 50, l.GapP50)
	r.percentile("audio gap p99, affected calls", r.gaps(), 99, l.GapP99)
	r.percentile("longest audio gap", slices.Collect(maps.Values(r.Gaps)), 100, l.GapMax)
	r.AtMost("longest time without a leader", len(r.Samples), r.leaderless(), (*time.Duration)(l.Leader))
	r.percentile("set-up p99", r.setups(), 99, l.Setup)
	r.Fact("nodes recovered and calls ended", settled, "yes")
	for _, p := range m.proofs {
		r.Fact(p.what, p.err, "yes")
	}
	var scope verdict.Scope
	if m.cfg.Staging != nil {
		scope.Since, scope.Healed = m.begin, r.healedIndex()
	}
	r.Cluster(ctx, m.cluster, r.Calls, scope)
}

// healedIndex returns the committed log index at the end of the last fault, or at the start of a run without faults.
func (r *Result) healedIndex() (index uint64) {
	for _, s := range r.Samples {
		index = max(index, s.Commit)
		if !slices.ContainsFunc(r.Struck, func(f chaos.Struck) bool { return f.To > s.At }) {
			break
		}
	}
	return index
}

// ringing adds the check that a call reaches its caller when the carrier answers it. Only the lack of a majority or a
// slow cluster, which rejects the call, is an excuse.
func (r *Result) ringing(h chaos.History, allowed int) {
	answered := map[string]bool{}
	for _, l := range h.Legs {
		answered[l.Callee] = answered[l.Callee] || l.Answered != 0
	}
	examined, lost := 0, 0
	for _, c := range h.Calls {
		excused := slices.ContainsFunc(h.Windows, func(w chaos.Window) bool {
			return (w.Lost || c.Status == 503 || c.Status == 504) && w.From <= c.Heard && c.Began <= w.To
		})
		if !answered[c.Callee] || excused {
			continue
		}
		if examined++; c.Answered == 0 {
			lost++
		}
	}
	r.Add("ringing calls", examined, lost <= allowed, "%d of %d answers did not reach the caller", lost, examined)
}

// percentile adds a check of the pth percentile of values. The limit may be nil.
func (r *Result) percentile(name string, values []time.Duration, p int, limit *Duration) {
	r.AtMost(name, len(values), verdict.Percentile(values, p), (*time.Duration)(limit))
}

// gaps returns the longest audio gap of each call that was in progress when a fault was injected into the call's node.
func (r *Result) gaps() (all []time.Duration) {
	for _, c := range r.Calls {
		hit := slices.ContainsFunc(r.Struck, func(s chaos.Struck) bool {
			return c.Answered != 0 && c.Answered < s.From && s.From < c.Ended &&
				slices.ContainsFunc(s.Groups, func(g []string) bool { return slices.Contains(g, c.Node) })
		})
		if hit {
			all = append(all, r.Gaps[c.ID])
		}
	}
	return all
}

func (r *Result) setups() (all []time.Duration) {
	for _, c := range r.Calls {
		if c.Answered != 0 {
			all = append(all, c.Answered-c.Began)
		}
	}
	return all
}

// leaderless returns the longest period in which no node reported a leader.
func (r *Result) leaderless() (longest time.Duration) {
	var last time.Duration
	for _, s := range r.Samples {
		longest = max(longest, s.At-last)
		if s.Leader != "" {
			last = s.At
		}
	}
	if longest < 3*sampleEvery { // too short to measure with these samples
		return 0
	}
	return longest
}
