package fsm_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"tandem/billing"
	"tandem/fsm/ledger"
)

// TestSums checks that the balances of customers, carriers and the operator's own accounts sum to zero in each
// currency.
func TestSums(t *testing.T) {
	p := newStory(t)
	p.setUp()
	for _, line := range []string{
		"account euro currency=EUR", "topup euro 7", "topup acme 5", "start c1", "answer c1", "+60s", "end c1", "start c2", "tick",
	} {
		p.run(line)
	}
	unit := billing.Amount(1_000_000)
	want := []ledger.Sum{
		{Currency: "EUR", Customers: 7 * unit, House: -7 * unit},
		{Currency: "USD", Customers: 4_400_000, Carriers: 120_000, House: -4_520_000, Reserved: 2_200_000},
	}
	if diff := cmp.Diff(want, p.state.Ledger.Sums()); diff != "" {
		t.Error(diff)
	}
}
