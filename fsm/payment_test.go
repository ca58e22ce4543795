package fsm_test

import (
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

func TestOldestPaymentIsForgotten(t *testing.T) {
	s := fsm.New(fsm.Config{})
	apply := func(b core.Body, times int) core.Code {
		return s.Apply(s.Index()+1, fsm.Entry{At: 1, Commands: slices.Repeat([]core.Command{{Body: b}}, times)}).Results[0].Code
	}
	apply(&fsm.Put{Record: &ledger.Account{ID: "a", Type: ledger.Customer, Currency: "USD"}}, 1)
	first := &ledger.TopUp{Account: "a", Amount: 1, Reference: "first"}
	apply(first, 1)
	apply(&fsm.Put{Record: &checkout.Provider{ID: "bank", Type: checkout.Webhook, Secret: "sealed", URL: "https://pay.example.com/{checkout}"}}, 1)
	online := checkout.Notice{Provider: "bank", Event: checkout.Paid, ID: "p", Account: "a", Amount: 50, Currency: "USD"}
	apply(&online, 1)
	apply(&ledger.TopUp{Account: "a", Type: ledger.PaymentReversal, Undoes: 2}, 1)
	for range ledger.MaxPayments / 100 {
		if code := apply(first, 1); code != core.Conflict {
			t.Fatalf("the reference again, after %d payments: %v", s.Ledger.NewestPayment(), code)
		}
		apply(&ledger.TopUp{Account: "a", Amount: 1}, 100)
	}
	if _, kept := s.Ledger.Payment(1); kept || apply(first, 1) != core.OK {
		t.Errorf("kept: %t, or its reference is", kept)
	}
	// An online payment remembers its undo for as long as a chargeback can arrive.
	online.Event = checkout.Disputed
	apply(&online, 1)
	if p, _ := s.Ledger.Payment(2); p.Returned != 50 || s.Ledger.FindAccount("a").Balance.Funds != ledger.MaxPayments+2 {
		t.Errorf("the balance is %s after the chargeback of %+v", s.Ledger.FindAccount("a").Balance.Funds, p)
	}
}

// A call that is extended repeatedly must be granted exactly the talk time that the simulation predicted.
func TestAvailableTime(t *testing.T) {
	for _, lines := range [][]string{
		{"topup acme 7.005"},
		{"topup acme 1000"},
		{"topup acme 7", "package p time=100s", "buy acme p"},
		{"topup acme 7", "import std version=2 49:0.60/60/6", "activate std version=2 rows=1", "package p time=100s", "buy acme p"},
	} {
		p := newStory(t)
		p.setUp()
		for _, line := range lines {
			p.run(line)
		}
		foretold := p.state.Calls.Simulate(calls.StartCall{MappingGateway: "acme-in", Callee: "4930"}, "n1", p.now).Affords
		p.run("start c callee=4930")
		p.run("answer c")
		for range 100 {
			p.run("extend c")
		}
		if g, _ := p.state.Calls.Grant(call("c")); g.For != foretold || foretold == 0 {
			t.Errorf("%q: %v were foretold, %v granted", lines, foretold, g.For)
		}
	}
}
