package rates

import (
	"fmt"
	"strings"
	"testing"
)

func TestGroupLimits(t *testing.T) {
	// groups returns count groups that each list the given number of prefixes. A prefix takes eight bytes.
	groups := func(count, prefixes int) (gs Groups) {
		origins := make([]string, prefixes)
		for i := range origins {
			origins[i] = fmt.Sprint(4900000 + i)
		}
		for i := range count {
			gs = append(gs, Group{Name: fmt.Sprintf("g%04d", i), Origins: strings.Join(origins, " ")})
		}
		return gs
	}
	for _, c := range []struct {
		count, prefixes int
		valid           bool
	}{
		{MaxGroups, 1, true}, {MaxGroups + 1, 1, false},
		{1, MaxOrigins / 8, true}, {1, MaxOrigins/8 + 1, false},
		{8, maxAllOrigins/64 - 1, true}, {8, maxAllOrigins / 64, false},
	} {
		if err := groups(c.count, c.prefixes).Check(); (err == nil) != c.valid {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
