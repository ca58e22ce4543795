package lookup

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"tandem/fsm/directory"
	"tandem/fsm/ivr"
)

// flaky returns the URL of a server that gives each answer once, and then repeats the last. An answer is a status of 500 or
// more, "drop" for a broken connection, or a body.
func flaky(t *testing.T, answers ...string) string {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		answer := answers[min(int(asked.Add(1)), len(answers))-1]
		if status, _ := strconv.Atoi(answer); status/100 == 5 {
			w.WriteHeader(status)
		} else if answer == "drop" {
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, answer)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestTemporaryHTTPFailureIsNoAnswer(t *testing.T) {
	for want, answers := range map[string][]string{
		"4477,4477":                          {"503", "drop", "4477"},
		"HTTP status 502,4477":               {"502", "502", "502", "4477"},
		"the response reports an error,4477": {`{"lrn":null,"error":"database timeout"}`, "4477"},
		"the response reports an error,":     {`{"block":false,"error":{"code":7}}`, ""},
		"4466,4477":                          {`{"lrn":"4466","error":"from a stale copy"}`, "4477"},
		",":                                  {`{"lrn":null,"error":false}`, "4477"},
	} {
		c, l := running(t), directory.Lookup{URL: flaky(t, answers...) + "/{callee}", Timeout: time.Minute}
		if got := c.says(l, "", "44") + "," + c.says(l, "", "44"); got != want {
			t.Errorf("%s: got %q, want %q", answers, got, want)
		}
	}
}

func TestMenuRepeatsOnlyADeclinedRequest(t *testing.T) {
	for first, want := range map[string]string{"503": "sales", "504": "", "drop": ""} {
		c, q := running(t), &ivr.Queries{URL: flaky(t, "welcome", first, "sales"), Timeout: time.Minute}
		c.askService(t.Context(), q) // net/http would repeat a request whose reused connection breaks
		if got, _ := c.askService(t.Context(), q); got != want {
			t.Errorf("after %s: got %q, want %q", first, got, want)
		}
	}
}

func TestTemporaryDNSFailureIsNoAnswer(t *testing.T) {
	var asked atomic.Int32
	c, l := running(t), enumServer(t, func(q *dns.Msg) *dns.Msg {
		reply := new(dns.Msg).SetRcode(q, dns.RcodeServerFailure)
		switch asked.Add(1) {
		case 1:
			return nil // the datagram is lost
		case 3:
			head := dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeNAPTR, Class: dns.ClassINET}
			reply.Rcode, reply.Answer = dns.RcodeSuccess, []dns.RR{&dns.NAPTR{Hdr: head, Service: "E2U+pstn:tel", Regexp: "!^.*$!tel:+44;rn=+4477!", Replacement: "."}}
		}
		return reply
	})
	if got := c.says(l, "", "44") + "," + c.says(l, "", "45"); got != "4477,DNS status SERVFAIL" {
		t.Errorf("got %q", got)
	}
}

func TestTemporarySIPFailureIsNoAnswer(t *testing.T) {
	var first string
	url, _ := redirectServer(t, func(request string) string {
		if first = cmp.Or(first, request); request == first {
			return "500 Server Error"
		}
		return "302 Moved\r\nContact: <sip:+4477@x>"
	})
	if got := running(t).says(directory.Lookup{URL: url, Timeout: time.Minute}, "10", "44"); got != "4477" {
		t.Errorf("got %q", got)
	}
}
