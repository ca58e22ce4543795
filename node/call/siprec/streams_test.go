package siprec

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/media"
	"tandem/media/feed"
	"tandem/sip"
	"tandem/sip/siptest"
)

func listen(at netip.AddrPort) (net.PacketConn, error) {
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
}

// TestEncryptedStreams lets another SRTP implementation decrypt the audio with the key in our SDP.
func TestEncryptedStreams(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	own, theirs := netip.MustParseAddr("127.0.93.1"), netip.MustParseAddr("127.0.93.2")
	relay, err := media.New(media.Config{IP: own, Listen: listen})
	check(err)
	defer relay.Close()
	var s streams
	check(s.open(Path{Relay: relay, Own: own}, true))
	defer s.close()
	keys := strings.Split(string(s.describe()), "inline:")[1:]
	if len(keys) != 2 || keys[0][:40] == keys[1][:40] {
		t.Fatalf("the streams need different keys:\n%s", s.describe())
	}
	socket, err := listen(netip.AddrPortFrom(theirs, 0))
	check(err)
	ear := siptest.NewMedia(t, socket, 300, func() siptest.Stream {
		return siptest.Stream{Remote: netip.AddrPortFrom(own, 1), Paused: true, RemoteKey: keys[1][:40], Receive: []siptest.Format{{Name: "PCMU", Clock: 8000}}}
	})
	answer := fmt.Sprintf("v=0\r\no=- 1 1 IN IP4 %[1]s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\nm=audio 0 RTP/SAVP 0\r\nm=audio %d RTP/SAVP 0\r\na=recvonly\r\n"+
		"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:%s\r\n", theirs, socket.LocalAddr().(*net.UDPAddr).Port, strings.Repeat("a", 40))
	from := sip.Peer{Addr: netip.AddrPortFrom(theirs, 5061)}
	if err := s.apply([]byte(strings.ReplaceAll(answer, "SAVP", "AVP")), from); err == nil {
		t.Error("an answer without SRTP was accepted")
	}
	check(s.apply([]byte("--b\r\nContent-Type: application/sdp\r\n\r\n"+answer+"\r\n--b--\r\n"), from))
	for tries := 0; ear.Heard(800, time.Time{}) == 0; tries++ {
		if tries == 3000 {
			t.Fatal("the recorder hears nothing")
		}
		s.send(0, 0, siptest.Tone(550, feed.Piece)) // the recorder has rejected this stream
		s.send(1, 0, siptest.Tone(800, feed.Piece))
		time.Sleep(feed.Piece)
	}
	if ear.Heard(550, time.Time{}) > 0 || ear.Unauthenticated() > 0 {
		t.Error("the recorder has got foreign or unencrypted audio")
	}
}
