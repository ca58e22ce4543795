package outbound

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"tandem/fsm/core"
	"tandem/node/host/retry"
)

func TestPolicies(t *testing.T) {
	lab, _ := core.ParsePrefix("10.9.0.0/16")
	policies := map[string]Policy{"usual": nil, "only": Only([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, "a setting"), "public": Public([]core.Prefix{lab})}
	for addresses, allowing := range map[string]string{
		"198.51.100.1 2001:db8::1 ::ffff:198.51.100.1":                                 "usual public",
		"127.0.0.1 172.16.0.1 192.168.0.1 100.64.0.1 ::1 64:ff9b::a00:1 2002:a00:1::1": "usual",
		"10.0.0.1 ::ffff:10.0.0.1":                                                     "usual only",
		"10.9.0.1":                                                                     "usual only public",
		"169.254.169.254 ::ffff:169.254.169.254 100.100.100.200 fd00:ec2::254 fe80::1 fe80::1%eth0 0.0.0.0 :: 224.0.0.1": "",
	} {
		for text := range strings.FieldsSeq(addresses) {
			for name, policy := range policies {
				if err := (Config{Policy: policy}).check(netip.MustParseAddr(text)); errors.Is(err, ErrForbidden) == strings.Contains(allowing, name) {
					t.Errorf("%s under the policy %s: %v", text, name, err)
				}
			}
		}
	}
}

func TestTransportObeysItsPolicy(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the server was contacted") }))
	defer server.Close()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
	for _, proxy := range []bool{false, true} {
		if _, err := Transport(Config{Policy: Public(nil), Proxy: proxy}).RoundTrip(req); !errors.Is(err, ErrForbidden) || Broken(err) {
			t.Errorf("got %v", err)
		}
	}
}

// script is a server that gives each of its answers once, and then succeeds.
type script struct {
	answers []string
	bodies  string
}

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	s.bodies += string(body)
	answer := "200"
	if len(s.answers) > 0 {
		answer, s.answers = s.answers[0], s.answers[1:]
	}
	res := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody}
	switch status, pause, _ := strings.Cut(answer, "+"); status {
	case "dial", "read":
		return nil, &net.OpError{Op: status, Err: syscall.ECONNRESET}
	case "cut":
		res.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
	case "long":
		res.Body = io.NopCloser(strings.NewReader("too long"))
	default:
		res.StatusCode, _ = strconv.Atoi(status)
		res.Header.Set("Retry-After", pause)
	}
	return res, nil
}

func TestPatient(t *testing.T) {
	for _, c := range []struct {
		answers  string
		once     bool
		want     string
		attempts int
		least    time.Duration
	}{
		{"503 read cut", false, "200", 4, 0},
		{"500 502 504 429", false, "429", 4, 0},
		{"429+3", false, "200", 2, 3 * time.Second},
		{"429+60", false, "429", 1, 0},
		{"404", false, "404", 1, 0},
		{"long", false, "too large", 1, 0},
		{"dial 503 429", true, "200", 4, 0},
		{"504", true, "504", 1, 0},
		{"read", true, "reset", 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			server, began := &script{answers: strings.Fields(c.answers)}, time.Now()
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://example.com", strings.NewReader("x"))
			res, err := Patient{Next: server, Plan: retry.ForPerson(), MaxBody: 4, Once: c.once}.RoundTrip(req)
			got := fmt.Sprint(err)
			if err == nil {
				got = strconv.Itoa(res.StatusCode)
			}
			if !strings.Contains(got, c.want) || len(server.bodies) != c.attempts || time.Since(began) < c.least {
				t.Errorf("%s: got %s after %d attempts and %v", c.answers, got, len(server.bodies), time.Since(began))
			}
		})
	}
}
