package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// flatRates sells a package with the maximum talk time to the given number of accounts.
func flatRates(t *testing.T, accounts, each int) (p *story, last fsm.Result) {
	t.Helper()
	p = newStory(t)
	p.setUp()
	p.run("package flat time=100000h")
	for i := range accounts {
		id := fmt.Sprint("a", i)
		e := fsm.Entry{At: p.now, Commands: []core.Command{
			{Body: &fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", RateTable: "std"}}},
		}}
		for range each {
			e.Commands = append(e.Commands, core.Command{Body: &ledger.BuyPackage{Account: id, Package: "flat"}})
		}
		p.index++
		results := p.state.Apply(p.index, e).Results
		last = results[len(results)-1]
	}
	return p, last
}

// TestFlatRates checks that a package is no longer sold once the total of its issued seconds would overflow.
func TestFlatRates(t *testing.T) {
	p, last := flatRates(t, 401, 64)
	if last.Code != core.Full {
		t.Errorf("%s %s", last.Code, last.Detail)
	}
	if err := p.state.Check(); err != nil {
		t.Error(err)
	}
}

// TestManyFlatRates checks that an account can call if it has more package seconds than a time.Duration can hold.
func TestManyFlatRates(t *testing.T) {
	p, _ := flatRates(t, 1, 30)
	p.run("mapping_gateway a account=a0 addr=192.0.2.77")
	p.now = p.now.Add(time.Second)
	if out := p.run("start c1 from=192.0.2.77:5060"); !strings.HasPrefix(out, "ok") {
		t.Error(out)
	}
}
