package checks

import (
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
)

// The alarm opens when a call skips a gateway for an unknown cost, and closes when the cause is removed or after an hour.
func TestUnknownCostAlarm(t *testing.T) {
	const now = core.Time(1_800_000_000_000_000)
	price := func(table, prefix string) core.Body {
		return &rates.SetRate{Table: table, Row: rates.RateRow{Prefix: prefix, Price: 1_000_000, First: 1, Next: 1}}
	}
	for _, c := range []struct {
		currency, bought, want string
		repair                 core.Body
	}{
		{"USD", "44", `rate table "cost" has no price for a number that begins with 493012`, price("cost", "49")},
		{"EUR", "49", "no exchange rate converts EUR to USD", &fsm.Put{Record: &rates.ExchangeRate{ID: "EUR", Value: 1_000_000}}},
	} {
		s := fsm.New(fsm.Config{})
		apply := func(body core.Body) fsm.Result {
			command := core.Command{Body: body}
			if _, call := body.(*calls.StartCall); call {
				command.Origin = core.Origin{Node: "n1", Incarnation: 1}
			}
			return s.Apply(s.Index()+1, fsm.Entry{At: now, Commands: []core.Command{command}}).Results[0]
		}
		source, _ := core.ParseAddr("192.0.2.10:5060")
		for _, body := range []core.Body{
			&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level},
			&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}}, price("std", "49"),
			&fsm.Put{Record: &rates.RateTable{ID: "cost", Currency: c.currency}}, price("cost", c.bought),
			&fsm.Put{Record: &rates.ExchangeRate{ID: "USD", Value: 1_000_000}},
			&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", RateTable: "std"}},
			&ledger.TopUp{Account: "acme", Amount: 1_000_000_000},
			&fsm.Put{Record: &ledger.Account{ID: "telco", Type: ledger.Carrier, Currency: c.currency, RateTable: "cost"}},
			&fsm.Put{Record: &directory.MappingGateway{ID: "in", Account: "acme", Addrs: []core.Prefix{{IP: source.IP, Bits: 128}}}},
			&fsm.Put{Record: &directory.RoutingGateway{ID: "out", Account: "telco", Host: "h", Prefixes: []string{"4"}}},
		} {
			if r := apply(body); r.Code != core.OK {
				t.Fatalf("%T: %s", body, r.Detail)
			}
		}
		if all := unpricedAlarms(s, now); len(all) > 0 {
			t.Errorf("before any call: %+v", all)
		}
		r := apply(&calls.StartCall{Call: core.CallID{1}, Source: source, SourceVia: "udp", Caller: "442079460001", Callee: "493012345678"})
		if all := unpricedAlarms(s, now); len(all) != 1 || all[0].Subject != "out" || !strings.Contains(all[0].Text, c.want) {
			t.Errorf("after %s %s: got %+v, want %s", r.Code, r.Detail, all, c.want)
		}
		if all := unpricedAlarms(s, now.Add(unpricedWindow)); len(all) > 0 {
			t.Errorf("an hour later: %+v", all)
		}
		if r := apply(c.repair); r.Code != core.OK || len(unpricedAlarms(s, now)) > 0 {
			t.Errorf("after the repair (%s): %+v", r.Detail, unpricedAlarms(s, now))
		}
	}
}
