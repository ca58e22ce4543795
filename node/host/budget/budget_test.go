package budget

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/ledger"
)

func customer(n int) ledger.Tenant {
	return ledger.Tenant{Account: fmt.Sprint("north.", n), Branch: "north"}
}

func TestEachResourceLimitsAccountAndBranch(t *testing.T) {
	for r := range Concurrency {
		synctest.Test(t, func(t *testing.T) {
			var m Meter
			_, burst := r.Limit()
			all := int64(burst)
			for n := range ledger.BranchFactor {
				if m.Take(customer(n), r, all) != nil || m.Take(customer(n), r, 1) == nil {
					t.Errorf("%s: customer %d does not get exactly its burst", r, n)
				}
			}
			over, ok := errors.AsType[*Exceeded](m.Take(customer(9), r, all))
			if !ok {
				t.Fatalf("%s: a new account evades the limit of its branch", r)
			}
			if err := errors.Join(m.Take(ledger.Tenant{Account: "south", Branch: "south"}, r, all), m.Take(ledger.Tenant{}, r, 9*all)); err != nil {
				t.Error(err)
			}
			time.Sleep(over.Wait)
			if err := m.Take(customer(9), r, all); err != nil || m.Rejected()[r.String()] != ledger.BranchFactor+1 {
				t.Errorf("after the announced wait: %v, %v", err, m.Rejected())
			}
			time.Sleep(24 * time.Hour)
			if m.Charge(customer(0), r, 100*all); m.Take(customer(1), r, all) != nil || len(m.budgets) != 3 {
				t.Errorf("%s: one debt stops the branch, or idle budgets are kept (%d)", r, len(m.budgets))
			}
		})
	}
}

func TestRequestsAreLimitedByConcurrencyAndWork(t *testing.T) {
	for waits, want := range map[bool]int32{true: MaxRunning + MaxWaiting, false: MaxRunning} {
		synctest.Test(t, func(t *testing.T) {
			var m Meter
			var served atomic.Int32
			for range MaxRunning + MaxWaiting + 1 {
				go func() {
					ctx, r := m.Track(t.Context())
					defer r.End()
					if r.Begin(ctx, customer(0)) != nil {
						return
					}
					if served.Add(1); waits {
						defer r.Waited(time.Now())
					}
					time.Sleep(2 * MaxWork)
				}()
			}
			if synctest.Wait(); served.Load() != MaxRunning || m.Rejected()["concurrency"] != 1 {
				t.Errorf("%d requests run at once; rejected: %v", served.Load(), m.Rejected())
			}
			if time.Sleep(time.Hour); served.Load() != want {
				t.Errorf("only waiting: %t: %d requests were served, want %d", waits, served.Load(), want)
			}
		})
	}
}
