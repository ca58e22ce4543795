package sim_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
)

// customer creates a customer account with the given price per second.
func (x *exchange) customer(a ledger.Account, perSecond, funds billing.Amount) {
	a.Type, a.Currency, a.RateTable = ledger.Customer, "USD", a.ID
	price := billing.Price(perSecond) * 60 * 1000
	x.do(&fsm.Put{Record: &rates.RateTable{ID: a.ID, Currency: "USD"}})
	x.do(&rates.ImportRates{Table: a.ID, Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "86", Price: price, First: 1, Next: 1}})})
	x.do(&rates.ActivateRates{Table: a.ID, Version: 1, Rows: 1})
	x.recorder.Tariff(chaos.Tariff{Table: a.ID, Version: 1, Price: price, Done: time.Since(x.start)})
	x.do(&fsm.Put{Record: &a})
	x.do(&ledger.TopUp{Account: a.ID, Amount: funds})
}

// Fifty concurrent calls go through three nodes and three levels of accounts. The middle account has money for ten
// minutes. The replay checks all limits and sums at every log index.
func TestResellerRace(t *testing.T) {
	const calls, seconds = 50, 600
	for name, faults := range map[string]string{"peace": "", "kill": "5s kill leader for 5s"} {
		t.Run(name, func(t *testing.T) {
			oneSeed(t, func(t *testing.T, seed uint64) {
				d := newDay(t, seed, wires[0].link)
				d.provision(1) // the carrier charges 500 per second
				d.customer(ledger.Account{ID: "top", IsReseller: true}, 600, 100*billing.Unit)
				d.customer(ledger.Account{ID: "middle", IsReseller: true, Reseller: "top"}, 800, 800*seconds)
				d.customer(ledger.Account{ID: "shop", Reseller: "middle", Taxes: []billing.Tax{{Percent: billing.Whole / 5}}}, 1100, 100*billing.Unit)
				d.do(&fsm.Put{Record: &directory.MappingGateway{ID: "in", Account: "shop", Addrs: []core.Prefix{{IP: customer.As16(), Bits: 128}}}})
				d.limits = chaos.Limits{Refusals: []int{402}, Cuts: true}
				d.run(schedule(t, faults), load.CallersConfig{CPS: 100, Calls: calls, Drain: 5 * time.Minute})
				var billed billing.Amount
				answered, profit := 0, map[string]billing.Amount{}
				for _, r := range d.recorder.History().Finals[0].CDRs {
					if r.Answered == 0 || r.Amends != 0 {
						continue
					}
					answered, billed = answered+1, billed+billing.Amount(r.Billed/time.Second)
					for _, reseller := range []string{"middle", "top", ""} {
						revenue, cost, _ := r.Margin(reseller)
						profit[reseller] += revenue - cost
					}
				}
				want := map[string]billing.Amount{"middle": 300 * billed, "top": 200 * billed, "": 600 * billed}
				if answered != calls || billed > seconds || billed < seconds-calls || !maps.Equal(profit, want) {
					t.Errorf("want %d calls with nearly %d s, and the margins %v", calls, seconds, want)
				}
				t.Logf("%d calls were billed %d s; margins %v", answered, billed, profit)
			})
		})
	}
}

// A day, a month and a year end while the leader is dead. All nodes then replay those entries.
func TestMidnightInAnElection(t *testing.T) {
	const subscribers = 70 // at four CDRs each, more than one log entry can create
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.do(&core.SetParameter{Name: "TIME_ZONE", Value: "-00:01"}) // virtual time begins with the year 2000
		d.do(&fsm.Put{Record: &ledger.Package{ID: "daily", Currency: "USD", Period: ledger.RentDaily, Price: 30, Gift: 20, MinSpend: 10}})
		for i := range subscribers {
			id := fmt.Sprint(1000 + i)
			d.do(&fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", AllowDebt: true}})
			d.do(&fsm.Put{Record: &directory.Phone{Number: id, Account: id, MonthlyFee: 5}})
			for _, n := range []string{"a", "b", "c"} {
				d.do(&fsm.Put{Record: &ledger.Subscription{ID: id + n, Account: id, Package: "daily"}})
			}
		}
		time.Sleep(time.Until(time.Date(2000, 1, 1, 0, 0, 55, 0, time.UTC)))
		d.run(schedule(t, "4990ms kill leader for 3s\n15s power all for 2s"), load.CallersConfig{CPS: 2, Calls: 80, Talk: time.Second})
		for _, f := range d.recorder.History().Finals {
			got := map[ledger.TransferKind]int{}
			for _, move := range f.Transfers {
				got[move.Kind]++
			}
			for kind, each := range map[ledger.TransferKind]int{ledger.TransferRent: 7, ledger.TransferGift: 6, ledger.TransferLapse: 3, ledger.TransferMinimum: 3} {
				if got[kind] != each*subscribers {
					t.Errorf("%s: %d times %v, want %d", f.Node, got[kind], kind, each*subscribers)
				}
			}
		}
	})
}

// While calls ring, the price rises above the customer's balance. The calls must end when they are answered.
func TestPriceRisesBeyondTheFunds(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(1)
		d.customer(ledger.Account{ID: "shop"}, 1000, 10*billing.Unit)
		d.do(&fsm.Put{Record: &directory.MappingGateway{ID: "in", Account: "shop", Addrs: []core.Prefix{{IP: customer.As16(), Bits: 128}}}})
		rise := rates.RateRow{Prefix: "86", Price: 60_000_000, ConnectFee: 11 * billing.Unit, From: core.Instant(time.Now().Unix() + 2)}
		d.do(&rates.SetRate{Table: "shop", Row: rise, Given: rates.GivenConnectFee})
		d.limits = chaos.Limits{Refusals: []int{402}, Cuts: true}
		d.run(schedule(t, ""), load.CallersConfig{CPS: 20, Calls: 60, Talk: 5 * time.Second})
		cut := 0
		for _, r := range d.recorder.History().Finals[0].CDRs {
			if r.Answered < rise.From.Time() {
				continue
			}
			if cut++; r.Reason != core.EndCredit || r.Fee != 0 || r.Duration > time.Second {
				t.Errorf("CDR %d: %s after %v, for %s", r.Seq, r.Reason, r.Duration, r.Fee)
			}
		}
		if cut == 0 {
			t.Error("no call rang across the change")
		}
	})
}
