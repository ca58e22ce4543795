package sdp

import (
	"bytes"
	"errors"
	"net/netip"
	"strings"
	"testing"
)

// browserOffer has audio, video and a data channel, and names no address.
func browserOffer() string {
	return strings.ReplaceAll(`v=0
o=- 42 2 IN IP4 127.0.0.1
s=-
t=0 0
a=group:BUNDLE a v d
a=fingerprint:sha-256 `+strings.Repeat("AB:", 31)+`CD
m=audio 9 UDP/TLS/RTP/SAVPF 111 63 8 110
c=IN IP4 0.0.0.0
a=candidate:1 1 udp 2113937151 0b1c.local 50000 typ host
a=ice-ufrag:abcd
a=ice-pwd:0123456789012345678901
a=setup:actpass
a=mid:a
a=extmap:1 urn:ietf:params:rtp-hdrext:ssrc-audio-level
a=sendrecv
a=rtcp-mux
a=rtpmap:111 opus/48000/2
a=rtcp-fb:111 transport-cc
a=fmtp:111 useinbandfec=1
a=rtpmap:63 red/48000/2
a=fmtp:63 111/111
a=rtpmap:110 telephone-event/48000
a=ssrc:1 cname:x
m=video 9 UDP/TLS/RTP/SAVPF 96 97
c=IN IP4 0.0.0.0
a=mid:v
a=rtpmap:96 VP8/90000
m=application 9 UDP/DTLS/SCTP webrtc-datachannel
c=IN IP4 0.0.0.0
a=mid:d
`, "\n", "\r\n")
}

func readWebRTC(body string) (d Description, w WebRTC, err error) {
	if d, err = Parse([]byte(body)); err != nil {
		return d, w, err
	}
	audio, err := d.Audio()
	if err == nil {
		w, err = d.WebRTC(audio)
	}
	return d, w, err
}

func browserRewriting() Rewriting {
	return Rewriting{Local: netip.MustParseAddrPort("192.0.2.1:20000"), SessionID: 7, Version: 1}
}

func TestWebRTC(t *testing.T) {
	d, w, err := readWebRTC(browserOffer())
	if want := (WebRTC{"abcd", "0123456789012345678901", Fingerprint(strings.Repeat("\xab", 31) + "\xcd"), "a v d", true}); err != nil || w != want {
		t.Fatalf("read %+v: %v", w, err)
	}
	const codecs = " 111 8 110\na=rtpmap:111 opus/48000/2\na=fmtp:111 useinbandfec=1\na=rtpmap:110 telephone-event/48000\na=sendrecv\n"
	const session = " IN IP4 192.0.2.1\ns=-\nc=IN IP4 192.0.2.1\nt=0 0\n"
	check := func(got []byte, want string) {
		t.Helper()
		if string(got) != strings.ReplaceAll(want, "\n", "\r\n") {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
	plain, _ := d.WithoutWebRTC(browserRewriting().Local.Addr())
	check(plain, "v=0\no=- 0 0"+session+"m=audio 9 RTP/AVP"+codecs+"m=video 0 RTP/AVP 96\nm=application 0 UDP/DTLS/SCTP webrtc-datachannel\n")
	answer, _ := d.ForBrowser(browserRewriting(), w)
	check(answer, "v=0\no=- 7 1"+session+"a=ice-lite\na=group:BUNDLE a\nm=audio 20000 UDP/TLS/RTP/SAVPF"+codecs+
		"a=mid:a\na=msid:call voice\na=rtcp-mux\na=setup:passive\na=fingerprint:sha-256 "+strings.Repeat("AB:", 31)+"CD\n"+
		"a=ice-ufrag:abcd\na=ice-pwd:0123456789012345678901\na=candidate:1 1 udp 2130706431 192.0.2.1 20000 typ host\na=end-of-candidates\n"+
		"m=video 0 UDP/TLS/RTP/SAVPF 96\na=mid:v\nm=application 0 UDP/DTLS/SCTP webrtc-datachannel\na=mid:d\n")
}

func TestUnusableWebRTC(t *testing.T) {
	for _, edit := range [][3]string{
		{"a=ice-pwd", "a=x", "ICE credentials"}, {"ufrag:abcd", "ufrag:ab:d", "ICE credentials"}, {"t=0 0", "t=0 0\r\na=ice-lite", "ICE-lite"},
		{"sha-256", "sha-1", "fingerprint"}, {"AB:CD", "AB", "fingerprint"}, {"actpass", "passive", "a=setup"}, {"a=rtcp-mux", "a=x", "rtcp-mux"},
		{"mid:v", "mid:v w", "a=mid"}, {"m=audio 9", "m=audio 0", "no audio"},
	} {
		if _, _, err := readWebRTC(strings.Replace(browserOffer(), edit[0], edit[1], 1)); !errors.Is(err, ErrNoAudio) || !strings.Contains(err.Error(), edit[2]) {
			t.Errorf("with %q: %v", edit[1], err)
		}
	}
}

func TestOldHoldForBrowser(t *testing.T) {
	d, _ := Parse(PlayableOffer(netip.IPv4Unspecified()))
	body, _ := d.ForBrowser(browserRewriting(), WebRTC{})
	if audio, err := MainStream(body); err != nil || audio.Direction != SendOnly || audio.RTP != browserRewriting().Local {
		t.Errorf("%s: %v", body, err)
	}
}

func FuzzWebRTC(f *testing.F) {
	f.Add(browserOffer())
	f.Fuzz(func(t *testing.T, body string) {
		d, w, err := readWebRTC(body)
		if err != nil || !IsWebRTC([]byte(body)) {
			return
		}
		if len(w.Mids) > 255 {
			t.Errorf("the mids %q cannot be stored", w.Mids)
		}
		plain, err := d.WithoutWebRTC(browserRewriting().Local.Addr())
		if err != nil || IsWebRTC(plain) || bytes.Contains(plain, []byte("\na=ice-")) || bytes.Contains(plain, []byte("\na=fingerprint")) {
			t.Errorf("for a SIP device: %q: %v", plain, err)
		}
		first, _ := d.ForBrowser(browserRewriting(), w)
		if d, err = Parse(first); err != nil { // without the codec red, another malformed format may come first
			return
		}
		if second, err := d.ForBrowser(browserRewriting(), w); !bytes.Equal(first, second) {
			t.Errorf("a repeated offer changes from %q to %q: %v", first, second, err)
		}
	})
}
