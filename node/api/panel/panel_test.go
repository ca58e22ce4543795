package panel

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// The tests with the real API and state machine are in the parent package.

func newHandler(api http.HandlerFunc) *Handler {
	return New(Config{
		API: api, Allow: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/30")}, Zone: time.UTC,
		Token: func() (string, error) { return "token", nil }, Admitted: func(context.Context) {},
	})
}

func cdrRequest() *http.Request {
	const body = `{"accounts":["acme"],"beginTime":"20260101","endTime":"20260403"}`
	return httptest.NewRequest(http.MethodPost, pathPrefix+"GetCdr", strings.NewReader(body))
}

func TestOnlyPanelsAreAdmitted(t *testing.T) {
	for _, tt := range []struct {
		method, from, header, value string
		want                        result
	}{
		{"POST", "192.0.2.3:1", "User-Agent", "Mozilla/5.0", succeeded},
		{"POST", "[::ffff:192.0.2.1]:1", "Content-Type", "text/html", succeeded},
		{"POST", "192.0.2.4:1", "X-Forwarded-For", "192.0.2.1", unlisted},
		{"POST", "", "Forwarded", "for=192.0.2.1", unlisted},
		{"POST", "192.0.2.1:1", "Origin", "null", browser},
		{"POST", "192.0.2.1:1", "Origin", "http://example.com", browser}, // the request's own host
		{"POST", "192.0.2.1:1", "Sec-Fetch-Site", "cross-site", browser},
		{"GET", "192.0.2.1:1", "Accept", "image/png", unsupported},
	} {
		reached := false
		h := newHandler(func(w http.ResponseWriter, _ *http.Request) {
			reached = true
			fmt.Fprint(w, "{}")
		})
		r := cdrRequest()
		r.Method, r.RemoteAddr = tt.method, tt.from
		r.Header.Set(tt.header, tt.value)
		h.ServeHTTP(httptest.NewRecorder(), r)
		if h.Totals()[[2]string{"GetCdr", string(tt.want)}] != 1 || reached != (tt.want == succeeded) {
			t.Errorf("%+v: counted %v, reached the API: %t", tt, h.Totals(), reached)
		}
	}
}

func TestSlowRequestsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHandler(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Minute)
			fmt.Fprint(w, `{"next":"endless"}`)
		})
		var panels sync.WaitGroup
		for range maxRunning + 1 {
			panels.Go(func() { h.ServeHTTP(httptest.NewRecorder(), cdrRequest()) })
		}
		panels.Wait()
		if want := (map[[2]string]uint64{{"GetCdr", "busy"}: 1, {"GetCdr", "timeout"}: maxRunning}); !maps.Equal(h.Totals(), want) {
			t.Errorf("got %v, want %v", h.Totals(), want)
		}
	})
}

func TestCorrectedAndMissingCDRs(t *testing.T) {
	h := newHandler(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("cursor") {
			fmt.Fprint(w, `{"partial":true}`)
			return
		}
		fmt.Fprint(w, `{"next":"2","items":[{"seq":9,"amends":7,"account":"acme","fee":"1"},{"seq":7,"account":"acme","fee":"2"}]}`)
	})
	out := httptest.NewRecorder()
	h.ServeHTTP(out, cdrRequest())
	for _, want := range []string{`"flowNo":7`, `"fee":`, `"fee":1.00`, `"retCode":-90004`} {
		if strings.Count(out.Body.String(), want) != 1 {
			t.Errorf("want %s once in %s", want, out.Body)
		}
	}
}
