package siptest

import (
	"cmp"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestViolations changes a valid SDP, and checks it both as an answer to the original and as its successor.
func TestViolations(t *testing.T) {
	const original = "v=0\r\no=- 7 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\nm=audio 4000 RTP/SAVP 8 101\r\n" +
		"a=rtpmap:101 telephone-event/8000\r\na=crypto:1 " + suite + " inline:key\r\na=inactive\r\nm=image 0 udptl t38\r\n"
	first, err := parse(original)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ from, to, want string }{
		{"4000", "4002", ""},
		{"o=- 7", "o=- 8", "origin has changed"},
		{"7 2", "7 0", "version 0 follows"},
		{"m=image 0 udptl t38\r\n", "", "was removed"},
		{"event/8000", "event/48000", "payload type 101 has changed"},
		{"8 101", "8 101 101", "listed twice"},
		{"8 101", "0 101", "none of the offered codecs"},
		{"SAVP", "AVP", "answered with RTP/AVP"},
		{"crypto:1", "crypto:2", "crypto tag"},
		{"inactive", "sendonly", "answered with sendonly"},
		{"image 0", "image 6", "disabled stream"},
		{"4000", "0", "rejects every stream"},
	} {
		next, err := parse(strings.Replace(strings.Replace(original, "7 1", "7 2", 1), c.from, c.to, 1))
		if err == nil {
			err = cmp.Or(first.checkSuccessor(next), checkAnswer(first.sections, next.sections))
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q instead of %q: got %v, want %q", c.to, c.from, err, c.want)
		}
	}
}
