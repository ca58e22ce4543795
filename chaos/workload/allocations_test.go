package workload_test

import (
	"bytes"
	"runtime"
	"testing"

	"tandem/fsm"
)

// TestAllocations limits the allocations that decide the pauses, the restore time and the memory of a large state.
func TestAllocations(t *testing.T) {
	m := newMeasurement(t, 4)
	restore := func() allocations {
		var snapshot bytes.Buffer
		view := m.state.Snapshot()
		defer view.Release()
		if _, err := view.WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		return allocationsOf(func() {
			if _, err := fsm.Restore(&snapshot); err != nil {
				t.Fatal(err)
			}
		})
	}
	empty := restore()
	build := allocationsOf(func() { m.Build(m.operate) })
	withAccounts := restore()
	for _, n := range largeNodes {
		m.up(n, 1)
	}
	for len(m.live) < m.Calls() {
		m.apply(m.newCalls()...)
	}
	for _, c := range []struct {
		name        string
		count       int
		total, most allocations
	}{
		{"creating an account with ten rates", m.Accounts(), build, allocations{240, 36_000}},
		{"restoring an account with ten rates", m.Accounts(), withAccounts.minus(empty), allocations{22, 4800}},
		{"restoring a call with nine routes", m.Calls(), restore().minus(withAccounts), allocations{18, 9000}},
	} {
		if got := (allocations{c.total.objects / c.count, c.total.bytes / c.count}); got.objects > c.most.objects || got.bytes > c.most.bytes {
			t.Errorf("%s allocates %+v, want at most %+v", c.name, got, c.most)
		}
	}
}

type allocations struct{ objects, bytes int }

func allocationsOf(run func()) allocations {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return allocations{int(after.Mallocs - before.Mallocs), int(after.TotalAlloc - before.TotalAlloc)}
}

func (a allocations) minus(b allocations) allocations {
	return allocations{a.objects - b.objects, a.bytes - b.bytes}
}
