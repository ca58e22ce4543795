package fsm_test

import (
	"maps"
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
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

func installIndex(t testing.TB, s *fsm.State, table string, version uint64) {
	chunks, _ := s.Rates.RateChunks(table, version)
	index, err := rates.BuildIndex(chunks, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.Rates.InstallIndex(index)
}

// Replicas finish building the index of a large rate table version at different times, so the index must not affect any
// price.
func TestPricesWithAndWithoutIndex(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	code := func() string { return strconv.Itoa(1e6 + random.IntN(1e6))[1+random.IntN(5):] }
	s, e := large(t, 0, 1, 0)
	do, prices := applier(s, e), map[string]billing.Price{} // a price of 0 means that no rate is in effect
	for len(prices) < 8000 {
		prices[code()] = billing.Price(random.IntN(4))
	}
	var rows []rates.RateRow
	for _, prefix := range slices.Sorted(maps.Keys(prices)) {
		if rows = append(rows, rates.RateRow{Prefix: prefix, Price: prices[prefix]}); prices[prefix] == 0 {
			rows[len(rows)-1].Until = 1
		}
	}
	for i := range 8 {
		do(&rates.ImportRates{Table: "std", Version: 2, Chunk: uint32(i), Rows: rates.PackRates(rows[1000*i:][:1000])})
	}
	do(&rates.ActivateRates{Table: "std", Version: 2, Rows: 8000})
	for range 500 {
		row := rates.RateRow{Prefix: code(), Price: billing.Price(9 * random.IntN(2))}
		prices[row.Prefix] = row.Price
		do(&rates.SetRate{Table: "std", Row: row, Close: row.Price == 0})
	}
	for _, built := range []bool{false, true} {
		for range 5000 {
			callee := code() + code()
			want := callee
			for want != "" && prices[want] == 0 {
				want = want[:len(want)-1]
			}
			if got, _, _ := s.Rates.LookupRate("std", rates.QueryFor(number.Plain(callee), ""), e.At); got.Prefix != want || got.Price != prices[want] || s.Rates.IndexBuilt("std", 2) != built {
				t.Fatalf("index built %t: %s costs %+v, want the price of %q", built, callee, got, want)
			}
		}
		installIndex(t, s, "std", 2)
	}
}

// Routing has its own price lookup, which caches pointers to the carriers' records. After any change, it must find the
// same prices as an ordinary lookup.
func TestQuotesAgainstLookup(t *testing.T) {
	const carriers = 30
	random := rand.New(rand.NewPCG(7, 8))
	s, e := large(t, 1, 1, 0)
	log, tables, version := traffic{state: s, entry: e}, map[string]string{}, uint64(0)
	do := func(b core.Body) { log.do(t, b) }
	name := func(i int) string { return "v" + strconv.Itoa(i) }
	price := func() billing.Price { return billing.Price(1 + random.IntN(1e6)) }
	deck := func(table string) {
		soon := core.InstantOf(e.At) + core.Instant(1+random.IntN(60))
		rows := []rates.RateRow{{Prefix: "4", Price: price()}}
		for _, prefix := range []string{"40", "4000"} {
			both := []rates.RateRow{{Prefix: prefix, Price: price(), Until: soon}, {Prefix: prefix, Price: price(), From: soon}}
			rows = append(rows, both[random.IntN(2):1+random.IntN(2)]...)
		}
		version++
		do(&rates.ImportRates{Table: table, Version: version, Rows: rates.PackRates(rows)})
		do(&rates.ActivateRates{Table: table, Version: version, Rows: uint32(len(rows))})
	}
	buyBy := func(carrier, table string) {
		tables[carrier] = table
		do(&fsm.Put{Record: &ledger.Account{ID: carrier, Type: ledger.Carrier, Currency: "USD", RateTable: table}})
	}
	for i := range carriers {
		do(&fsm.Put{Record: &rates.RateTable{ID: name(i), Currency: "USD"}})
		deck(name(i))
		buyBy(name(i), name(i))
		do(&fsm.Put{Record: &directory.RoutingGateway{ID: name(i), Account: name(i), Host: "h", Prefixes: []string{"4"}}})
	}
	do(&core.SetParameter{Name: "ROUTE_ORDER", Value: "cost"})
	do(&core.SetParameter{Name: "ROUTE_STALL_TIME", Value: "3600"})
	for i := range 600 {
		e.At = e.At.Add(time.Second)
		switch some := name(random.IntN(carriers)); random.IntN(6) {
		case 0:
			deck(some)
		case 1:
			buyBy(some, name(random.IntN(carriers)))
		case 2:
			do(&rates.SetRate{Table: some, Row: rates.RateRow{Prefix: "40000"[:1+random.IntN(5)], Price: price()}})
		case 3: // a record moves in memory if it changes while a snapshot view exists
			view := s.Snapshot()
			buyBy(some, name(random.IntN(carriers)))
			view.Release()
		}
		var want []billing.Price
		for _, table := range tables {
			row, _, _ := s.Rates.LookupRate(table, rates.QueryFor(number.Plain("4000000"), ""), e.At)
			want = append(want, row.Price)
		}
		slices.Sort(want)
		do(&calls.StartCall{Call: callID(i), Source: core.Addr{IP: ip(0), Port: 5060}, Callee: "4000000"})
		call, _ := s.Calls.Call(callID(i))
		for j := range route.MaxCandidates {
			c := call.Candidates[j]
			if row, _, _ := s.Rates.LookupRate(tables[c.Gateway], rates.QueryFor(number.Plain("4000000"), ""), e.At); c.Cost.Price != want[j] || c.CostPrefix != row.Prefix {
				t.Fatalf("call %d, candidate %d: %s by %q, want %s by %q", i, j, c.Cost.Price, c.CostPrefix, want[j], row.Prefix)
			}
		}
		do(&calls.EndCall{Call: callID(i), Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndCanceled})
	}
}
