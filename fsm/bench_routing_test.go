package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

// apply applies a batch and returns how long that took.
func (t *traffic) apply(b testing.TB, n int, command func(i int) core.Body) time.Duration {
	t.entry.Commands, t.entry.At = nil, t.entry.At.Add(time.Millisecond)
	for i := range n {
		t.add(command(i))
	}
	begun := time.Now()
	results := t.state.Apply(t.state.Index()+1, *t.entry).Results
	took := time.Since(begun)
	for _, r := range results {
		if r.Code != core.OK {
			b.Fatalf("%s: %s", r.Code, r.Detail)
		}
	}
	return took
}

func (t *traffic) do(b testing.TB, body core.Body) {
	t.apply(b, 1, func(int) core.Body { return body })
}

const customers = 1000

// startAndEnd returns the time that a batch of calls takes to start, and then to end.
func (t *traffic) startAndEnd(b *testing.B) (start, end time.Duration) {
	first := t.started
	t.started += callsABatch
	start = t.apply(b, callsABatch, func(i int) core.Body {
		return &calls.StartCall{
			Call: callID(first + i), Source: core.Addr{IP: ip((first + i) % customers), Port: 5060},
			Caller: "442079460001", Callee: fmt.Sprintf("4%05d012345", (first+i)*7919%10_000),
		}
	})
	end = t.apply(b, callsABatch, func(i int) core.Body {
		return &calls.EndCall{Call: callID(first + i), Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndCanceled, Attempts: t.attempts}
	})
	return start, end
}

// perCall returns the time per call in the median batch. The median is least affected by other work on the machine.
func perCall(batches []time.Duration) float64 {
	slices.Sort(batches)
	return float64(batches[len(batches)/2]) / callsABatch
}

// wholesale returns a state with 500 gateways that have limits, 200 of which match the generated calls. Each carrier
// has its own rate table with 10,000 prefixes.
func wholesale(b *testing.B, carriers int) *traffic {
	s, e := large(b, customers, 100_000, 0)
	t, rng := &traffic{state: s, entry: e}, rand.New(rand.NewPCG(1, 2))
	for v := range carriers {
		id := fmt.Sprint("v", v)
		t.do(b, &fsm.Put{Record: &rates.RateTable{ID: id, Currency: "USD"}})
		for chunk := range 10 {
			rows := make([]rates.RateRow, 1000)
			for i := range rows {
				rows[i] = rates.RateRow{Prefix: strconv.Itoa(400_000 + 1000*chunk + i), Price: billing.Price(1 + rng.IntN(9_000_000)), First: 1, Next: 1}
			}
			t.do(b, &rates.ImportRates{Table: id, Version: 1, Chunk: uint32(chunk), Rows: rates.PackRates(rows)})
		}
		t.do(b, &rates.ActivateRates{Table: id, Version: 1, Rows: 10_000})
		t.do(b, &fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Carrier, Currency: "USD", RateTable: id}})
	}
	for i := range 500 {
		t.do(b, &fsm.Put{Record: &directory.RoutingGateway{
			ID: fmt.Sprint("out", i), Account: fmt.Sprint("v", i%carriers), Priority: int32(i / 20), MaxCalls: 1000, Host: "h", Prefixes: []string{fmt.Sprint(4 + i/200)},
		}})
	}
	t.do(b, &core.SetParameter{Name: "ROUTE_STALL_TIME", Value: "3600"}) // no call is answered
	return t
}

// BenchmarkManyGateways calls all prefixes equally often, so most prices are not in the CPU cache. The first call to
// each prefix after a change of settings is reported separately.
func BenchmarkManyGateways(b *testing.B) {
	for _, carriers := range []int{1, 5, 20, 200} {
		b.Run(fmt.Sprint("carriers=", carriers), func(b *testing.B) {
			t := wholesale(b, carriers)
			indexRates(b, t.state)
			for _, order := range []string{"priority", "priority,cost,asr", "cost"} {
				t.do(b, &core.SetParameter{Name: "ROUTE_ORDER", Value: order})
				b.Run(order, func(b *testing.B) {
					var firsts, starts []time.Duration
					for range 10_000/callsABatch + 1 {
						start, _ := t.startAndEnd(b)
						firsts = append(firsts, start)
					}
					for b.Loop() {
						start, _ := t.startAndEnd(b)
						starts = append(starts, start)
					}
					b.ReportMetric(perCall(starts), "ns/StartCall")
					b.ReportMetric(perCall(firsts), "ns/first")
				})
			}
		})
	}
}

// BenchmarkMeters measures how much the quality meters slow down Apply. Batches whose attempts are metered alternate
// with batches whose attempts name no gateway of their plans.
func BenchmarkMeters(b *testing.B) {
	s, e := large(b, customers, 100_000, 1)
	t := traffic{state: s, entry: e}
	var times [2][]time.Duration
	for b.Loop() {
		for i, gateway := range [...]string{"none", "out0"} {
			t.attempts = []calls.Attempt{{Gateway: gateway, PDD: time.Second}}
			start, end := t.startAndEnd(b)
			times[i] = append(times[i], start+end)
		}
	}
	b.ReportMetric(perCall(times[1]), "ns/call")
	b.ReportMetric(100*(perCall(times[1])/perCall(times[0])-1), "%dearer")
}

// indexRates builds the indexes of all rate tables, as a node does in the background.
func indexRates(b testing.TB, s *fsm.State) {
	for _, t := range s.Rates.RateTables("", table.MaxPage) {
		chunks, _ := s.Rates.RateChunks(t.ID, t.Active)
		index, err := rates.BuildIndex(chunks, nil)
		if err != nil {
			b.Fatal(err)
		}
		s.Rates.InstallIndex(index)
	}
}
