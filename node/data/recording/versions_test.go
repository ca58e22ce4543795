package recording

import (
	"strings"
	"testing"
	"time"

	"tandem/node/data/bucket/buckettest"
)

// Deletion and retention also remove the recordings that are hidden behind delete markers, and no other objects.
func TestOldVersions(t *testing.T) {
	w, server, ctx := newWorld(t), new(buckettest.Server), t.Context()
	server.Versioned.Store(true)
	w.archives = []Archive{{Sink: "s3", Storage: server.Bucket()}}
	hide := func(name string) {
		if err := server.Bucket().Put(ctx, name, strings.NewReader("x"), 1); err != nil {
			t.Fatal(err)
		}
		server.Hide(name)
	}
	part := prefixOf(w.cdr.Call, w.cdr.Answered) + "AAAAAAAA.rec"
	hide("0-foreign")
	hide(part)
	if err := w.n2.Delete(ctx, w.cdr.Call, w.cdr.Answered, nil); err != nil || server.Hidden() != 2 {
		t.Errorf("%d hidden versions after a deletion: %v", server.Hidden(), err)
	}
	hide(part)
	if err := w.archives[0].Erase(ctx, Calls{prefixOf(w.cdr.Call, w.cdr.Answered): true}); err != nil || server.Hidden() != 2 {
		t.Errorf("%d hidden versions after an erasure: %v", server.Hidden(), err)
	}
	hide(part)
	for _, c := range []struct{ days, hidden int }{{29, 4}, {31, 2}} {
		w.ahead.Store(int64(c.days) * int64(24*time.Hour))
		w.n2.lastSweep = time.Time{}
		if w.n2.Maintain(ctx); server.Hidden() != c.hidden {
			t.Errorf("%d hidden versions after %d days", server.Hidden(), c.days)
		}
	}
}
