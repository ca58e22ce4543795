package panel

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/node/client"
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

// answerWith returns the response to [cdrRequest] from an API that has the given CDRs.
func answerWith(t *testing.T, cdrs ...client.CDR) string {
	out := httptest.NewRecorder()
	newHandler(func(w http.ResponseWriter, r *http.Request) {
		from, _ := time.Parse(time.RFC3339, r.FormValue("from"))
		to, _ := time.Parse(time.RFC3339, r.FormValue("to"))
		found := slices.DeleteFunc(slices.Clone(cdrs), func(c client.CDR) bool { return c.Ended.Before(from) || !c.Ended.Before(to) })
		if err := json.NewEncoder(w).Encode(client.List[client.CDR]{Items: found}); err != nil {
			t.Error(err)
		}
	}).ServeHTTP(out, cdrRequest())
	return out.Body.String()
}

func TestCorrectionAcrossMidnight(t *testing.T) {
	for day, inside := range map[int]int{1: 5, 94: -5} { // the first and the last midnight of the period
		at := func(second int) client.Time {
			return client.Time{Time: time.Date(2026, 1, day, 0, 0, second, 0, time.UTC)}
		}
		first := client.CDR{Seq: 7, Account: "acme", Answered: at(-30), Ended: at(inside), Booked: at(10)}
		second := first
		second.Seq, second.Amends, second.Ended = 9, 7, at(-inside)
		if got := answerWith(t, first); !strings.Contains(got, "flowNo") {
			t.Errorf("day %d lacks the call: %s", day, got)
		}
		if got := answerWith(t, second, first); !strings.Contains(got, `[],"retCode":0`) {
			t.Errorf("day %d shows the replaced CDR: %s", day, got)
		}
	}
}

func TestAmountsOfCDRs(t *testing.T) {
	c := client.CDR{Seq: 1, Account: "acme", Fee: 5e6, Tax: 1e6, Cost: 2e6, CostTax: 1e6, Currency: "USD", CostCurrency: "USD"}
	c.Ended.Time = time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)
	if got := answerWith(t, c); !strings.Contains(got, `"fee":6.00`) || !strings.Contains(got, `"agentFee":3.00`) {
		t.Errorf("the taxes are missing: %s", got)
	}
	c.CostCurrency = "EUR"
	if got := answerWith(t, c); strings.Contains(got, `"agentFee"`) || !strings.Contains(got, `"3.00 EUR"`) {
		t.Errorf("the other currency is not marked: %s", got)
	}
}
