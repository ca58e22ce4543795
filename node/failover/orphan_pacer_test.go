package failover

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
)

func TestOrphanPacer(t *testing.T) {
	for count, atOnce := range map[int]int{0: 0, 100: 100, 101: 100, 16_384: 410} {
		synctest.Test(t, func(t *testing.T) {
			orphans, notified := make([]calls.Orphan, count), make(chan core.Time, 2*count)
			for i := range orphans {
				orphans[i].Ended = core.Time(i)
			}
			notify := func(o calls.Orphan) bool {
				notified <- o.Ended
				return o.Ended%2 == 0
			}
			var p orphanPacer
			p.spread(slog.Default(), orphans, notify)
			if synctest.Wait(); len(notified) != atOnce {
				t.Errorf("%d of %d at once", len(notified), count)
			}
			if time.Sleep(homeStable); len(notified) != count {
				t.Fatalf("%d of %d in the end", len(notified), count)
			}
			if missed, again := len(p.takeMissed()), len(p.takeMissed()); missed != count/2 || again != 0 {
				t.Errorf("%d of %d missed, and then %d", missed, count, again)
			}
			for want := core.Time(count - 1); want >= 0; want-- {
				if got := <-notified; got != want {
					t.Fatalf("got the orphan of time %d, want %d", got, want)
				}
			}
			p.spread(slog.Default(), orphans, notify)
			p.flush()
			flushed := len(notified)
			if time.Sleep(homeStable); flushed != count || len(notified) != count {
				t.Errorf("%d of %d after a flush, and %d later", flushed, count, len(notified))
			}
		})
	}
}
