package sink

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/exports"
	"tandem/node/data/bucket/buckettest"
	"tandem/node/host/vault"
	"tandem/node/office/sink/target"
)

// All sinks get their buckets from bucketOf, so none of them uploads to a bucket in which it could not find the object.
func TestBucketIsTestedFirst(t *testing.T) {
	server := httptest.NewServer(&buckettest.Server{Intercept: func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet {
			buckettest.Refuse(w, http.StatusForbidden, "AccessDenied")
		}
		return r.Method == http.MethodGet
	}})
	defer server.Close()
	s := New(Config{})
	defer s.stopDials()
	b := s.bucketOf(&exports.Sink{URL: server.URL + "/calls"}, target.Config{Username: "tandem", Password: "secret"})
	if err := b.Put(t.Context(), "a", strings.NewReader("x"), 1); err == nil || !strings.Contains(err.Error(), "cannot list a test object") {
		t.Errorf("an upload to a bucket that cannot be listed: %v", err)
	}
}

// A copy of a cluster plays the original's recordings, but neither adds to them nor deletes them.
func TestArchivesOfACopyAreFrozen(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var err error
		w.cfg.Vault, err = vault.New(make([]byte, 32))
		w.check(err)
		for _, kind := range []string{exports.SinkS3, exports.SinkBackup} {
			w.apply(&fsm.Put{Record: &exports.Sink{ID: kind, Type: kind, URL: "https://s3.example.com/calls", Username: "u", Password: "p", Paused: true}})
		}
		frozen := func() string { all := w.Archives(); return fmt.Sprint(all[0].Frozen, all[1].Frozen) }
		if got := frozen(); got != "true false" {
			t.Errorf("a paused backup and a paused s3 sink are frozen: %s", got)
		}
		w.apply(&fsm.StandDown{Successor: 1})
		if got := frozen(); got != "true true" {
			t.Errorf("in a copy, they are frozen: %s", got)
		}
	})
}
