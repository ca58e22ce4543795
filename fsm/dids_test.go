package fsm_test

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
)

// A change to a DID whose month has begun, but has not been booked yet, must not move that month to the new customer.
func TestDIDChangedInBacklog(t *testing.T) {
	p := newStory(t)
	p.setUp()
	p.must("set mapping-gateway dids-in account=acme addrs=192.0.2.50 delivers_dids=true")
	const count = 3 * core.ExpiriesPerEntry
	for n := range count {
		p.apply(core.Command{Body: &fsm.Put{Record: &dids.DID{Number: fmt.Sprint(1000 + n), Account: "acme", Target: dids.Target{Forward: "999"}, Prices: dids.Prices{Monthly: 30}}}})
	}
	p.run("+720h")
	p.transfers = nil
	for _, line := range []string{fmt.Sprint("set DID ", 1000+count-1, " account="), fmt.Sprint("set DID ", 1000+count-2, " monthly_fee=9"), "tick", "tick"} {
		p.run(line)
	}
	var sum billing.Amount
	for _, move := range p.transfers {
		if move.Kind == ledger.TransferRent {
			sum += move.Amount
		}
	}
	if sum != 30*count {
		t.Errorf("the rents add up to %d, want %d", sum, 30*count)
	}
}

// BenchmarkFullInventory imports a million DIDs and books their monthly fees. It reports how long one log entry takes.
func BenchmarkFullInventory(b *testing.B) {
	s, index, now := fsm.New(fsm.Config{}), uint64(0), core.Time(time.Date(2026, 11, 15, 0, 0, 0, 0, time.UTC).UnixMicro())
	var took []time.Duration
	apply := func(body core.Body) fsm.Applied {
		index++
		began := time.Now()
		out := s.Apply(index, fsm.Entry{At: now, Commands: []core.Command{{Body: body}}})
		took = append(took, time.Since(began))
		return out
	}
	report := func(name string) {
		slices.Sort(took)
		b.Logf("%s: %d entries, median %v, 99th percentile %v, longest %v", name, len(took), took[len(took)/2], took[len(took)*99/100], took[len(took)-1])
		took = nil
	}
	apply(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", AllowDebt: true}})
	apply(&fsm.Put{Record: &ledger.Account{ID: "telco", Type: ledger.Carrier, Currency: "USD"}})
	apply(&fsm.Put{Record: &directory.MappingGateway{ID: "telco", Account: "telco", Access: directory.Access{User: "telco"}, DeliversDIDs: true}})
	for n := 0; n < dids.MaxDIDs; {
		batch := new(dids.Import)
		for ; len(batch.Rows) < dids.MaxImportRows; n++ {
			batch.Rows = append(batch.Rows, dids.DID{
				Number: fmt.Sprint(12010000000 + n*7919%dids.MaxDIDs), Account: "acme", Prices: dids.Prices{Monthly: 30}, Supplier: "telco", Cost: dids.Prices{Monthly: 30},
				Target: dids.Target{Forward: "999"},
			})
		}
		apply(batch)
	}
	report("import")
	if r := apply(&dids.Import{Rows: []dids.DID{{Number: "123"}}}).Results[0]; r.Code == core.OK {
		b.Error("the inventory exceeds its limit")
	}
	for now = now.Add(20 * 24 * time.Hour); len(apply(&fsm.Tick{}).Transfers) > 0; {
	}
	report("month")
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	began := time.Now()
	view := s.Snapshot()
	defer view.Release()
	frozen := time.Since(began)
	size, err := view.WriteTo(io.Discard)
	if err != nil {
		b.Fatal(err)
	}
	written := time.Since(began)
	for b.Loop() {
		s.DIDs.Find("442079460000")
	}
	b.ReportMetric(float64(memory.HeapAlloc>>20), "heap-MB")
	b.ReportMetric(frozen.Seconds()*1000, "freeze-ms")
	b.ReportMetric(written.Seconds(), "snapshot-s")
	b.ReportMetric(float64(size>>20), "snapshot-MB")
}
