package api

import (
	"testing"
	"time"
)

// A voter whose disk hangs or is full still responds, but does not count towards the failures the cluster can survive.
func TestStalledVoterIsNoReserve(t *testing.T) {
	for stalled, want := range map[time.Duration]int{0: 1, time.Minute: 0} {
		w := newWorld(t)
		w.status.Members[2].Alive, w.status.Peers[2].DiskStalled = true, stalled
		if s, _, err := w.as("admin").Status(t.Context()); err != nil || s.Survives != want {
			t.Errorf("disk stalled for %v: survives %d, want %d: %v", stalled, s.Survives, want, err)
		}
	}
}
