package lookup

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/fsm/ivr"
)

func TestAskService(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/redirect":
			http.Redirect(w, r, "/sales", http.StatusFound)
		case "/slow":
			<-r.Context().Done()
		case "/long":
			_, _ = io.WriteString(w, "1"+strings.Repeat(" ", maxAnswer))
		default:
			_, _ = io.WriteString(w, r.URL.Path[1:]+"\n")
		}
	}))
	defer server.Close()
	c := New(nil, nil, nil, nil, nil)
	defer c.http.CloseIdleConnections()
	for path, want := range map[string]string{"/sales": "sales", "/a,b": "", "/redirect": "", "/long": "", "/slow": ""} {
		e := &ivr.Queries{URL: server.URL + path, Timeout: time.Minute}
		if path == "/slow" {
			e.Timeout = time.Millisecond
		}
		if got, ok := c.askService(t.Context(), e); got != want || ok != (want != "") {
			t.Errorf("%s: got %q and %v, want %q", path, got, ok, want)
		}
	}
}
