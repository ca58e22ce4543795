package directory

import (
	"strconv"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/route"
)

func TestTenantCannotFillTheQualityMeters(t *testing.T) {
	env := new(core.Env)
	env.Params.DestinationDigits, env.Params.Quality.Length, env.Params.Quality.Segments = 8, time.Minute, 2
	s := New(env, nil, nil, nil, ledger.New(env, nil))
	for i, account := range []string{"north", "north", "south"} {
		s.Reindex(nil)
		for n := range maxMeters {
			s.MeasureGateway(nil, "out", account, strconv.Itoa(3*n+i), 0, new(route.Counts))
		}
		if want := []int{2, 2, 3}[i] * maxMeters / 4; s.meters.Len() != want {
			t.Errorf("after %s: %d meters, want %d", account, s.meters.Len(), want)
		}
	}
}
