package failover

import (
	"slices"
	"testing"
	"time"
)

// Each time that a disk hangs again, the node's addresses stay on other nodes for longer. The delay is reset after the
// disk has worked for an hour.
func TestRelapses(t *testing.T) {
	var r relapses
	now := time.Unix(1_700_000_000, 0)
	if !r.over(now) {
		t.Error("a disk that has never hung keeps addresses away")
	}
	var away []time.Duration
	for range 9 {
		d := r.recovered(now)
		if away = append(away, d); d > 0 && r.over(now.Add(d-1)) || !r.over(now.Add(d)) {
			t.Errorf("not over after %v", d)
		}
		now = now.Add(d + time.Minute)
	}
	const s, m = time.Second, time.Minute
	if want := []time.Duration{0, 30 * s, m, 2 * m, 4 * m, 8 * m, 16 * m, 30 * m, 30 * m}; !slices.Equal(away, want) {
		t.Errorf("away for %v, want %v", away, want)
	}
	if d := r.recovered(now.Add(2 * diskTrusted)); d != 0 {
		t.Errorf("away for %v after hours without a fault", d)
	}
}
