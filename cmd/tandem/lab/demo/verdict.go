package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/render"
	"tandem/node/client"
)

// Verdict holds the results of the checks at the end of a demo.
type Verdict struct {
	Checks []Check `json:"checks"`
}

// Check is the result of one check at the end of a demo. It is printed as one line.
type Check struct {
	Name string `json:"name"`
	OK   bool   `json:"ok"`
	Info bool   `json:"info,omitempty"` // for information only; cannot fail
	Text string `json:"text"`
}

// Kept reports whether all checks passed.
func (v Verdict) Kept() bool {
	for _, c := range v.Checks {
		if !c.OK && !c.Info {
			return false
		}
	}
	return true
}

// Text formats the results of the demo's checks for the terminal.
func (v Verdict) Text(p render.Printer, unicode bool) string {
	good, bad, info := "ok    ", "FAILED", "-     "
	if unicode {
		good, bad, info = "✓", "✗", "-"
	}
	var b strings.Builder
	fmt.Fprintln(&b, p.Bold("VERDICT"))
	for _, c := range v.Checks {
		mark := p.Good(good)
		switch {
		case c.Info:
			mark = info
		case !c.OK:
			mark = p.Bad(bad)
		}
		fmt.Fprintf(&b, " %s %-16s %s\n", mark, c.Name, c.Text)
	}
	return b.String()
}

// counts groups the calls by their state when the node was killed.
type counts struct {
	all     []load.Outcome
	held    []load.Outcome // calls that were established on the killed node
	setting []load.Outcome // calls that were being set up on the killed node
	failed  []load.Outcome // failed calls, except those being set up on the killed node
	slowest time.Duration
}

// divide groups the demo's calls by the state they were in when a node was killed. A call that the node was still
// setting up is allowed to fail, because its INVITE may be lost with the node. All other calls must succeed.
func divide(all []load.Outcome, node netip.AddrPort, f fault) counts {
	t := counts{all: all}
	for _, o := range all {
		there := o.Target == node && o.Start.Before(f.killed) && o.Finished.After(f.killed)
		switch {
		case there && o.Answered() && !o.Start.Add(o.Setup).After(f.killed):
			t.held = append(t.held, o)
		case there:
			t.setting = append(t.setting, o)
			continue
		}
		t.slowest = max(t.slowest, o.Setup)
		if broken(o) {
			t.failed = append(t.failed, o)
		}
	}
	return t
}

// broken reports whether a call went unanswered, was dropped by the switch, or could not be hung up.
func broken(o load.Outcome) bool { return !o.Answered() || o.Cut || o.ByeLost }

// settleTime is how long the demo waits for the last calls to be billed before it checks the results.
const settleTime = 20 * time.Second

// evaluate reads the CDRs, the ledger and the state hashes from the nodes, and compares them with what the customers
// saw.
func evaluate(ctx context.Context, c *local.Cluster, t *traffic, f fault) (Verdict, error) {
	calls := divide(t.all(), c.SIP(f.node), f)
	settling, cancel := context.WithTimeout(ctx, settleTime)
	open := c.Idle(settling, 0) != nil
	cancel()
	cdrs, err := c.CDRs(ctx, 0)
	if err != nil {
		return Verdict{}, err
	}
	var v Verdict
	v.callers(calls, f)
	v.held(calls, f)
	v.records(calls, cdrs, open)
	v.charges(cdrs)
	v.Ledger(ctx, c)
	if err := v.replicas(ctx, c, cdrs); err != nil {
		return v, err
	}
	return v, nil
}

// Add appends the result of a check.
func (v *Verdict) Add(name string, ok bool, format string, args ...any) {
	v.Checks = append(v.Checks, Check{Name: name, OK: ok, Text: fmt.Sprintf(format, args...)})
}

// callers checks that no call failed or waited too long for its answer.
func (v *Verdict) callers(t counts, f fault) {
	text := fmt.Sprintf("%d placed across all addresses, %d failed", len(t.all), len(t.failed))
	if len(t.failed) > 0 {
		o := t.failed[0]
		text += fmt.Sprintf(" (the first: status %d %s, cut %v, BYE lost %v, %v after the kill)",
			o.Status, o.Reason, o.Cut, o.ByeLost, o.Start.Sub(f.killed).Round(10*time.Millisecond))
	}
	v.Add("calls", len(t.failed) == 0, "%s", text)
	v.Add("failover", t.slowest <= waitLimit, "%s became leader %v after %s was killed; the slowest answer took %v",
		f.leader, f.elected.Round(time.Millisecond), f.name, t.slowest.Round(time.Millisecond))
	done := 0
	for _, o := range t.setting {
		if !broken(o) {
			done++
		}
	}
	if len(t.setting) > 0 {
		v.Note("in set-up", "%d calls were in set-up on %s when it died, %d of them completed", len(t.setting), f.name, done)
	}
}

// Note appends a line that is for information only.
func (v *Verdict) Note(name, format string, args ...any) {
	v.Checks = append(v.Checks, Check{Name: name, Info: true, OK: true, Text: fmt.Sprintf(format, args...)})
}

// gapLimit is the longest gap in a call's audio that killing a node may cause.
const gapLimit = time.Second

// held checks that the calls that were established on the killed node have survived.
func (v *Verdict) held(t counts, f fault) {
	dropped := 0
	gaps := make([]time.Duration, 0, len(t.held))
	for _, o := range t.held {
		if broken(o) {
			dropped++
		}
		gaps = append(gaps, o.RTP.LongestGap)
	}
	slices.Sort(gaps)
	if len(gaps) == 0 {
		v.Note("killed node", "%s had no established call", f.name)
		return
	}
	v.Add("killed node", dropped == 0, "%d established calls were on %s when it died, %d dropped", len(t.held), f.name, dropped)
	longest := gaps[len(gaps)-1]
	v.Add("their voice", longest <= gapLimit, "longest silence: median %v, worst %v",
		gaps[len(gaps)/2].Round(time.Millisecond), longest.Round(time.Millisecond))
}

// waitLimit is the longest allowed wait for an answer: sip.commit_wait plus the ring time.
const waitLimit = 4*time.Second + 500*time.Millisecond

// bySIP groups CDRs by the Call-ID of the customer's leg.
func bySIP(cdrs []client.CDR) map[string][]client.CDR {
	out := map[string][]client.CDR{}
	for _, r := range cdrs {
		if r.SIPCallIDA != "" && r.Amends == 0 {
			out[r.SIPCallIDA] = append(out[r.SIPCallIDA], r)
		}
	}
	return out
}

// records checks that each answered call has a CDR, and that no call has two. An unanswered call may have no CDR,
// because its INVITE may have been lost with the killed node.
func (v *Verdict) records(t counts, cdrs []client.CDR, open bool) {
	of := bySIP(cdrs)
	missing, twice, estimated := 0, 0, 0
	for _, o := range t.all {
		if len(of[o.CallID]) == 0 && o.Answered() {
			missing++
		}
	}
	for _, list := range of {
		if len(list) > 1 {
			twice++
		}
		if list[0].Estimated {
			estimated++
		}
	}
	text := fmt.Sprintf("%d CDRs for %d calls: %d missing, %d duplicated, %d estimated", len(cdrs), len(t.all), missing, twice, estimated)
	if open {
		text += "; some calls have not ended yet"
	}
	v.Add("records", missing == 0 && twice == 0, "%s", text)
}

// charges checks that fees and costs match the rates.
func (v *Verdict) charges(cdrs []client.CDR) {
	wrong, paid := 0, 0
	var first error
	for _, r := range cdrs {
		if r.Fee > 0 {
			paid++
		}
		if err := local.Charged(r); err != nil && r.OverGrant == 0 {
			wrong++
			if first == nil {
				first = err
			}
		}
	}
	text := fmt.Sprintf("%d calls charged, each at exactly rate x duration", paid)
	if first != nil {
		text = fmt.Sprintf("%d of %d CDRs have a wrong charge: %v", wrong, len(cdrs), first)
	}
	v.Add("charges", first == nil, "%s", text)
}

// Ledger checks that the ledger of each currency sums to zero.
func (v *Verdict) Ledger(ctx context.Context, c *local.Cluster) {
	sums, err := c.Balanced(ctx)
	if err != nil {
		v.Add("ledger", false, "%v", err)
		return
	}
	var parts []string
	for _, s := range sums {
		parts = append(parts, fmt.Sprintf("%s: customers %s + carriers %s + house %s = %s", s.Currency, s.Clients, s.Vendors, s.House, s.Sum))
	}
	v.Add("ledger", true, "%s", strings.Join(parts, ", "))
}

// replicas checks that all nodes have the same CDRs and the same state.
func (v *Verdict) replicas(ctx context.Context, c *local.Cluster, cdrs []client.CDR) error {
	first, err := json.Marshal(cdrs)
	if err != nil {
		return err
	}
	same := true
	for i := range c.Nodes() {
		other, err := c.CDRs(ctx, i)
		if err != nil {
			return err
		}
		text, err := json.Marshal(other)
		if err != nil {
			return err
		}
		same = same && bytes.Equal(text, first)
	}
	v.Add("same CDRs", same, "%d CDRs on each of %d nodes", len(cdrs), c.Nodes())
	v.SameState(ctx, c)
	return nil
}

// SameState checks that all running nodes have the same state.
func (v *Verdict) SameState(ctx context.Context, c *local.Cluster) {
	check, err := c.SameState(ctx)
	if err != nil {
		v.Add("same state", false, "%v", err)
		return
	}
	v.Add("same state", true, "all nodes have the hash %s… at log entry %d", check.Hash[:min(len(check.Hash), 12)], check.Index)
}
