package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/node/api/panel"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

// A panic gives one error with an ID that is in the log, and the client asks no other node.
func TestPanicAnswers500(t *testing.T) {
	var reported atomic.Pointer[contain.Panic]
	var long, asked atomic.Bool
	w := newWorldAt(t, fsm.Level, func(c *Config) {
		c.Logger = contain.Logger(c.Logger, reported.Store)
		c.Hosts = func(ctx context.Context, _ client.HostQuery) []client.Host {
			if long.Load() {
				_ = cdr.Progress(ctx)(1, 2)
			}
			panic("planted")
		}
	})
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Store(true) }))
	defer other.Close()
	c, err := client.New(client.Config{Addrs: []string{w.url, other.URL}, Token: w.token(client.RoleAdmin)})
	if err != nil {
		t.Fatal(err)
	}
	for _, framed := range []bool{false, true} {
		long.Store(framed)
		_, _, err := c.Watched(client.Watcher{Timeout: time.Minute, Progress: func(_, _ uint64) {}}).Raw(t.Context(), http.MethodGet, "/hosts", "", nil)
		p, ok := errors.AsType[*client.Problem](err)
		if !ok || p.Status != http.StatusInternalServerError || p.ErrorID == "" || !strings.Contains(p.Detail, p.ErrorID) || asked.Load() {
			t.Fatalf("framed: %v: got %#v; another node was asked: %v", framed, err, asked.Load())
		}
		if !strings.Contains(reported.Load().Error(), p.ErrorID) || !strings.Contains(w.logs.String(), `"error_id":"`+p.ErrorID) {
			t.Errorf("the ID %s is missing from the report %v or from the log", p.ErrorID, reported.Load())
		}
	}
}

// A panel gets the ID of a panic too, in a response that it can read.
func TestPanicInThePanel(t *testing.T) {
	var reported *contain.Panic
	listener := panel.New(panel.Config{
		Allow: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}, Token: func() (string, error) { panic("planted") },
		Admitted: func(context.Context) {}, Logger: contain.Logger(slog.New(slog.DiscardHandler), func(p *contain.Panic) { reported = p }),
	})
	out := httptest.NewRecorder()
	listener.ServeHTTP(out, httptest.NewRequest(http.MethodPost, "/external/server/GetCustomer", strings.NewReader(askAcme)))
	var got struct {
		RetCode   int
		Exception string
	}
	noError(t, json.Unmarshal(out.Body.Bytes(), &got))
	id, _, _ := strings.Cut(fmt.Sprint(reported.Value), ":")
	if out.Code != http.StatusInternalServerError || got.RetCode != -90005 || !strings.Contains(got.Exception, "("+id+")") {
		t.Errorf("got %d %s for %v", out.Code, out.Body, reported)
	}
}
