package recording

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"tandem/node/data/bucket"
	"tandem/node/data/bucket/buckettest"
)

// A finished part moves to the storage, is played from there when its node is dead, and expires there.
func TestStorage(t *testing.T) {
	w, good, ctx := newWorld(t), buckettest.Start(t), t.Context()
	if err := good.Put(ctx, "0-foreign", strings.NewReader("x"), 1); err != nil {
		t.Fatal(err)
	}
	tap := w.n1.start()
	for w.cdr.Duration < 40*time.Second { // more than one block
		w.speak(tap, w.cdr.Duration)
		if w.cdr.Duration += 20 * time.Millisecond; w.cdr.Duration%time.Second == 0 {
			w.n1.flush()
		}
	}
	maintain := func(b bucket.Bucket, done uint64, waiting int, problem string) {
		t.Helper()
		w.archives = []Archive{{Sink: "old", Paused: true, Storage: good}, {Sink: "s3", Storage: b}}
		w.n1.Maintain(ctx)
		if u := w.n1.Uploads("s3"); u.Done != done || u.Waiting != waiting || !strings.Contains(u.Error, problem) || problem == "" && u.Error != "" {
			t.Fatalf("uploads: %+v", u)
		}
	}
	maintain(good, 0, 0, "") // the part is not finished
	tap.Close()
	w.n1.flush()
	bad := good
	bad.AccessKey = "wrong"
	maintain(bad, 0, 1, "InvalidAccessKeyId")
	before := w.n2.Find(ctx, &w.cdr)
	maintain(good, 1, 0, "")
	w.n1.dead.Store(true)
	for _, found := range []*Found{before, w.n2.Find(ctx, &w.cdr)} {
		var wav bytes.Buffer
		if err := found.WriteWAV(ctx, &wav); err != nil || loudness(wav.Bytes()) != strings.Repeat("#", 40) || w.n1.Stats().Bytes != 0 {
			t.Fatalf("played %s, %v; %+v", loudness(wav.Bytes()), err, w.n1.Stats())
		}
	}
	for _, days := range []time.Duration{29, 31} {
		w.ahead.Store(int64(days * 24 * time.Hour))
		w.n2.lastSweep = time.Time{}
		if w.n2.Maintain(ctx); (w.n2.Find(ctx, &w.cdr).Parts() == 1) != (days == 29) || len(w.n2.cfg.Alarms.All()) > 0 {
			t.Errorf("wrong retention after %d days; alarms: %+v", days, w.n2.cfg.Alarms.All())
		}
	}
	if b, err := good.Get(ctx, "0-foreign", 0, 10); err != nil || string(b) != "x" {
		t.Errorf("another object: %q, %v", b, err)
	}
	if b, err := good.Get(ctx, "0-foreign", 1, 10); err != nil || len(b) > 0 {
		t.Errorf("beyond the end: %q, %v", b, err)
	}
}
