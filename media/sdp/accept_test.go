package sdp

import (
	"errors"
	"strings"
	"testing"
)

func TestAccept(t *testing.T) {
	known := "v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\nm=audio 4000 RTP/AVP 8 101\r\na=rtpmap:101 telephone-event/8000\r\n"
	offer := func(m, rest string) string {
		return "v=0\r\no=- 2 2 IN IP4 192.0.2.2\r\ns=-\r\nc=IN IP4 192.0.2.2\r\nt=0 0\r\nm=audio 5000 " + m + "\r\n" + rest
	}
	for _, tt := range []struct{ name, offer, want string }{
		{"what both have", offer("RTP/AVP 0 8 101", "a=rtpmap:101 telephone-event/8000\r\na=sendonly\r\n"), "m=audio 5000 RTP/AVP 8 101\r\na=rtpmap:101 telephone-event/8000\r\na=recvonly\r\n"},
		{"on hold by the other side", offer("RTP/AVP 8", "a=recvonly\r\n"), "a=sendonly\r\n"},
		{"no codec in common", offer("RTP/AVP 0", ""), ""},
	} {
		got, err := Accept([]byte(tt.offer), []byte(known))
		if tt.want == "" && !errors.Is(err, ErrNoAudio) || tt.want != "" && !strings.HasSuffix(string(got), tt.want) {
			t.Errorf("%s: %v\n%s", tt.name, err, got)
		}
	}
}
