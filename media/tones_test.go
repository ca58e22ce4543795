package media

import (
	"bytes"
	"errors"
	"net/netip"
	"testing"
	"time"

	"tandem/media/codec"
)

const eventType = 101 // payload type of telephone-event in these tests

// bareCall is a session without sockets between a phone and a carrier.
func bareCall(t *testing.T, notify func(Event)) *Session {
	t.Helper()
	s := &Session{relay: &Relay{cfg: Config{IP: netip.MustParseAddr(service)}, start: time.Now(), wake: make(chan struct{}, 1)}, notify: notify}
	for side, addr := range []string{phone + ":4000", carrier + ":5000"} {
		if err := s.SetRemote(Side(side), at(addr)); err != nil {
			t.Fatal(err)
		}
		s.SetTones(Side(side), Tones{Payload: eventType})
	}
	return s
}

// eventPacket is one packet of a digit (RFC 4733 section 2.3).
func eventPacket(seq uint16, stamp uint32, code byte, end bool, length uint16) []byte {
	b := append(rtpPacket(7, seq, stamp)[:rtpHeader], code, volume, byte(length>>8), byte(length))
	b[1] = eventType
	if end {
		b[13] |= 0x80
	}
	return b
}

var fromPhone = netip.MustParseAddrPort(phone + ":4000")

func TestDigitsAreTaken(t *testing.T) {
	var got []Digit
	s := bareCall(t, func(e Event) {
		if e.Kind == EventInfo && e.Side == B {
			got = append(got, e.Digit)
		}
	})
	s.SetTones(B, Tones{Info: true})
	seq := uint16(0)
	relayed := 0
	send := func(b []byte) {
		if _, _, out := s.route(componentOf(A, false), buffer(b), fromPhone, time.Second); out != nil {
			relayed++
		}
	}
	for _, code := range []byte{5, 5, 11, 99} { // 5, 5 again, #, and no digit at all
		stamp := uint32(seq) * 160
		for i := range uint16(4) {
			seq++
			send(eventPacket(seq, stamp, code, false, i*160))
		}
		for range endPackets {
			seq++
			send(eventPacket(seq, stamp, code, true, 800))
		}
	}
	send(eventPacket(seq+1, 1, 1, true, 0)[:rtpHeader+2]) // cut short
	s.tell()
	want := []Digit{{'5', 100 * time.Millisecond}, {'5', 100 * time.Millisecond}, {'#', 100 * time.Millisecond}}
	if len(got) != len(want) || got[0] != want[0] || got[1] != want[1] || got[2] != want[2] {
		t.Errorf("got %v, want %v", got, want)
	}
	if relayed != 0 {
		t.Errorf("%d event packets were relayed", relayed)
	}
	if send(rtpPacket(7, seq+2, 0)); relayed != 1 {
		t.Error("audio was not relayed")
	}
}

// A telephone event interrupts the audio and continues its SSRC and sequence numbers, although the other side is silent.
// It has one timestamp, the marker bit on its first packet, and three end packets.
func TestDigitsAreSent(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		w.agree(s, codec.PCMA, codec.PCMA)
		a.raw(s.Local(A).Port(), rtpPacket(7, 100, 5000))
		b.next()
		for range 2 {
			if err := s.SendDigit(B, Digit{Key: '7', Duration: 100 * time.Millisecond}); err != nil {
				w.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		for i := range uint16(16) {
			want := eventPacket(101+i, 5160+uint32(i/8)*1280, 7, i%8 >= 5, min(i%8+1, 5)*160)
			if i%8 == 0 {
				want[1] |= 0x80
			}
			if got := b.next(); !bytes.Equal(got, want) {
				w.Errorf("packet %d: %x, want %x", i, got, want)
			}
		}
		if a.raw(s.Local(A).Port(), rtpPacket(7, 101, 13000)); !bytes.Equal(b.next()[2:], rtpPacket(7, 117, 13000)[2:]) {
			w.Error("the audio does not continue the sequence")
		}
	})
}

func TestDigitsAreBounded(t *testing.T) {
	s := bareCall(t, nil)
	s.legs[B].keysOut.sending = true // nothing empties the queue
	for i := range maxDigits {
		if err := s.SendDigit(B, Digit{Key: '1'}); err != nil {
			t.Fatalf("digit %d: %v", i, err)
		}
	}
	for _, d := range []Digit{{Key: '1'}, {Key: 'x'}} {
		if err := s.SendDigit(B, d); !errors.Is(err, ErrDigit) {
			t.Errorf("%q: got %v, want ErrDigit", d.Key, err)
		}
	}
	s.SetTones(A, Tones{})
	if err := s.SendDigit(A, Digit{Key: '1'}); !errors.Is(err, ErrDigit) {
		t.Errorf("no telephone-event: got %v, want ErrDigit", err)
	}
}

func TestOpaqueStreamsPassUnread(t *testing.T) {
	s := bareCall(t, nil)
	fax := []byte{0, 1, 2, 3, 4} // UDPTL
	route := func(src netip.AddrPort) []byte {
		_, _, out := s.route(componentOf(A, false), buffer(fax), src, time.Second)
		return out
	}
	if out := route(fromPhone); out != nil {
		t.Error("no RTP, yet relayed")
	}
	for side, addr := range []string{phone + ":4000", carrier + ":5000"} {
		remote := at(addr)
		remote.Opaque = true
		if err := s.SetRemote(Side(side), remote); err != nil {
			t.Fatal(err)
		}
	}
	if out := route(fromPhone); !bytes.Equal(out, fax) {
		t.Errorf("got %x, want %x", out, fax)
	}
	if out := route(netip.MustParseAddrPort("203.0.113.77:4000")); out != nil {
		t.Error("an unknown source's datagram was relayed")
	}
	var state State
	b, err := s.State().MarshalBinary()
	if err != nil || state.UnmarshalBinary(b) != nil || !state.Remote[A].Opaque {
		t.Errorf("got %+v, %v", state, err)
	}
}
