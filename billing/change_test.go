package billing_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"tandem/billing"
)

// The cost of a call must not depend on the time from which its price changes are measured, and must never exceed the
// cost at the rate's highest price.
func TestSince(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := drawRate(t)
		r.ConnectFee, r.Free, r.Minimum, r.First, r.Next, r.Rounding = 0, 0, 0, 0, 0, billing.Rounding{}
		r.Price, r.Sections = r.Price%1_000_000_000_000, ""
		for i := range r.Changes {
			r.Changes[i].Price %= 1_000_000_000_000
		}
		passed := time.Duration(rapid.IntRange(0, 20_000).Draw(t, "passed")) * time.Second
		talk := time.Duration(rapid.IntRange(1, 20_000).Draw(t, "talk")) * time.Second
		rest := r.Since(passed).Cost(talk)
		if d := r.Cost(passed+talk) - r.Cost(passed) - rest; d < -1 || d > 1 { // allow for the rounding of each cost
			t.Fatalf("%+v: %s behind %s cost %s, in all %s", r, talk, passed, rest, r.Cost(passed+talk))
		}
		if back := r.Since(-passed).Since(passed); back.Cost(talk) != r.Cost(talk) {
			t.Fatalf("%+v: there and back %+v", r, back)
		}
		if most := r.Ceiling(passed + talk).Cost(talk); rest > most {
			t.Fatalf("%+v: %s cost %s, at most %s", r, talk, rest, most)
		}
	})
}
