package address

import (
	"testing"
	"time"
)

func TestLinkIsLostAfterASecondAndTrustedAfterFive(t *testing.T) {
	l, now := new(uplink), time.Unix(1000, 0)
	for _, step := range []struct {
		checks      int
		fault       Fault
		lost, doubt Fault
	}{
		{1, NoRouter, Working, Working},
		{1, Working, Working, Working},
		{4, NoRouter, Working, NoRouter},
		{1, NoRouter, NoRouter, NoRouter},
		{1, NoCarrier, NoCarrier, NoCarrier},
		{24, Working, Working, NoCarrier},
		{1, Working, Working, Working},
	} {
		for range step.checks {
			now = now.Add(checkEvery)
			l.note(now, step.fault, "")
		}
		if l.state.Lost != step.lost || l.state.RecentFault != step.doubt {
			t.Fatalf("after %+v: %+v", step, l.state)
		}
	}
}
