package lookup

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/node/host/vault"
)

func running(t *testing.T) *Client {
	passwords, err := vault.New(make([]byte, 32))
	if err != nil {
		t.Fatal(err)
	}
	c := New(nil, nil, passwords, nil, nil)
	var run sync.WaitGroup
	run.Go(func() { _ = c.Run(t.Context()) })
	t.Cleanup(run.Wait)
	return c
}

func (c *Client) says(l directory.Lookup, caller, callee string) string {
	result := make(chan directory.LookupAnswer, 1)
	c.Ask([]directory.Question{{Lookup: l, Caller: caller, Callee: callee}}, func(all []directory.LookupAnswer) { result <- all[0] })
	a := <-result
	if a.Blocked {
		return "blocked"
	}
	return a.Routing + a.Failure
}

func TestHTTP(t *testing.T) {
	wrong := errAnswer.Error()
	cases := map[string]struct {
		status     int
		body, want string
	}{
		"1": {200, "+4477\n", "4477"}, "2": {200, `{"rn":"4477"}`, "4477"}, "3": {200, `{"LRN":4477,"ocn":"x"}`, "4477"},
		"4": {200, `{"rn":null}`, ""}, "5": {204, "", ""}, "6": {200, "6", ""}, "7": {200, `{"block":true}`, "blocked"},
		"8": {200, `{"error":"no credit"}`, wrong}, "9": {200, "<html>", wrong}, "10": {200, "-1", wrong}, "11": {200, "44#", wrong},
		"12": {200, strings.Repeat(" ", maxAnswer) + "1", wrong}, "13": {302, "", "HTTP status 302"}, "14": {404, "", "HTTP status 404"},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization") + r.FormValue("key"); got != "Bearer a&b" && got != "a&b" {
			t.Errorf("password %q", got)
		}
		w.Header().Set("Location", "/?n=1")
		w.WriteHeader(cases[r.FormValue("n")].status)
		fmt.Fprint(w, cases[r.FormValue("n")].body)
	}))
	defer server.Close()
	c := running(t)
	for _, path := range []string{"/?n={callee}", "/?n={callee}&key={password}"} {
		l := directory.Lookup{ID: "lrn", URL: server.URL + path, Timeout: time.Minute}
		owner, sealed := l.Sealed()
		*sealed = c.vault.Seal(owner, "a&b")
		for callee, tc := range cases {
			if got := c.says(l, "", callee); got != tc.want {
				t.Errorf("%.30q: %q, want %q", tc.body, got, tc.want)
			}
		}
	}
}

// North American services leave out the country code, and repeat a number that is not ported.
func TestRoutingNumberIsInternational(t *testing.T) {
	for body, want := range map[string]string{
		`{"lrn":"2125550199"}`: "12125550199", `{"lrn":2125550199.0}`: "12125550199", `{"rn":"+1 212-555-0199"}`: "12125550199",
		"2125550123": "", "12125550123": "", "212612345678": number.ErrAbroad.Error(), `{"lrn":2.12555E+9}`: errAnswer.Error(),
		`{"rn":"212612345678","block":true}`: "blocked",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
		c, l := running(t), directory.Lookup{URL: server.URL + "/{callee}", Timeout: time.Minute}
		if asked, cached := c.says(l, "", "12125550123"), c.says(l, "", "12125550123"); asked != want || cached != want {
			t.Errorf("%s: %q and then %q, want %q", body, asked, cached, want)
		}
		server.Close()
	}
}

func TestCache(t *testing.T) {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) == 1 {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, asked.Load())
	}))
	defer server.Close()
	c, l := running(t), directory.Lookup{URL: server.URL + "/{callee}", Timeout: time.Minute}
	byCaller, brief := l, l
	byCaller.URL, brief.Cache = server.URL+"/{caller}", time.Nanosecond
	got := []string{
		c.says(l, "10", "44"), c.says(l, "10", "44"), c.says(l, "11", "44"), c.says(l, "10", "45"), c.says(brief, "10", "44"),
		c.says(byCaller, "10", "44"), c.says(byCaller, "10", "45"), c.says(byCaller, "11", "44"),
	}
	if want := "HTTP status 403,2,2,3,4,5,5,6"; strings.Join(got, ",") != want {
		t.Errorf("%q, want %s", got, want)
	}
}

func TestSlowServer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer server.Close()
	l := directory.Lookup{ID: "slow", URL: server.URL + "/{callee}", Timeout: 20 * time.Millisecond}
	if got := running(t).says(l, "", "44"); got != "no answer within 20ms" {
		t.Error(got)
	}
	c := New(nil, nil, nil, nil, nil) // it does not run, so all calls wait
	for range maxWaiting {
		c.Ask([]directory.Question{{Lookup: l}}, func([]directory.LookupAnswer) { t.Error("refused below the bound") })
	}
	if got := c.says(l, "", "44"); !strings.Contains(got, "waiting for lookups") || c.Counts()[Outcome{"slow", "overloaded"}] != 1 || c.Waiting() != maxWaiting {
		t.Errorf("%q, %v", got, c.Counts())
	}
}

// enumServer returns a lookup whose DNS server sends the result of reply, unless that is nil.
func enumServer(t *testing.T, reply func(*dns.Msg) *dns.Msg) directory.Lookup {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		if m := reply(q); m != nil {
			if err := w.WriteMsg(m); err != nil {
				t.Error(err)
			}
		}
	})}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.ActivateAndServe() }) // it ends with an error when conn is closed
	t.Cleanup(func() { conn.Close(); serving.Wait() })
	return directory.Lookup{URL: "enum://" + conn.LocalAddr().String() + "/e164.test", Timeout: time.Minute}
}

func TestENUM(t *testing.T) {
	zone := map[string][]string{ // the last one is preferred
		"1.4.e164.test.": {`!^.*$!tel:+41;npdi;rn=+1!`, `!^(.*)$!tel:\\1;npdi;rn=+1-215-555!`},
		"2.4.e164.test.": {`#^.*$#sip:+42;rn=5566;rn-context=+44;npdi@gw.example;user=phone#`},
		"3.4.e164.test.": {`!^.*$!tel:+43;npdi!`, ``},
	}
	c, l := running(t), enumServer(t, func(q *dns.Msg) *dns.Msg {
		name := q.Question[0].Name
		reply := new(dns.Msg).SetRcode(q, map[byte]int{'4': dns.RcodeNameError, '5': dns.RcodeRefused}[name[0]])
		for i, rule := range zone[name] {
			head := dns.RR_Header{Name: name, Rrtype: dns.TypeNAPTR, Class: dns.ClassINET}
			reply.Answer = append(reply.Answer, &dns.NAPTR{Hdr: head, Order: uint16(9 - i), Flags: "u", Service: "E2U+pstn:tel", Regexp: rule, Replacement: "."})
		}
		return reply
	})
	for callee, want := range map[string]string{"41": "1215555", "42": "445566", "43": "", "44": "", "45": "DNS status REFUSED"} {
		if got := c.says(l, "", callee); got != want {
			t.Errorf("%s: %q, want %q", callee, got, want)
		}
	}
}
