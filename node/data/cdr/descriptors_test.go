package cdr

import (
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/node/host/hosttest"
)

func TestRowsWaitForDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s, stop := start(t, dir)
		release := hosttest.NoDescriptors(t)
		for n := uint64(1); n <= 3; n++ {
			if err := s.Append(&fsm.Applied{Index: n, CDRs: []calls.CDR{record(n)}}); err != nil {
				t.Fatal(err)
			}
			if time.Sleep(2 * writeBehind); s.Shortage() != cluster.NoDescriptors {
				t.Errorf("the store lacks %q", s.Shortage())
			}
		}
		release()
		if err := s.SyncAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); s.Shortage() != "" {
			t.Errorf("the store still lacks %q", s.Shortage())
		}
		stop()
		s, _ = start(t, dir)
		if cdrs, _, err := s.Range(t.Context(), Span{First: 1, Last: 3}, Span{}, 10); err != nil || len(cdrs) != 3 || s.Damage().Count > 0 {
			t.Errorf("%d CDRs after a restart, %+v: %v", len(cdrs), s.Damage(), err)
		}
	})
}
