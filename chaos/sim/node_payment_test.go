package sim_test

import (
	"fmt"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// A provider repeats its notices, without an idempotency key, while the node that receives them dies at every moment of
// the commit. Each payment and each refund is booked once.
func TestOnlinePaymentsSurviveKills(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		o.do(&fsm.Put{Record: &ledger.Account{ID: "shop", Type: ledger.Customer, Currency: "USD"}})
		o.do(&fsm.Put{Record: &checkout.Provider{ID: "coins", Type: checkout.Webhook, Secret: "sealed"}})
		const payments = 12
		for i := range payments {
			paid := checkout.Notice{Provider: "coins", Event: checkout.Paid, ID: fmt.Sprint("tx", i), Account: "shop", Amount: 10 * billing.Unit, Currency: "USD"}
			refunded := paid
			refunded.Event, refunded.Amount = checkout.Refunded, 3*billing.Unit
			restart := o.killAfter(i%3, time.Duration(i)*500*time.Microsecond)
			for _, b := range []*checkout.Notice{&refunded, &paid, &refunded, &paid}[i%2:] {
				if r, answered := o.propose(i, "", b, maxCommitAttempts); !answered || r.Code != core.OK {
					o.t.Fatalf("payment %d: answered %t, %s", i, answered, r.Detail)
				}
			}
			time.Sleep(time.Second)
			restart()
		}
		for _, n := range o.nodes {
			n.running().View(func(s *fsm.State) {
				if got := s.Ledger.FindAccount("shop").Balance.Funds; got != payments*7*billing.Unit {
					o.t.Errorf("the balance is %s, want %d", got, payments*7)
				}
			})
		}
	})
}
