//go:build !race

package sdp

import (
	"net/netip"
	"testing"
)

// The race detector makes a growing buffer allocate twice.
func TestAllocations(t *testing.T) {
	body := []byte(offerOf("m=audio 6000 RTP/AVP 8 101", "a=rtpmap:101 telephone-event/8000", "a=rtcp:6001"))
	d, _ := Parse(body)
	for name, c := range map[string]struct {
		most float64
		run  func()
	}{
		"Parse":   {5, func() { _, _ = Parse(body) }},
		"Rewrite": {1, func() { _, _ = d.Rewrite(Rewriting{Local: netip.MustParseAddrPort("203.0.113.1:20000")}) }},
		"Repair":  {0, func() { Repair(d, d) }},
	} {
		if n := testing.AllocsPerRun(20, c.run); n > c.most || len(d.Media) != 1 {
			t.Errorf("%s allocates %v times for %d streams, want at most %v", name, n, len(d.Media), c.most)
		}
	}
}
