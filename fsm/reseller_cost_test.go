package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/rates"
)

// costliestRates returns the rows that make the price of callee most expensive to find. Every prefix of the number has
// as many periods as a reseller may use, and none of them applies now. Only the shortest prefix has a price for all
// hours, and its periods start and end as often as possible within a call.
func costliestRates(callee string) (rows []rates.RateRow) {
	for n := 1; n <= billing.MaxPrefix; n++ {
		if n == 1 {
			rows = append(rows, rates.RateRow{Prefix: callee[:n], Price: 10_000_000, First: 1, Next: 1})
		}
		for p := range rates.MaxResellerPeriods {
			var spans []string
			for s := range 3 {
				spans = append(spans, fmt.Sprintf("sun %02d:%02d-%02d:%02d", 8+p, 10*s, 8+p, 10*s+5))
			}
			rows = append(rows, rates.RateRow{Prefix: callee[:n], Period: strings.Join(spans, "; "), Price: 10_000_000, First: 1, Next: 1})
		}
	}
	return rows
}

// costliestCall returns functions that start and cancel an ordinary call, and a call through the longest chain of
// resellers, each with the largest records that a reseller may write.
func costliestCall(t testing.TB) (ordinary, costliest func()) {
	apply := applier(large(t, 1, 1, 1))
	do := func(reseller string, body core.Body) {
		t.Helper()
		command, _ := fsm.AppendBody(nil, "", body)
		if _, isChunk := body.(*rates.ImportRates); reseller != "" && !isChunk {
			body = &fsm.Change{By: access.Author{Reseller: reseller}, Do: command}
		}
		if r := apply(body); r.Code != core.OK {
			t.Fatalf("%T: %s %s", body, r.Code, r.Detail)
		}
	}
	callee, seller := "4"+strings.Repeat("0", billing.MaxPrefix), "top"
	do("", &fsm.Put{Record: &ledger.Account{ID: seller, Type: ledger.Customer, Currency: "USD", IsReseller: true, RateTable: "std", AllowDebt: true}})
	var blocked []string
	for n := range 250 {
		blocked = append(blocked, fmt.Sprintf("40%05d", n+1))
	}
	for level := range ledger.MaxResellers {
		id, rows := fmt.Sprint("top.", level), costliestRates(callee)
		do("top", &fsm.Put{Record: &rates.RateTable{ID: id, Currency: "USD", Reseller: seller, Split: true}})
		do("top", &rates.ImportRates{Table: id, Version: 1, Rows: rates.PackRates(rows)})
		do("top", &rates.ActivateRates{Table: id, Version: 1, Rows: uint32(len(rows))})
		do("top", &fsm.Put{Record: &ledger.Account{
			ID: id, Type: ledger.Customer, Currency: "USD", Reseller: seller, IsReseller: level < ledger.MaxResellers-1, RateTable: id,
			AllowDebt: true, Policy: lists.Policy{BlockCallee: blocked, AllowCallee: slices.Concat([]string{"4"}, blocked)},
		}})
		seller = id
	}
	do("", &fsm.Put{Record: &directory.MappingGateway{ID: "in", Account: seller, Addrs: []core.Prefix{{IP: ip(1), Bits: 128}}}})
	started := 0
	from := func(source int) func() {
		return func() {
			started++
			do("", &calls.StartCall{Call: callID(started), Source: core.Addr{IP: ip(source), Port: 5060}, Caller: "442079460001", Callee: callee})
			do("", &calls.EndCall{Call: callID(started), Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndCanceled})
		}
	}
	return from(0), from(1)
}

// This test counts allocations instead of time, which depends on the machine. The work that a reseller can cause is the
// parsing of rate periods, and parsing a period allocates. BenchmarkCostliestCall measures the time.
func TestResellerCannotSlowDownApply(t *testing.T) {
	_, costliest := costliestCall(t)
	const limit = 3000
	if n := testing.AllocsPerRun(20, costliest); n > limit {
		t.Errorf("the costliest call needs %.0f allocations, want at most %d", n, limit)
	}
}

func BenchmarkCostliestCall(b *testing.B) {
	ordinary, costliest := costliestCall(b)
	for name, call := range map[string]func(){"ordinary": ordinary, "costliest": costliest} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				call()
			}
		})
	}
}

func TestResellerPeriodsAreLimited(t *testing.T) {
	do := applier(large(t, 1, 1, 0))
	do(&fsm.Put{Record: &rates.RateTable{ID: "own", Currency: "USD", Reseller: "a0"}})
	var rows []rates.RateRow
	for p := range rates.MaxResellerPeriods + 1 {
		rows = append(rows, rates.RateRow{Prefix: "49", Period: fmt.Sprintf("%02d:00-%02d:30", p, p), First: 1, Next: 1})
		if r := do(&rates.SetRate{Table: "own", Row: rows[p]}); (r.Code == core.Full) != (p == rates.MaxResellerPeriods) {
			t.Errorf("period %d: %s %s", p+1, r.Code, r.Detail)
		}
	}
	for table, want := range map[string]core.Code{"own": core.Invalid, "std": core.OK} {
		if r := do(&rates.ImportRates{Table: table, Version: 2, Rows: rates.PackRates(rows)}); r.Code != want {
			t.Errorf("import into %s: %s %s", table, r.Code, r.Detail)
		}
	}
}
