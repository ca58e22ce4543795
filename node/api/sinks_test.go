package api

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/client"
)

func TestSinkKeepsItsPassword(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	settings := client.SinkSettings{Type: exports.SinkPostgres, URL: "postgres://db/cdr", Username: "u", Password: "open sesame"}
	if k, _, err := w.admin.PutSink(ctx, "db", settings); err != nil || !k.HasPassword || k.Password != "" {
		t.Fatalf("%+v, %v", k, err)
	}
	for _, role := range []string{client.RoleOperator, client.RoleBilling, client.RoleRouting} {
		_, _, err := w.as(role).PutSink(ctx, "mine", settings)
		wants(t, err, http.StatusForbidden, client.CodeForbidden)
		_, err = w.as(role).SeekSink(ctx, "db", "now")
		wants(t, err, http.StatusForbidden, client.CodeForbidden)
	}
	for _, patch := range []client.Patch{{"url": "postgres://thief/cdr"}, {"url": "postgres://u:open@db/cdr", "password": "x"}} {
		if _, _, err := w.admin.PatchSink(ctx, "db", patch); err == nil || !strings.Contains(err.Error(), "password") {
			t.Errorf("%v: %v", patch, err)
		}
	}
	if _, _, err := w.admin.PatchSink(ctx, "db", client.Patch{"url": "postgres://new/cdr", "password": "open sesame"}); err != nil {
		t.Error(err)
	}
	w.View(func(s *fsm.State) {
		var b bytes.Buffer
		if _, err := s.Snapshot().WriteTo(&b); err != nil || strings.Contains(b.String(), "sesame") {
			t.Errorf("the state shows the password, or %v", err)
		}
	})
}

func TestSeekSink(t *testing.T) {
	w := newWorld(t)
	w.must(&fsm.Put{Record: &exports.Sink{ID: "s", Type: exports.SinkFile, Node: "n1"}})
	for range 3 {
		w.must(&calls.Refused{Reason: core.EndBlocked, Count: 1})
	}
	for to, backlog := range map[string]uint64{"oldest": 3, "now": 0, "2": 2, "2026-11-21": 3} {
		if done, err := w.admin.SeekSink(t.Context(), "s", to); err != nil || done.Count != backlog {
			t.Errorf("%s: %+v, %v", to, done, err)
		}
	}
	for _, to := range []string{"", "5", "2027-11-21", "1099511627778"} { // a typing error must not skip the backlog
		if _, err := w.admin.SeekSink(t.Context(), "s", to); err == nil {
			t.Errorf("%q is accepted", to)
		}
	}
}

func TestStreamsAreBoundedAndEndWithTheirToken(t *testing.T) {
	w := newWorld(t)
	token, begin := w.token(client.RoleOperator), w.feed.End()
	w.business()
	open := func() *http.Response {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, w.url+client.Prefix+"/events?topics=balance,phone", nil)
		req.Header.Set("Authorization", "Bearer "+token)
		req.Header.Set("Last-Event-ID", begin.String())
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { res.Body.Close() })
		return res
	}
	var last *http.Response
	for range maxStreams {
		last = open()
	}
	if res := open(); res.StatusCode != http.StatusTooManyRequests {
		t.Errorf("one stream too many: %s", res.Status)
	}
	w.must(&fsm.Delete{Entity: core.SubjectToken, ID: w.tokens[client.RoleOperator].ID})
	if text, err := io.ReadAll(last.Body); err != nil || !strings.Contains(string(text), `"type":"balance.changed"`) {
		t.Errorf("%s, %v", text, err)
	}
}
