package target

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/fsm/cdrs"
	"tandem/node/client/cdrfield"
)

func TestRefusedURLs(t *testing.T) {
	for _, text := range []string{
		"postgres://u:secret@db/x", "http://db/?password=secret", "postgres:///x", "postgres://db/x?host=/run/postgresql",
		"postgres://db/x?sslmode=require&sslkey=/var/lib/tandem/pki/node.key", "postgres://db/x#?passfile=/etc/shadow", "postgres://%2Frun/x",
	} {
		if _, err := ParseURL(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestAllowedAddresses(t *testing.T) {
	open, confined := Dialer(nil), Dialer([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})
	for address, want := range map[string][2]bool{
		"10.1.2.3:1": {true, true}, "127.0.0.1:1": {true, false}, "[2001:db8::1]:1": {true, false},
		"169.254.169.254:80": {}, "[::ffff:169.254.169.254]:80": {}, "[fd00:ec2::254]:80": {}, "[fe80::1%eth0]:1": {}, "224.0.0.1:1": {}, "/run/socket": {},
	} {
		if got := [2]bool{open.Control("", address, nil) == nil, confined.Control("", address, nil) == nil}; got != want {
			t.Errorf("%s: allowed %v, want %v", address, got, want)
		}
	}
}

func TestEveryTargetObeysTheDialer(t *testing.T) {
	for kind, scheme := range map[string]string{"postgres": "postgres", "clickhouse": "http", "webhook": "http", "otlp": "http", "nats": "nats", "radius": "udp"} {
		u, _ := ParseURL(scheme + "://127.0.0.1:9")
		to, err := Open(t.Context(), Config{Type: kind, URL: u, Password: "p", Dialer: Dialer([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})})
		if err == nil {
			err = to.Write(t.Context(), Batch{Records: []Record{{CDR: &cdrs.CDR{Seq: 1}}}})
		}
		if err == nil || !strings.Contains(err.Error(), "sinks.allow") {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestWebServerIsNoClickHouse(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "internal page") }))
	defer server.Close()
	u, _ := ParseURL(server.URL)
	if _, err := Open(t.Context(), Config{Type: "clickhouse", URL: u, Dialer: Dialer(nil)}); err == nil || strings.Contains(err.Error(), "internal page") {
		t.Errorf("error %v", err)
	}
}

func TestSpansOfASlowCall(t *testing.T) {
	var got []string
	for _, s := range spansOf(&Record{CDR: &cdrs.CDR{
		Seq: 7, Started: noon, Answered: noon.Add(9 * time.Second), Ended: noon.Add(time.Minute),
		Attempts: []cdrs.Attempt{{Gateway: "a"}, {Gateway: "down", Skipped: "down"}, {Gateway: "b", Start: 4 * time.Second, Status: 200}},
	}}) {
		got = append(got, fmt.Sprint(s.Parent, "/", s.ID, " ", s.Name, " ", time.Duration(s.End-s.Start), s.Status))
	}
	if want := []string{
		"/0000000000007000 call 1m0s map[]",
		"0000000000007000/0000000000007001 INVITE a 4s map[code:2]",
		"0000000000007000/0000000000007002 INVITE b 5s map[]",
		"0000000000007000/0000000000007003 talk 51s map[]",
	}; !slices.Equal(got, want) {
		t.Errorf("spans %q", got)
	}
}

// A duration that has the same name as in the API also has the same unit.
func TestDurationWithoutUnitInItsName(t *testing.T) {
	api := cdrfield.Columns(cdrfield.API)
	c := api[slices.IndexFunc(api, func(c *cdrfield.Column) bool { return c.Name == "over_grant" })]
	v := (&Record{CDR: &cdrs.CDR{OverGrant: 1500250 * time.Microsecond}}).value(c)
	number, _ := json.Marshal(v)
	got := []string{text(v, timeLayout), string(number), postgresType(v), clickHouseType(v)}
	if want := []string{"1.50025", "1.50025", "numeric(19,6) NOT NULL", "Decimal(38,6)"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSuccessIsInTheBody(t *testing.T) {
	for _, c := range []struct{ kind, answer, want string }{
		{"otlp", `{"partialSuccess":{}}`, "<nil>"},
		{"otlp", `{"partialSuccess":{"rejectedSpans":"0","errorMessage":"a warning"}}`, "<nil>"},
		{"otlp", `{"partialSuccess":{"rejectedSpans":"3","errorMessage":"too old"}}`, "dropped up to 1 "},
		{"clickhouse", "", "<nil>"},
		{"clickhouse", "<html>Back soon</html>", "not ClickHouse"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); bytes.HasPrefix(body, []byte("EXISTS")) {
				fmt.Fprintln(w, 1)
			} else {
				fmt.Fprint(w, c.answer)
			}
		}))
		u, _ := ParseURL(server.URL)
		to, err := Open(t.Context(), Config{Type: c.kind, URL: u, Dialer: Dialer(nil)})
		must(t, err)
		if got := fmt.Sprint(to.Write(t.Context(), Batch{Records: []Record{{CDR: &cdrs.CDR{Seq: 1}}}})); !strings.Contains(got, c.want) {
			t.Errorf("%s responds %s: got %s, want %s", c.kind, c.answer, got, c.want)
		}
		must(t, to.Close())
		server.Close()
	}
}
