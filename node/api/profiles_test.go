package api

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"runtime/pprof"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/node/client"
)

func TestProfiles(t *testing.T) {
	var counts Downloads
	w := newWorldAt(t, fsm.Level, func(c *Config) { c.Downloads = &counts })
	for kind, unit := range map[string]string{client.ProfileCPU: "nanoseconds", client.ProfileHeap: "inuse_space", client.ProfileGoroutine: "TestProfiles"} {
		compressed, err := w.admin.Profile(t.Context(), kind, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		r, err := gzip.NewReader(bytes.NewReader(compressed))
		if err != nil {
			t.Fatal(err)
		}
		if profile, err := io.ReadAll(r); err != nil || !bytes.Contains(profile, []byte(unit)) {
			t.Errorf("the %s profile lacks %q: %v", kind, unit, err)
		}
		_, err = w.as(client.RoleOperator).Profile(t.Context(), kind, time.Second)
		wants(t, err, http.StatusForbidden, client.CodeForbidden)
	}
	_, err := w.admin.Profile(t.Context(), "block", time.Second)
	wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
	if pprof.StartCPUProfile(io.Discard) == nil { // it fails if the test itself is being profiled
		defer pprof.StopCPUProfile()
	}
	_, err = w.admin.Profile(t.Context(), client.ProfileCPU, time.Second)
	wants(t, err, http.StatusConflict, client.CodeConflict)
	if got := fmt.Sprint(counts.Profiles()); got != "map[cpu:1 goroutine:1 heap:1]" {
		t.Errorf("counted %s", got)
	}
}
