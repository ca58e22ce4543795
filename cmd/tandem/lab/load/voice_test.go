package load

import (
	"strings"
	"testing"
)

func TestAnswerNeedsAnOfferedCodec(t *testing.T) {
	for formats, accepted := range map[string]bool{"111 110": false, "18 80": false, "111 8 110": true, "0": true} {
		offer := strings.Replace("v=0\r\nc=IN IP4 127.0.0.1\r\nm=audio 4000 RTP/AVP FORMATS\r\n", "FORMATS", formats, 1)
		if _, err := (&phone{agent: &agent{}}).answerOffer(newLeg("call"), []byte(offer)); (err == nil) != accepted {
			t.Errorf("an offer of %s: %v", formats, err)
		}
	}
}
