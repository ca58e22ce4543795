package sdp

import (
	"errors"
	"strings"
	"testing"
)

// The repaired answer has the same m= lines as its offer, whatever the peer has sent (RFC 3264 section 6).
func TestMatch(t *testing.T) {
	session := []string{"v=0", "o=- 1 1 IN IP4 198.51.100.1", "s=-", "c=IN IP4 198.51.100.1", "t=0 0"}
	body := func(lines ...string) []byte {
		return []byte(strings.Join(append(session[:len(session):len(session)], lines...), "\r\n") + "\r\n")
	}
	const (
		audio, video, fax = "m=audio 6000 RTP/AVP 8 101", "m=video 6002 RTP/AVP 96", "m=image 6004 udptl t38"
		secure            = "m=audio 6000 RTP/SAVP 8 101"
		h264              = "a=rtpmap:96 H264/90000"
		events            = "a=rtpmap:101 telephone-event/8000"
	)
	for name, tc := range map[string]struct{ offer, answer, want []string }{
		"as offered":             {[]string{audio, video, h264}, []string{audio, events, "m=video 0 RTP/AVP 96"}, []string{audio, events, "m=video 0 RTP/AVP 96"}},
		"shorter":                {[]string{audio, video, h264, fax}, []string{audio, events}, []string{audio, events, "m=video 0 RTP/AVP 96", "m=image 0 udptl t38"}},
		"the first is missing":   {[]string{video, h264, audio}, []string{audio}, []string{"m=video 0 RTP/AVP 96", audio}},
		"longer":                 {[]string{audio}, []string{audio, fax}, []string{audio}},
		"in another order":       {[]string{audio, fax}, []string{"m=image 0 udptl t38", audio}, []string{audio, "m=image 0 udptl t38"}},
		"one of two profiles":    {[]string{audio, secure}, []string{secure}, []string{"m=audio 0 RTP/AVP 8 101", secure}},
		"the other of two":       {[]string{secure, audio}, []string{audio}, []string{"m=audio 0 RTP/SAVP 8 101", audio}},
		"without feedback":       {[]string{"m=audio 6000 RTP/AVPF 8"}, []string{audio}, []string{audio}},
		"encrypted unasked":      {[]string{audio}, []string{secure}, []string{"m=audio 0 RTP/AVP 8 101"}},
		"refused before":         {[]string{audio, "m=video 0 RTP/AVP 96", h264}, []string{audio, video, h264}, []string{audio, "m=video 0 RTP/AVP 96"}},
		"no codec in common":     {[]string{audio, events}, []string{"m=audio 6000 RTP/AVP 0 101", events}, []string{"m=audio 0 RTP/AVP 8 101"}},
		"other payload type":     {[]string{"m=audio 6000 RTP/AVP 97", "a=rtpmap:97 opus/48000/2"}, []string{"m=audio 6000 RTP/AVP 98", "a=rtpmap:98 OPUS/48000/2"}, []string{"m=audio 6000 RTP/AVP 98", "a=rtpmap:98 OPUS/48000/2"}},
		"a format without a map": {[]string{"m=audio 6000 RTP/AVP 97"}, []string{"m=audio 6000 RTP/AVP 97"}, []string{"m=audio 6000 RTP/AVP 97"}},
	} {
		t.Run(name, func(t *testing.T) {
			got, _, err := match(body(tc.offer...), body(tc.answer...))
			if want := string(body(tc.want...)); err != nil || string(got) != want {
				t.Errorf("%v\n%s\nwant\n%s", err, got, want)
			}
		})
	}
	if _, _, err := match(body(audio), []byte("v=1\r\n")); !errors.Is(err, ErrMalformed) {
		t.Errorf("a malformed answer: %v", err)
	}
	session = session[:3]
	got, _, err := match(body(audio, "c=IN IP4 198.51.100.1", video, "c=IN IP4 198.51.100.1"), body(audio, "c=IN IP4 198.51.100.2"))
	if want := string(body(audio, "c=IN IP4 198.51.100.2", "m=video 0 RTP/AVP 96", "c=IN IP4 198.51.100.2")); err != nil || string(got) != want {
		t.Errorf("no c= of the session: %v\n%s", err, got)
	}
}

// match returns an answer, repaired if necessary, and its parsed form.
func match(offer, answer []byte) ([]byte, Description, error) {
	offered, errOffer := Parse(offer)
	answered, errAnswer := Parse(answer)
	if err := errors.Join(errOffer, errAnswer); err != nil {
		return nil, Description{}, err
	}
	if repaired := Repair(offered, answered); repaired != nil {
		answer = repaired
	}
	d, err := Parse(answer)
	return answer, d, err
}

// For any answer, the result parses and has as many streams as the offer.
func FuzzMatch(f *testing.F) {
	for _, offer := range sdpSamples() {
		for _, answer := range sdpSamples() {
			f.Add([]byte(offer), []byte(answer))
		}
	}
	f.Add([]byte(offerOf("m=audio 6000 RTP/AVP 8")), []byte("v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\nc=IN IP4 192.0.2.1\r"))
	f.Add([]byte(offerOf("m=audio 00 RTP/AVP 8")), []byte(offerOf("m=audio 6000 RTP/AVP 8")))
	f.Fuzz(func(t *testing.T, offer, answer []byte) {
		o, badOffer := Parse(offer)
		_, badAnswer := Parse(answer)
		out, got, err := match(offer, answer)
		if badOffer != nil || badAnswer != nil {
			return
		}
		if err != nil || len(got.Media) != len(o.Media) {
			t.Fatalf("%v: %d streams, %d offered\n%s", err, len(got.Media), len(o.Media), out)
		}
		for i := range got.Media {
			if o.Media[i].RTP.Port() == 0 && got.Media[i].RTP.Port() != 0 {
				t.Fatalf("stream %d was not offered\n%s", i, out)
			}
		}
	})
}
