package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/fsm/numtable"
	"tandem/fsm/rates"
)

// importNumbers reads "numbers TABLE ROW...".
func importNumbers(_ *story, w words) core.Body {
	var rows numtable.Sorter
	for _, text := range w.list[2:] {
		var r numtable.Row
		text, r.Value, _ = strings.Cut(text, ",")
		text, r.Prefix = strings.CutSuffix(text, "*")
		r.First, r.Last, _ = strings.Cut(text, "-")
		if strings.Contains(text, "/") {
			r = numtable.Row{Network: new(numtable.Network(w.prefix(text)))}
		}
		w.check(rows.Add(r))
	}
	return &lists.ImportNumbers{Table: w.at(1), Version: w.number("version", 1), Chunk: uint32(w.number("chunk", 0)), Data: slices.Collect(numtable.Merge(rows.Runs()))[0]}
}

func activateNumbers(_ *story, w words) core.Body {
	return &lists.ActivateNumbers{Table: w.at(1), Version: w.number("version", 1), Rows: uint32(w.number("rows", 0)), Replaces: w.number("replaces", 0)}
}

func (w words) answers() []directory.LookupAnswer {
	if w.text("lookup", "") == "" {
		return nil
	}
	return []directory.LookupAnswer{{
		Lookup: w.text("lookup", ""), Callee: w.text("callee", ""), Routing: w.text("rn", ""), Blocked: w.has("blocked"), Failure: w.text("failure", ""),
		Categories: w.many("categories"),
	}}
}

func (w words) callTo(callee string) calls.StartCall {
	return calls.StartCall{
		Source: w.addr("from", "192.0.2.10:5060"), Caller: w.text("caller", "442079460001"), Callee: callee,
		Identity: directory.Identity{Diversion: w.text("forwarder", ""), Asserted: w.text("pai", "")},
	}
}

// tryCallees simulates a call to each number of the line.
func tryCallees(p *story, w words) (out string) {
	for _, callee := range w.list[1:] {
		x := p.state.Calls.Simulate(w.callTo(callee), "n1", p.now)
		if x.Code != core.OK {
			out += fmt.Sprintf("%s: %s: %s\n", callee, x.Code, x.Detail)
			continue
		}
		out += fmt.Sprintf("%s%s: sold by %s, sent to", callee, x.Ported, x.RateTable)
		for _, c := range x.Candidates {
			out += " " + c.Gateway
		}
		out += "\n"
	}
	return out
}

func showQuestions(p *story, w words) (out string) {
	for _, callee := range w.list[1:] {
		out += fmt.Sprintf("%s: %d\n", callee, len(p.state.Calls.Questions(new(w.callTo(callee)), p.now)))
	}
	return out
}

// funded returns the usual story, in which the customer has plenty of money.
func funded(t *testing.T) *story {
	p := newStory(t)
	p.must("setup\ntopup acme 100000")
	return p
}

func TestDefaultSpendIsInBaseCurrency(t *testing.T) {
	p := funded(t)
	p.must("account tokyo currency=JPY\nset exchange-rate JPY value=0.01")
	for fee, want := range map[billing.Amount]int{2499: 0, 2500: 1} {
		calls := []fraud.PastCall{{Start: 1, End: 2, Fee: fee * billing.Unit}, {Start: 3, End: 4}}
		if got := p.state.Fraud.Replayer(&fraud.FraudRule{}, "tokyo")(calls).Refused; got != want {
			t.Errorf("after %d yen %d calls are refused, want %d", int(fee), got, want)
		}
	}
}

func TestDurationSpread(t *testing.T) {
	p := funded(t)
	p.must("set routing-gateway carrier-out max_duration=60s duration_spread=10s")
	var limits []time.Duration
	for i := range 200 {
		start := p.parse("").callTo("4930")
		start.Call = callID(i)
		limits = append(limits, p.state.Calls.Simulate(start, "n1", p.now).Candidates[0].Limit)
	}
	if slices.Min(limits) != 51*time.Second || slices.Max(limits) != time.Minute {
		t.Errorf("calls are cut after %s to %s", slices.Min(limits), slices.Max(limits))
	}
}

// TestLateGatewayIsFound checks that a usable routing gateway is found even if it ranks after gateways that the mapping
// gateway may not use.
func TestLateGatewayIsFound(t *testing.T) {
	p := funded(t)
	for i := range 300 {
		p.must(fmt.Sprintf("routing_gateway a%d account=carrier prefixes=49", i))
	}
	p.must("set mapping-gateway acme-in routes=carrier-out\nstart c1")
}

func TestAreaRatesHoldAtTheAnswer(t *testing.T) {
	p := funded(t)
	p.must("set area berlin prefixes=4930\nset mapping-gateway acme-in same_area_rates=cost\nstart c1 caller=49301 callee=49302\nanswer c1")
	if c, _ := p.state.Calls.Call(call("c1")); c.RateTable != "cost" {
		t.Errorf("the call is charged by table %q", c.RateTable)
	}
}

func TestRedirectServerIsNotDemoted(t *testing.T) {
	p := funded(t)
	p.must("param ROUTE_QUALITY_CALLS 1\nset routing-gateway carrier-out redirect=pass\nstart c1\nend c1 tried=carrier-out:302\n+1m\nstart c2")
	if g, _ := p.state.Directory.RoutingGateway("carrier-out"); g.Poor() != "" {
		t.Error(g.Poor())
	}
}

func TestLookupPasswordStaysWithItsServer(t *testing.T) {
	p := funded(t)
	p.order("ok", &fsm.Put{Record: &directory.Lookup{ID: "lrn", URL: "https://lrn.example/{callee}", Password: "sealed"}})
	p.order("invalid", &fsm.Put{Record: &directory.Lookup{ID: "lrn", URL: "https://other.example/{callee}", Password: "sealed"}})
}

func (w words) origins() string { return strings.ReplaceAll(w.text("origins", ""), ",", " ") }

func (w words) groups() rates.Groups {
	if w.origins() == "" {
		return nil
	}
	return rates.Groups{{Name: w.text("group", ""), Origins: w.origins()}}
}
