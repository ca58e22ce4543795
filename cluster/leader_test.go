package cluster

import (
	"testing"
	"time"
)

func TestElectionHistory(t *testing.T) {
	w, now := newLeaderWatch(), time.Now()
	for term := range uint64(maxElections) {
		w.record("n1", term, now)
	}
	w.record("", 100, now)
	w.record("n2", 101, now.Add(time.Second))
	w.record("n3", 102, now.Add(time.Minute))
	got := w.elections()
	if len(got) != maxElections || got[0].Leader != "n3" || got[0].Gap != 0 || got[1].Gap != time.Second {
		t.Errorf("%d elections, the newest: %+v", len(got), got[:2])
	}
}
