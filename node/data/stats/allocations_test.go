//go:build !race

package stats

import "testing"

// A new node counts the whole history. It must not write the sums of minutes that have long expired.
func TestBacklogSkipsExpiredSums(t *testing.T) {
	const n = 3 * stepRows
	rows := drawCalls(n+1, every(minute/4))
	rows[n].At += 100 * day
	s := newStore(t, rows...)
	got := testing.AllocsPerRun(1, func() {
		must(t, s.Rebuild(t.Context()))
		must(t, s.Sync(t.Context()))
	})
	if got/n > 50 {
		t.Errorf("%.0f allocations for each CDR", got/n)
	}
}
