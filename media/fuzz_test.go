package media

import (
	"bytes"
	"errors"
	"net/netip"
	"testing"

	"tandem/media/sdp"
)

func FuzzState(f *testing.F) {
	full := State{Port: [2]uint16{20000, 20002}}
	for side := range full.Remote {
		full.Remote[side] = Remote{
			RTP: netip.MustParseAddrPort(phone + ":4000"), RTCP: netip.MustParseAddrPort("[2001:db8::1]:4001"),
			Mux: true, Signalling: netip.MustParseAddr(carrier), Source: SourceAny, Direction: sdp.RecvOnly, ClockRate: 48000,
		}
		full.Learned[side].RTP = netip.MustParseAddrPort(phone + ":4002")
	}
	browser := full
	browser.Remote[A].Browser = &Browser{Theirs: sdp.WebRTC{Ufrag: "abcd", Fingerprint: sdp.Fingerprint(make([]byte, 32)), Mids: "0 1"}, Password: "p"}
	for _, s := range []State{{}, full, browser} {
		b, err := s.MarshalBinary()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var s State
		if err := s.UnmarshalBinary(b); err != nil {
			if !errors.Is(err, ErrState) {
				t.Errorf("error %v", err)
			}
			return
		}
		again, err := s.MarshalBinary()
		if err != nil || !bytes.Equal(b, again) {
			t.Errorf("%x became %x (%v)", b, again, err)
		}
	})
}
