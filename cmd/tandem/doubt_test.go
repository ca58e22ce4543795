package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// No command may claim that money was not booked, or that a call was not placed, unless the cluster has said so.
func TestUnknownOutcomes(t *testing.T) {
	const timeout, noLeader, rejected = `{"code":"not-committed"}`, `{"code":"no-leader"}`, `{"code":"conflict","index":7}`
	check := func(command, response string, doubts bool) {
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, response)
		}))
		defer srv.Close()
		if out, code := run(srv.URL, strings.Fields(command)...); code == 0 || strings.Contains(out, " may ") != doubts {
			t.Errorf("%s gets %s: exit %d:\n%s", command, response, code, out)
		}
	}
	keyed := []string{
		"account topup acme 100", "account package buy acme p100", "account zero acme --yes", "invoice create --account acme",
		"invoice credit 7 --reason error --yes", "calls originate 4930123456 --account acme", "calls transfer 7 4930123456",
	}
	for _, command := range append(keyed, "account card redeem acme 123456", "account online-payment assign 7 acme", "gateway test out 4930123456") {
		check(command, timeout, true)
		check(command, noLeader, false)
	}
	for _, command := range keyed {
		check(command+" --key earlier", noLeader, true)
		check(command+" --key earlier", rejected, false)
		check(command+" --key earlier", `{"code":"key-reused"}`, false)
	}
}
