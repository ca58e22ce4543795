package live

import (
	"net/netip"
	"strings"
	"testing"
)

// TestRules checks that all drop rules are in one nftables table, which is deleted together with the last rule.
func TestRules(t *testing.T) {
	a, b := netip.MustParseAddr("127.0.0.11"), netip.MustParseAddr("127.0.0.12")
	text := rules(map[cut]int{{a, b, 100}: 1, {b, a, 5}: 2})
	for _, want := range []string{
		"out ip saddr 127.0.0.11 ip daddr 127.0.0.12 counter drop\n",
		"out ip saddr 127.0.0.12 ip daddr 127.0.0.11 numgen random mod 100 < 5 counter drop\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
	if got := rules(nil); got != "add table inet tandem_chaos\ndelete table inet tandem_chaos\n" {
		t.Errorf("without cuts: %q", got)
	}
}
