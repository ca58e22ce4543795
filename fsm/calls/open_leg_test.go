package calls

import (
	"strconv"
	"testing"

	"tandem/fsm/core"
)

func TestOpenLegsAreSharedBetweenTenants(t *testing.T) {
	s := New(new(core.Env), nil, nil, nil, nil, nil, nil, nil, nil)
	s.Reindex(nil)
	for tenant, want := range []int{maxOpenLegs / 2, maxOpenLegs / 4} {
		l, n := openLeg{Payers: []string{"customer", strconv.Itoa(tenant)}}, 0
		for n <= maxOpenLegs && s.addOpenLeg(LegID{Call: core.CallID{byte(tenant), byte(n), byte(n >> 8), byte(n >> 16)}}, l) {
			n++
		}
		if n != want {
			t.Errorf("reseller %d has %d open legs, want %d", tenant, n, want)
		}
	}
}
