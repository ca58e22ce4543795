package media

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"tandem/media/codec"
	"tandem/media/sdp"
)

// The phone rejects a repeated index as a replay. The source repeats, reorders and restarts its numbers, changes its
// SSRC, is interrupted by long playbacks, and the call changes its node.
func TestSRTPNeverRepeatsAnIndex(t *testing.T) {
	for seed := range uint64(100) {
		c, random := secureCall(t, sdp.SuiteAES128SHA80), rand.New(rand.NewPCG(seed, 0))
		ssrc, sequence := uint32(7), uint16(random.Uint32())
		for range 30 {
			switch random.IntN(12) {
			case 0:
				sequence = uint16(random.Uint32())
			case 1, 2, 3, 4:
				ssrc = 1 + random.Uint32N(2*maxSources)
			case 5:
				c.session.Renumber(A, uint16(random.Uint32()))
			case 6, 7:
				c.session = takeOver(t, c.session)
			case 8:
				remote := c.session.State().Remote[A]
				remote.Crypto.Theirs[0]++
				if err := c.session.SetRemote(A, remote); err != nil {
					t.Fatal(err)
				}
			case 9: // an offer of another key fails, and the previous key returns
				before := c.session.State().Remote[A]
				offered := before
				offered.Crypto.Ours[0]++
				if err := errors.Join(c.session.SetRemote(A, offered), c.session.SetRemote(A, before)); err != nil {
					t.Fatal(err)
				}
			default:
				sequence -= uint16(random.IntN(maxStep))
			}
			var last []byte
			for range maxStep + 2 {
				sequence++
				last = c.hear(rtpPacket(ssrc, sequence, 0), time.Second)
			}
			if last == nil {
				t.Fatalf("seed %d: the phone hears nothing", seed)
			}
		}
	}
}

// Phones accept only a few SSRCs for each SRTP key.
func TestPausesKeepTheSSRC(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		w.agree(s, codec.GSM, codec.PCMA)
		remote := s.State().Remote[A]
		remote.Crypto = secureCall(w.T, sdp.SuiteAES128SHA80).crypto
		w.setRemote(s, A, remote)
		sources := map[uint32]bool{}
		for range 3 {
			b.speak(s.Local(B).Port(), s.Format(B), sine(450, 40*time.Millisecond), network{})
			s.Play(A, Playback{Sound: Tone(), Start: time.Now(), End: time.Now().Add(100 * time.Millisecond)})
			for time.Sleep(2 * idleAfter); len(a.conn.queue) > 0; {
				sources[binary.BigEndian.Uint32(a.next()[8:])] = true
			}
		}
		if len(sources) != 1 {
			w.Errorf("the phone got %d SSRCs", len(sources))
		}
	})
}
