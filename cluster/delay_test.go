package cluster

import (
	"testing"
	"time"
)

// Commands that an election has delayed must not count towards the commit delay, which measures load.
func TestDelaysLeaveElectionsOut(t *testing.T) {
	var d delays
	if _, ok := d.take(); ok {
		t.Error("a mean of nothing")
	}
	flowing := time.Unix(1000, 0)
	now := flowing.Add(2 * time.Second)
	d.note(flowing.Add(-time.Second), flowing, now)
	d.note(flowing.Add(afterPause/2), flowing, now)
	if mean, ok := d.take(); ok {
		t.Errorf("mean %v of what was held", mean)
	}
	d.note(now.Add(-10*time.Millisecond), flowing, now)
	d.note(now.Add(-30*time.Millisecond), flowing, now)
	if mean, ok := d.take(); !ok || mean != 20*time.Millisecond {
		t.Errorf("mean %v, %v", mean, ok)
	}
}
