package sink

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tandem/fsm/exports"
	"tandem/node/data/bucket/buckettest"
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
