package budget

import (
	"cmp"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/ledger"
)

func TestLongRequestIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, r := new(Meter).Track(t.Context())
		began, err := time.Now(), r.Begin(ctx, ledger.Tenant{Account: "a", Branch: "a"})
		for range 100 {
			time.Sleep(time.Second)
			err = cmp.Or(err, r.Pace(ctx), r.Take(Work, 0))
		}
		if took := time.Since(began); err != nil || took < 360*time.Second || took > 370*time.Second {
			t.Errorf("100 s of work took %v: %v", took, err)
		}
	})
}
