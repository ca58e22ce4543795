package aws

import (
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"tandem/node/host/config"
)

// Two Elastic IPs must never get the same private address, because the second association would displace the first.
func TestChoose(t *testing.T) {
	public := func(n byte) netip.Addr { return netip.AddrFrom4([4]byte{203, 0, 113, n}) }
	private := func(n byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, n}) }
	d := New(config.AWS{}, private(9))
	expect := func(why string, n byte, reserve bool, want netip.Addr) {
		t.Helper()
		usable := []netip.Addr{private(1), private(2), private(3), private(4)}
		if got := d.choose(public(n), usable, []association{{Public: public(7), Private: private(1)}}, reserve); got != want {
			t.Errorf("%s: got %v, want %v", why, got, want)
		}
	}
	expect("an associated address is skipped", 5, false, private(2))
	expect("a check reserves nothing", 1, true, private(2))
	expect("a pending association is respected", 2, true, private(3))
	expect("a retry keeps its address", 1, true, private(2))
	expect("a restart keeps the association", 7, true, private(1))
	delete(d.active, public(1))
	expect("an unused address comes before a released one", 3, true, private(4))
	expect("a released address is the last resort", 4, true, private(2))
	expect("all are taken", 1, true, netip.Addr{})
}

func TestDecode(t *testing.T) {
	failure := func(code string) string {
		return "<Response><Errors><Error><Code>" + code + "</Code><Message>why</Message></Error></Errors></Response>"
	}
	for _, tt := range []struct {
		status     int
		body, want string
	}{
		{412, failure("DryRunOperation"), ""},
		{400, failure("RequestExpired"), "have expired"},
		{403, failure("UnauthorizedOperation"), "IAM policy"},
		{503, failure("RequestLimitExceeded"), `RequestLimitExceeded: "why"`},
		{502, "<html></html>", "HTTP status 502"},
		{200, "<a>" + strings.Repeat(" ", maxResponse) + "</a>", "unexpected EOF"},
	} {
		err := decode(&http.Response{StatusCode: tt.status, Body: io.NopCloser(strings.NewReader(tt.body))}, &struct{}{})
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("status %d: got %v, want %q", tt.status, err, tt.want)
		}
	}
}
