//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/objects"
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
	doc.Add("acme", client.AccountSettings{Type: client.AccountClient, Currency: "USD", RateTable: "sell"})
	doc.Add("telco", client.AccountSettings{Type: client.AccountVendor, Currency: "USD", RateTable: "buy"})
	doc.TopUps = []objects.TopUp{{Account: "acme", Amount: 100_000 * billing.Unit, Key: "first"}}
	return doc
}

// call begins to place calls at all nodes in turn, until stop is called.
func (s *installed) call(p voicePlan) *voices {
	s.t.Helper()
	if err := business(p.seenAs, p.carrier.ip.String()).Apply(s.t.Context(), s.api, objects.Options{}); err != nil {
		s.t.Fatal(err)
	}
	f := &voices{t: s.t, s: s, done: make(chan error, 1), legs: map[string]load.LegOutcome{}}
	var err error
	f.carrier, err = load.NewCarrier(load.CarrierConfig{
		Listen: p.carrier.listen, Addr: netip.AddrPortFrom(p.carrier.ip, 5060), Ring: 100 * time.Millisecond, RTP: true,
		OnEnd: func(o load.LegOutcome) {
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
		},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	f.callers, err = load.NewCallers(load.CallersConfig{
		Listen: p.customer.listen, Addr: p.from, Targets: s.sip, CPS: p.cps, Talk: p.talk, Drain: 40 * time.Second, RTP: true,
		Callee: func(n int) string { return fmt.Sprintf("1%07d", n) },
		Skip:   func(a netip.AddrPort) bool { return f.skipped[slices.Index(s.sip, a)].Load() },
		OnEnd: func(o load.Outcome) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.outcomes = append(f.outcomes, o)
		},
	})
	if err != nil {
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
	answered, failed, unheard := map[string]load.Outcome{}, map[string]int{}, 0
	var here, there []time.Duration
	for _, o := range f.outcomes {
		leg := f.legs[o.Callee]
		here, there = append(here, o.Gap()), append(there, leg.Gap)
		switch {
		case (o.Status == 0 || o.Later != "") && f.unheard(o.Target, o.Start): // a trunk then tries the next node
			unheard++
			continue
		case !o.Answered():
			failed[fmt.Sprintf("%d %s from %s", o.Status, o.Reason, o.Target.Addr())]++
			continue
		case o.Cut || o.ByeLost && !f.unheard(o.Target, o.Finished):
			f.t.Errorf("call lost: %+v", o)
		case o.RTP.Received == 0 || o.Gap() > gap:
			f.t.Errorf("the caller heard nothing for %v, %d packets in all: %+v", o.Gap(), o.RTP.Received, o)
		case leg.Received == 0 || leg.Gap > gap:
			f.t.Errorf("the callee heard nothing for %v, %d packets in all: %+v", leg.Gap, leg.Received, leg)
		}
		answered[o.CallID] = o
	}
	_, _, longestHere := percentiles(here)
	_, _, longestThere := percentiles(there)
	f.t.Logf("%d calls, %d of them to a node that was just ending; longest silence %v at the caller, %v at the callee",
		len(f.outcomes), unheard, round(longestHere), round(longestThere))
	if f.t.Logf("%d callees were called again", f.redialled); f.redialled > 0 && len(f.ends) == 0 {
		f.t.Error("nobody may be called twice where addresses move")
	}
	if len(failed) > 0 {
		f.t.Errorf("calls that were not answered, by status (0: silence): %v", failed)
	}
	checkBilling(f.t, f.s.Cluster, answered)
}

// checkBilling compares the CDRs of answered calls with what the callers saw, each charge with its rate, and the states
// of all nodes with each other.
func checkBilling(t *testing.T, c *local.Cluster, ended map[string]load.Outcome) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	if err := c.Idle(ctx, 0); err != nil {
		t.Error(err)
	}
	cdrs, err := c.CDRs(ctx, 0)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]int{}
	for _, r := range cdrs {
		if err := local.Charged(r); err != nil {
			t.Error(err)
		}
		o, ok := ended[r.SIPCallIDA]
		if !ok || r.Amends != 0 {
			continue
		}
		seen[r.SIPCallIDA]++
		// The duration starts at the callee's 200, which a failover target may forward later. It ends at the first BYE
		// that a node reads, which is a retransmission if the dying node did not read the original.
		if off := r.Duration.Duration() - o.Talk; off < -time.Second || off > o.Setup+o.ByeTook+time.Second {
			t.Errorf("call %s talked %v after %v, its BYE was answered after %v, its record says %v", o.CallID, o.Talk, o.Setup, o.ByeTook, r.Duration)
		}
	}
	for id := range ended {
		if seen[id] != 1 {
			t.Errorf("call %s has %s records", id, strconv.Itoa(seen[id]))
		}
	}
	if _, err := c.Balanced(ctx); err != nil {
		t.Error(err)
	}
	if _, err := c.SameState(ctx); err != nil {
		t.Error(err)
	}
	t.Logf("%d calls, %d records, all charged exactly", len(ended), len(cdrs))
}
