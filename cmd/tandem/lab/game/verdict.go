package game

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/local"
	"tandem/node/client"
)

// Result holds everything that the report of a chaos run (a game day) shows.
type Result struct {
	Scenario   Scenario       `json:"scenario"`
	Began      time.Time      `json:"began"`
	Nodes      []string       `json:"nodes"` // names of the nodes
	Thresholds []Threshold    `json:"thresholds"`
	Struck     []chaos.Struck `json:"struck"`
	Calls      []chaos.Call   `json:"calls"`
	Samples    []Sample       `json:"samples"`
	Violations []string       `json:"violations,omitempty"` // at most 20 per checker
}

// Threshold is one measured value with its limit.
type Threshold struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Limit string `json:"limit,omitempty"` // empty if the value is only shown
	OK    bool   `json:"ok"`
}

// Kept reports whether the run stayed within all thresholds.
func (r *Result) Kept() bool {
	return !slices.ContainsFunc(r.Thresholds, func(t Threshold) bool { return !t.OK })
}

// recovery is the time after a fault within which the cluster must answer calls again.
const recovery = 3 * time.Second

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
	m.recorder.Promise(chaos.Windows(struck, voters, recovery), chaos.Limits{})
	h := m.recorder.History()
	r := &m.result
	r.Nodes, r.Struck, r.Calls = names, struck, h.Calls
	slices.SortFunc(r.Calls, func(a, b chaos.Call) int { return int(a.Began - b.Began) })
	count := map[string]int{}
	for _, v := range chaos.Check(h) {
		count[v.Check]++
		r.Violations = append(r.Violations, v.String())
	}
	l := m.scenario.Limits
	answered := 0
	for _, c := range r.Calls {
		if c.Answered != 0 {
			answered++
		}
	}
	r.add(Threshold{
		Name: "calls", Value: fmt.Sprintf("%d placed, %d answered", len(r.Calls), answered), OK: answered > 0 || len(r.Calls) == 0,
	})
	r.number("answered calls lost", count["survival"], l.Lost)
	r.number("calls failed outside faults", count["liveness"], l.Failed)
	zero := 0
	r.number("orphan legs or duplicate calls", count["orphan legs"], &zero)
	gaps := r.gaps()
	r.span("audio gap p50, affected calls", percentile(gaps, 50), l.GapP50)
	r.span("audio gap p99, affected calls", percentile(gaps, 99), l.GapP99)
	r.span("longest audio gap", percentile(r.allGaps(), 100), l.GapMax)
	r.span("longest time without a leader", r.leaderless(), l.Leader)
	r.span("set-up p99", percentile(r.setups(), 99), l.Setup)
	r.fact("nodes recovered and calls ended", settled)
	for _, p := range m.proofs {
		r.fact(p.what, p.err)
	}
	m.books(ctx)
}

// books compares the CDRs, the ledger and the state of all nodes. A node that no longer responds fails the check, but
// the other nodes are still compared.
func (m *match) books(ctx context.Context) {
	r := &m.result
	all := map[string][]client.CDR{}
	var missing error
	for i := range m.cluster.Nodes() {
		records, err := m.records(ctx, i)
		if err == nil {
			all[m.cluster.Name(i)] = records
		}
		missing = errors.Join(missing, err)
	}
	if names := slices.Sorted(maps.Keys(all)); len(names) > 0 {
		r.fact("one CDR per answered call", m.recorded(all[names[0]]))
		r.fact("all charges are exact", charges(all[names[0]]))
	}
	_, err := m.cluster.Balanced(ctx)
	r.fact("ledger sums to zero", err)
	same := m.cluster.SameState
	if m.cfg.Staging != nil {
		same = m.cluster.Agree // does not write to the staging cluster
	}
	check, err := same(ctx)
	r.fact(fmt.Sprintf("all nodes have the same state (log entry %d)", check.Index), err)
	if m.cfg.Staging != nil {
		sameAge(all)
	}
	r.fact("all nodes have the same CDRs", errors.Join(missing, alike(all)))
}

// sameAge drops the CDRs that not all nodes have received yet, so that the nodes' lists can be compared. This is needed
// on a staging cluster, where calls keep ending while the nodes are read one after another.
func sameAge(all map[string][]client.CDR) {
	newest := uint64(math.MaxUint64)
	for _, records := range all {
		last := uint64(0)
		for _, c := range records {
			last = max(last, c.Seq)
		}
		newest = min(newest, last)
	}
	for name, records := range all {
		all[name] = slices.DeleteFunc(records, func(c client.CDR) bool { return c.Seq > newest })
	}
}

// alike checks that all nodes have the same number of CDRs.
func alike(all map[string][]client.CDR) error {
	names := slices.Sorted(maps.Keys(all))
	for _, name := range names {
		if a, b := len(all[names[0]]), len(all[name]); a != b {
			return fmt.Errorf("%s has %d, %s %d", names[0], a, name, b)
		}
	}
	return nil
}

// records reads the CDRs that a node has stored since this chaos test began.
func (m *match) records(ctx context.Context, node int) ([]client.CDR, error) {
	if m.cfg.Staging == nil {
		return m.cluster.CDRs(ctx, node)
	}
	// A staging cluster may still carry calls, so this node may lag behind the leader. Reading the ledger totals makes
	// the node catch up first, because that read is linearizable.
	if _, err := m.cluster.Client(node).Cluster().LedgerSums(ctx); err != nil {
		return nil, fmt.Errorf("%s does not catch up: %w", m.cluster.Name(node), err)
	}
	return m.cluster.CDRsFrom(ctx, node, m.begin)
}

// recorded checks that each answered call has exactly one CDR, not counting amendments. The CDR's duration must be at
// least the talk time that the caller measured.
func (m *match) recorded(cdrs []client.CDR) error {
	of := map[string][]client.CDR{}
	for _, c := range cdrs {
		if c.Amends == 0 && c.SIPCallIDA != "" {
			of[c.SIPCallIDA] = append(of[c.SIPCallIDA], c)
		}
	}
	for _, c := range m.result.Calls {
		list := of[c.ID]
		switch {
		case len(list) > 1:
			return fmt.Errorf("call %s has %d CDRs", c.ID, len(list))
		case c.Answered == 0:
		case len(list) == 0:
			return fmt.Errorf("call %s was answered at %v and has no CDR", c.ID, c.Answered)
		case c.Ended != 0 && !list[0].Estimated && list[0].Duration.Duration() < c.Ended-c.Answered-time.Second:
			return fmt.Errorf("call %s lasted %v, but its CDR says %v", c.ID, c.Ended-c.Answered, list[0].Duration.Duration())
		}
	}
	return nil
}

func charges(cdrs []client.CDR) error {
	for _, c := range cdrs {
		if err := local.Charged(c); err != nil && c.OverGrant == 0 {
			return err
		}
	}
	return nil
}

// gaps returns the longest audio gap of each call that was in progress when a fault was injected into the call's node.
func (r *Result) gaps() (all []time.Duration) {
	for _, c := range r.Calls {
		hit := slices.ContainsFunc(r.Struck, func(s chaos.Struck) bool {
			return c.Answered != 0 && c.Answered < s.From && s.From < c.Ended &&
				slices.ContainsFunc(s.Groups, func(g []string) bool { return slices.Contains(g, c.Node) })
		})
		if hit {
			all = append(all, c.Gap)
		}
	}
	return all
}

func (r *Result) allGaps() (all []time.Duration) {
	for _, c := range r.Calls {
		all = append(all, c.Gap)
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
		if s.Leader != "" {
			longest = max(longest, s.At-last)
			last = s.At
		}
	}
	if longest < 3*sampleEvery { // too short to measure with these samples
		return 0
	}
	return longest
}

// percentile returns the given percentile of values, or 0 if values is empty.
func percentile(values []time.Duration, p int) time.Duration {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[min(len(values)-1, len(values)*p/100)]
}

func (r *Result) add(t Threshold) { r.Thresholds = append(r.Thresholds, t) }

func (r *Result) number(name string, value int, limit *int) {
	t := Threshold{Name: name, Value: fmt.Sprint(value), OK: true}
	if limit != nil {
		t.Limit, t.OK = fmt.Sprintf("≤ %d", *limit), value <= *limit
	}
	r.add(t)
}

func (r *Result) span(name string, value time.Duration, limit *Duration) {
	value = value.Round(time.Millisecond) // compare the rounded value that the report shows
	t := Threshold{Name: name, Value: value.String(), OK: true}
	if limit != nil {
		t.Limit, t.OK = "≤ "+limit.String(), value <= time.Duration(*limit)
	}
	r.add(t)
}

// fact adds a pass-or-fail check to the result. A nil error means that the check passed.
func (r *Result) fact(name string, err error) {
	t := Threshold{Name: name, Value: "yes", Limit: "yes", OK: err == nil}
	if err != nil {
		t.Value, _, _ = strings.Cut(err.Error(), "\n")
	}
	r.add(t)
}

// Text formats the verdict for a terminal.
func (r *Result) Text(good, bad string) string {
	var b strings.Builder
	b.WriteString(Text(r.Thresholds, good, bad))
	for _, v := range r.Violations[:min(5, len(r.Violations))] {
		fmt.Fprintf(&b, "     %s\n", v)
	}
	return b.String()
}

// Text formats thresholds for a terminal, using the given marks for pass and fail.
func Text(thresholds []Threshold, good, bad string) string {
	var b strings.Builder
	fmt.Fprintln(&b, "  THRESHOLDS")
	broken := 0
	for _, t := range thresholds {
		mark, limit := good, ""
		if !t.OK {
			mark = bad
			broken++
		}
		if t.Limit != "" && t.Limit != "yes" {
			limit = "(" + t.Limit + ")"
		}
		fmt.Fprintf(&b, "   %s %-42s %-28s %s\n", mark, t.Name, t.Value, limit)
	}
	if broken > 0 {
		fmt.Fprintf(&b, "  FAILED %d of %d\n", broken, len(thresholds))
	}
	return b.String()
}
