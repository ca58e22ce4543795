//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/lab/verdict"
	"tandem/node/client"
)

// voices places calls with audio through a cluster on an Ethernet. The calls go from a customer, which may be behind a
// NAT, to a carrier. Both sides record the audio that they receive.
type voices struct {
	t       *testing.T
	s       *installed
	callers *load.Callers
	carrier *load.Carrier
	stop    func() // stops placing new calls
	done    chan error
	over    func() // stops the carrier

	skipped [9]atomic.Bool // nodes that the customer does not call now
	ends    []end          // exits of nodes whose addresses cannot move

	mu        sync.Mutex // guards the fields below
	outcomes  []load.Outcome
	legs      map[string]load.LegOutcome // by callee
	redialled int
}

// end records the exit of a node.
type end struct {
	at   netip.AddrPort // the node's service address
	time time.Time
}

// around is the margin around a node's exit. A message that was sent to the node this long before may be lost, and the
// customer may take this long to notice the exit.
const around = 2 * time.Second

// unheard reports whether a message of a call went to the address of a dead node, and that address cannot move. Such a
// message gets no response, so the customer has to try the next node.
func (f *voices) unheard(target netip.AddrPort, sent time.Time) bool {
	return slices.ContainsFunc(f.ends, func(e end) bool { return e.at == target && sent.Sub(e.time).Abs() < around })
}

// voicePlan says who calls whom, and how often.
type voicePlan struct {
	customer *host
	from     netip.AddrPort // on the customer's machine
	seenAs   string         // the customer's source address as the cluster sees it
	carrier  *host
	cps      float64
	talk     time.Duration
}

// business is one customer and one carrier with a price each.
func business(customer, carrier string) *objects.Document {
	doc := accountsWithRates()
	doc.Add("acme", client.MappingSettings{Account: "acme", Addrs: []string{customer}, NAT: true})
	doc.Add("telco", client.RoutingSettings{Account: "telco", Prefixes: []string{"1"}, Addrs: []string{carrier + ":5060"}})
	return doc
}

// accountsWithRates is like business, without the gateways.
func accountsWithRates() *objects.Document {
	rates := []byte("prefix,area,price,first,next\n1,One,0.06,1,1\n")
	doc := &objects.Document{}
	for _, id := range []string{"sell", "buy"} {
		doc.AddRates(id, "USD", rates)
	}
	doc.Add("acme", client.AccountSettings{Type: client.AccountCustomer, Currency: "USD", RateTable: "sell"})
	doc.Add("telco", client.AccountSettings{Type: client.AccountCarrier, Currency: "USD", RateTable: "buy"})
	doc.TopUps = []objects.TopUp{{Account: "acme", Amount: 100_000 * billing.Unit, Key: "first"}}
	return doc
}

// call begins to place calls at all nodes in turn, until stop is called.
func (s *installed) call(p voicePlan) *voices {
	s.t.Helper()
	if err := business(p.seenAs, p.carrier.ip.String()).Apply(s.t.Context(), s.api, objects.Options{}); err != nil {
		s.t.Fatal(err)
	}
	return s.place(
		load.CarrierConfig{Listen: p.carrier.listen, Addr: netip.AddrPortFrom(p.carrier.ip, 5060), Ring: 100 * time.Millisecond},
		load.CallersConfig{
			Listen: p.customer.listen, Addr: p.from, Targets: s.sip, CPS: p.cps, Talk: p.talk,
			Callee: func(n int) string { return fmt.Sprintf("1%07d", n) },
		})
}

// place starts a carrier and a customer, and records their calls. Each call must have its own callee.
func (s *installed) place(carrier load.CarrierConfig, callers load.CallersConfig) *voices {
	s.t.Helper()
	f := &voices{t: s.t, s: s, done: make(chan error, 1), legs: map[string]load.LegOutcome{}}
	var err error
	carrier.RTP, callers.RTP, callers.Drain = true, true, 40*time.Second
	carrier.OnEnd = func(o load.LegOutcome) {
		f.mu.Lock()
		defer f.mu.Unlock()
		// If an address cannot move, a callee that was ringing is called again. Only the later leg counts.
		other, twice := f.legs[o.Callee]
		if twice {
			f.redialled++
		}
		if o.Start.After(other.Start) {
			f.legs[o.Callee] = o
		}
	}
	if f.carrier, err = load.NewCarrier(carrier); err != nil {
		s.t.Fatal(err)
	}
	callers.Skip = func(a netip.AddrPort) bool { return f.skipped[slices.Index(callers.Targets, a)].Load() }
	callers.OnEnd = func(o load.Outcome) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.outcomes = append(f.outcomes, o)
	}
	if f.callers, err = load.NewCallers(callers); err != nil {
		s.t.Fatal(err)
	}
	carrying, end := context.WithCancel(context.Background())
	calling, stop := context.WithCancel(context.Background())
	carried := make(chan error, 1)
	go func() { carried <- f.carrier.Run(carrying) }()
	go func() {
		_, err := f.callers.Run(calling)
		f.done <- err
	}()
	f.stop = stop
	f.over = sync.OnceFunc(func() {
		stop()
		end()
		if err := <-carried; err != nil {
			s.t.Errorf("carrier: %v", err)
		}
	})
	s.t.Cleanup(f.over)
	return f
}

// skip makes the customer stop or resume calling a node, as a trunk does when a node stops answering its OPTIONS.
func (f *voices) skip(node int, on bool) { f.skipped[node].Store(on) }

// finish waits until all calls have ended, and compares what both sides observed with the cluster's CDRs. No call may
// be silent for longer than gap in either direction.
func (f *voices) finish(gap time.Duration) {
	f.t.Helper()
	f.stop()
	if err := <-f.done; err != nil {
		f.t.Fatal(err)
	}
	f.over()
	var judged []load.Outcome
	for _, o := range f.outcomes {
		if (o.Status == 0 || o.Later != "") && f.unheard(o.Target, o.Start) {
			continue // a trunk then tries the next node
		}
		o.ByeLost = o.ByeLost && !f.unheard(o.Target, o.Finished)
		judged = append(judged, o)
	}
	f.t.Logf("%d calls, %d of them to a node that was just ending", len(f.outcomes), len(f.outcomes)-len(judged))
	if f.t.Logf("%d callees were called again", f.redialled); f.redialled > 0 && len(f.ends) == 0 {
		f.t.Error("nobody may be called twice where addresses move")
	}
	judgeRun(f.t, f.s.Cluster, f.history(judged, gap))
}

// history returns the given calls together with the silences at their callees.
func (f *voices) history(outcomes []load.Outcome, gap time.Duration) chaos.History {
	h := chaos.History{Limits: chaos.Limits{Gap: gap}}
	for _, o := range outcomes {
		c := o.Call(o.Start)
		c.Silences = append(c.Silences, f.legs[o.Callee].Leg(o.Start).Silences...)
		h.Calls = append(h.Calls, c)
	}
	return h
}

// judgeRun fails the test unless the calls and the cluster pass all checks of package verdict.
func judgeRun(t *testing.T, c *local.Cluster, h chaos.History) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var v verdict.Verdict
	v.Calls(verdict.Count(h), verdict.Allowed{})
	v.Cluster(ctx, c, h.Calls, verdict.Scope{})
	if t.Log(v); !v.Kept() || v.Has(verdict.NotChecked) {
		t.Error("a check of the verdict has failed or has examined nothing")
	}
}
