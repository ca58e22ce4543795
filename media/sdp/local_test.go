package sdp

import (
	"net/netip"
	"strings"
	"testing"
)

func TestAgreedOffer(t *testing.T) {
	host := netip.MustParseAddr("192.0.2.1")
	own := append(sessionLines(host), "m=audio 4000 RTP/AVP 9 18 8 96\r\na=fmtp:18 annexb=no\r\na=rtpmap:96 telephone-event/8000\r\na=sendonly\r\n"...)
	ours := append(sessionLines(host), "m=audio 5000 RTP/AVP 0 8 18\r\n"...)
	for preferred, want := range map[string]string{"G729": "18 96\r\na=fmtp:18 annexb=no", "G722": "8 96"} {
		got, err := AgreedOffer(host, own, ours, preferred)
		if !strings.HasSuffix(string(got), "RTP/AVP "+want+"\r\na=rtpmap:96 telephone-event/8000\r\na=sendrecv\r\n") {
			t.Errorf("%s: %v\n%s", preferred, err, got)
		}
	}
}
