package media

import (
	"net/netip"
	"testing"
	"time"
)

// misled opens a call whose side A signals from the address phone, but names the public address rogue in its SDP.
func (w *world) misled() (s *Session, actual, named, far *peer) {
	s = w.open(SessionConfig{})
	w.setRemote(s, A, Remote{RTP: netip.MustParseAddrPort(rogue + ":4000"), Signalling: netip.MustParseAddr(phone)})
	w.setRemote(s, B, at(carrier+":5000"))
	return s, w.peer(phone + ":61000"), w.peer(rogue + ":4000"), w.peer(carrier + ":5000")
}

// talks reports whether a peer on side A has audio in both directions.
func talks(s *Session, near, far *peer) bool {
	near.rtp(s.Local(A).Port(), learnPackets)
	near.got()
	far.rtp(s.Local(B).Port(), 3)
	return far.got() == learnPackets && near.got() == 3
}

func TestSignallingAddressServesWhileSDPAddressIsSilent(t *testing.T) {
	inBubble(t, func(w *world) {
		s, actual, named, far := w.misled()
		unknownSource := w.peer("198.51.100.200:4000")
		for i, step := range []struct {
			after time.Duration
			from  *peer
			want  bool
		}{
			{0, unknownSource, false}, {0, actual, true}, {time.Minute, unknownSource, false},
			{0, actual, true}, {0, named, true}, {0, actual, false}, {relearnAfter, actual, true}, {0, named, true},
		} {
			if time.Sleep(step.after); talks(s, step.from, far) != step.want {
				t.Errorf("step %d: audio with %s, want %v", i, step.from.addr(), step.want)
			}
			if to := s.legs[A].rtcp.target(); step.want && to.Addr() != step.from.addr().Addr() {
				t.Errorf("step %d: RTCP goes to %s", i, to)
			}
		}
	})
}

func TestSignallingAddressSurvivesNewSDPAndTakeover(t *testing.T) {
	inBubble(t, func(w *world) {
		s, actual, _, far := w.misled()
		talks(s, actual, far)
		time.Sleep(time.Second)
		w.setRemote(s, A, Remote{RTP: netip.MustParseAddrPort(rogue + ":4002"), Signalling: netip.MustParseAddr(phone)})
		talks(s, actual, far)
		time.Sleep(relearnAfter)
		if atOnce := talks(s, actual, far); !atOnce && !talks(s, actual, far) {
			t.Error("no audio after a new SDP, although the NAT has kept its port")
		}
		next := w.open(SessionConfig{})
		if err := next.restore(s.State()); err != nil {
			t.Fatal(err)
		}
		if far.rtp(next.Local(B).Port(), 3); actual.got() != 3 || next.legs[A].rtcp.target().Addr() != actual.addr().Addr() {
			t.Error("the new owner sends to the address in the SDP")
		}
	})
}

// A packet from the signalling address proves nothing about the address in the SDP, which may belong to a victim.
func TestSignallingAddressDoesNotVerifySDPAddress(t *testing.T) {
	inBubble(t, func(w *world) {
		s, actual, named, far := w.misled()
		s.Withhold(A, true)
		actual.rtp(s.Local(A).Port(), 1)
		if far.rtp(s.Local(B).Port(), 3); named.got() != 0 {
			t.Error("RTP was sent to an unverified address")
		}
		if talks(s, actual, far); !talks(s, actual, far) {
			t.Error("no early media at the signalling address")
		}
	})
}
