package media

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/sdp"
)

// own sends a packet that the relay has encoded to side A, and returns its header.
func (c *ciphers) own(ssrc uint32, sequence uint16) rtp.Header {
	h, l := rtp.Header{Version: rtpVersion, SSRC: ssrc, SequenceNumber: sequence}, &c.session.legs[A]
	b := buffer(rtpPacket(ssrc, sequence, 0))
	l.splice.on = true
	l.splice.number(b, &h)
	if _, err := c.dec.DecryptRTP(nil, l.secure.sealOwn(b, &h), nil); err != nil {
		c.t.Fatalf("the phone cannot decrypt: %v", err)
	}
	return h
}

// Music on hold uses up half of the sequence numbers in eleven minutes. The phone rejects a repeated index as a replay.
func TestSRTPResumesAfterLongPlayback(t *testing.T) {
	for _, played := range []uint16{50, 1<<15 - 1, 40000, 1<<16 - 5} {
		c := secureCall(t, sdp.SuiteAES128SHA80)
		for i := range uint16(10) {
			c.hear(rtpPacket(7, 1000+i, 0), time.Second)
		}
		c.own(8, 0)
		c.session.legs[A].splice.last += played
		for i := range uint16(10) {
			c.hear(rtpPacket(7, 1010+i, 0), time.Second)
		}
	}
}

func TestOwnSRTPStreamNeverRepeatsAnIndex(t *testing.T) {
	c := secureCall(t, sdp.SuiteAES128SHA80)
	first := c.own(7, 1000)
	c.session.legs[A].splice.last += 40000 // a playback has replaced the converter's packets
	c.session.legs[A].splice.mapped = false
	if second := c.own(7, 1001); first.SSRC == 7 || second.SSRC == first.SSRC || c.own(7, 1001).SSRC == second.SSRC {
		t.Error("an SSRC was used again")
	}
}

// Phones accept only a few SSRCs for each SRTP key.
func TestPausesKeepTheSSRC(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		w.agree(s, codec.PCMU, codec.PCMA)
		remote := s.State().Remote[A]
		remote.Crypto = secureCall(w.T, sdp.SuiteAES128SHA80).crypto
		w.setRemote(s, A, remote)
		sources := map[uint32]bool{}
		for range 3 {
			b.speak(s.Local(B).Port(), s.Format(B), sine(450, 40*time.Millisecond), network{})
			for time.Sleep(2 * idleAfter); len(a.conn.queue) > 0; {
				sources[binary.BigEndian.Uint32(a.next()[8:])] = true
			}
		}
		if len(sources) != 1 {
			w.Errorf("the phone got %d SSRCs", len(sources))
		}
	})
}
