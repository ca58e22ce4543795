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

// Result is a game day as it was: what the report shows.
type Result struct {
	Scenario   Scenario       `json:"scenario"`
	Began      time.Time      `json:"began"`
	Nodes      []string       `json:"nodes"` // their names
	Thresholds []Threshold    `json:"thresholds"`
	Struck     []chaos.Struck `json:"struck"`
	Calls      []chaos.Call   `json:"calls"`
	Samples    []Sample       `json:"samples"`
	Violations []string       `json:"violations,omitempty"` // in words, at most 20 a checker
}

// Threshold is one promise with its measured value.
type Threshold struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Limit string `json:"limit,omitempty"` // empty: shown, not judged
	OK    bool   `json:"ok"`
}

// Kept says whether no threshold was breached.
func (r *Result) Kept() bool {
	return !slices.ContainsFunc(r.Thresholds, func(t Threshold) bool { return !t.OK })
}

// recovery is what a cluster is given after a fault until it must answer again.
const recovery = 3 * time.Second

// judge holds what was seen against the limits.
func (m *match) judge(ctx context.Context, struck []chaos.Struck, settled error) {
	var names []string
	for i := range m.cluster.Nodes() {
		names = append(names, m.cluster.Name(i))
	}
	m.recorder.Promise(chaos.Windows(struck, names, recovery), chaos.Limits{})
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
	r.number("calls failed in peace", count["liveness"], l.Failed)
	zero := 0
	r.number("orphan legs, double callees", count["orphan legs"], &zero)
	gaps := r.gaps()
	r.span("silence p50 of struck calls", percentile(gaps, 50), l.GapP50)
	r.span("silence p99 of struck calls", percentile(gaps, 99), l.GapP99)
	r.span("silence, the longest", percentile(r.allGaps(), 100), l.GapMax)
	r.span("longest time without a leader", r.leaderless(), l.Leader)
	r.span("set-up p99", percentile(r.setups(), 99), l.Setup)
	r.fact("nodes came back and calls ended", settled)
	for _, p := range m.proofs {
		r.fact(p.what, p.err)
	}
	m.books(ctx)
}

// books compares records, money and state of all nodes. One that does not answer any
// more has broken a promise; the others are judged all the same.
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
		r.fact("one record per answered call", m.recorded(all[names[0]]))
		r.fact("charges to the last unit", charges(all[names[0]]))
	}
	_, err := m.cluster.Balanced(ctx)
	r.fact("ledger sums to zero", err)
	same := m.cluster.SameState
	if m.cfg.Staging != nil {
		same = m.cluster.Agree // what is not ours is only looked at
	}
	check, err := same(ctx)
	r.fact(fmt.Sprintf("all nodes have the same state (index %d)", check.Index), err)
	if m.cfg.Staging != nil {
		sameAge(all)
	}
	r.fact("all nodes have the same records", errors.Join(missing, alike(all)))
}

// sameAge leaves out what is newer than the newest record of any node: on a cluster
// that is not ours calls go on ending while one node after the other is read.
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

// alike wants as many records of each node.
func alike(all map[string][]client.CDR) error {
	names := slices.Sorted(maps.Keys(all))
	for _, name := range names {
		if a, b := len(all[names[0]]), len(all[name]); a != b {
			return fmt.Errorf("%s has %d, %s %d", names[0], a, name, b)
		}
	}
	return nil
}

// records reads what a node has written down since the game began.
func (m *match) records(ctx context.Context, node int) ([]client.CDR, error) {
	if m.cfg.Staging == nil {
		return m.cluster.CDRs(ctx, node)
	}
	// Nobody has waited until this cluster is idle. A read that asks the leader has the node catch up.
	if _, err := m.cluster.Client(node).LedgerSums(ctx); err != nil {
		return nil, fmt.Errorf("%s does not catch up: %w", m.cluster.Name(node), err)
	}
	return m.cluster.CDRsFrom(ctx, node, m.begin)
}

// recorded wants one original for each answered call, as long as the caller heard.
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
			return fmt.Errorf("call %s has %d records", c.ID, len(list))
		case c.Answered == 0:
		case len(list) == 0:
			return fmt.Errorf("call %s was answered at %v and has no record", c.ID, c.Answered)
		case c.Ended != 0 && !list[0].Estimated && list[0].Duration.Duration() < c.Ended-c.Answered-time.Second:
			return fmt.Errorf("call %s lasted %v, its record says %v", c.ID, c.Ended-c.Answered, list[0].Duration.Duration())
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

// gaps are the silences of calls that were up when their node was struck.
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

// leaderless is the longest time in which no node named a leader.
func (r *Result) leaderless() (longest time.Duration) {
	var last time.Duration
	for _, s := range r.Samples {
		if s.Leader != "" {
			longest = max(longest, s.At-last)
			last = s.At
		}
	}
	if longest < 3*sampleEvery { // as exact as the samples
		return 0
	}
	return longest
}

// percentile of values, 0 without any.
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
	value = value.Round(time.Millisecond) // it is judged as it is shown
	t := Threshold{Name: name, Value: value.String(), OK: true}
	if limit != nil {
		t.Limit, t.OK = "≤ "+limit.String(), value <= time.Duration(*limit)
	}
	r.add(t)
}

// fact is a promise without a number; err says how it was broken.
func (r *Result) fact(name string, err error) {
	t := Threshold{Name: name, Value: "yes", Limit: "yes", OK: err == nil}
	if err != nil {
		t.Value, _, _ = strings.Cut(err.Error(), "\n")
	}
	r.add(t)
}

// Text is the verdict for a terminal.
func (r *Result) Text(good, bad string) string {
	var b strings.Builder
	b.WriteString(Text(r.Thresholds, good, bad))
	for _, v := range r.Violations[:min(5, len(r.Violations))] {
		fmt.Fprintf(&b, "     %s\n", v)
	}
	return b.String()
}

// Text shows thresholds on a terminal, with these marks.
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
