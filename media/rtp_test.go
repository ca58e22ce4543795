package media

import (
	"bytes"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// shaped returns an RTP packet with the given first byte. The parts follow the fixed header.
func shaped(first byte, parts ...[]byte) []byte {
	return append([]byte{first, 8, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3}, slices.Concat(parts...)...)
}

// validPackets returns RTP packets with each optional part of the header.
func validPackets() map[string][]byte {
	voice, csrcs := make([]byte, 160), make([]byte, 15*4)
	oneByte := []byte{0xbe, 0xde, 0, 3, 0x10, 1, 0, 0, 0, 0, 0, 0, 0x22, 1, 2, 3} // with padding between its elements
	return map[string][]byte{
		"plain":              shaped(0x80, voice),
		"CSRCs":              shaped(0x8f, csrcs, voice),
		"one-byte extension": shaped(0x90, oneByte, voice),
		"two-byte extension": shaped(0x90, []byte{0x10, 0, 0, 2, 1, 1, 9, 2, 3, 1, 2, 3}, voice),
		"opaque extension":   shaped(0x90, []byte{0x12, 0x34, 0, 1, 1, 2, 3, 4}, voice),
		"everything":         shaped(0xbf, csrcs, oneByte, voice, []byte{0, 0, 3}),
	}
}

// router returns a session without sockets and a function that relays a packet from side A.
func router(t testing.TB) (*Session, func([]byte) []byte) {
	s := &Session{relay: &Relay{cfg: Config{IP: netip.MustParseAddr(service)}, start: time.Now()}}
	for side, addr := range []string{phone + ":4000", carrier + ":5000"} {
		if err := s.SetRemote(Side(side), at(addr)); err != nil {
			t.Fatal(err)
		}
	}
	src := netip.MustParseAddrPort(phone + ":4000")
	return s, func(b []byte) []byte {
		_, _, sent := s.route(componentOf(A, false), b, src, time.Second)
		return sent
	}
}

func TestRelayDoesNotAllocate(t *testing.T) {
	report, err := (&rtcp.ReceiverReport{SSRC: 3}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	packets := validPackets()
	packets["RTCP"] = report
	for _, renumber := range []bool{false, true} {
		s, relay := router(t)
		if renumber {
			s.Renumber(B, 1000)
			delete(packets, "RTCP") // the relay now sends its own reports
		}
		// The packet layouts alternate, to detect a header that frees its memory after a simpler packet.
		allocs := testing.AllocsPerRun(100, func() {
			for name, b := range packets {
				if relay(b) == nil {
					t.Fatalf("%s: dropped", name)
				}
			}
		})
		if allocs != 0 {
			t.Errorf("renumber %v: %v allocations for %d packets", renumber, allocs, len(packets))
		}
	}
}

func TestMalformedPackets(t *testing.T) {
	for name, b := range map[string][]byte{
		"version 1":                shaped(0x40),
		"short header":             shaped(0x80)[:11],
		"missing CSRC":             shaped(0x81),
		"missing extension":        shaped(0x90),
		"short extension":          shaped(0x90, []byte{0xbe, 0xde, 0, 2, 0x10, 1, 0, 0}),
		"element beyond extension": shaped(0x90, []byte{0xbe, 0xde, 0, 1, 0x1f, 1, 0, 0}, make([]byte, 20)),
		"missing padding":          shaped(0xa0),
		"padding of zero bytes":    shaped(0xa0, []byte{9, 0}),
		"padding beyond payload":   shaped(0xa0, []byte{9, 3}),
	} {
		s, relay := router(t)
		if relay(b) != nil || s.legs[A].flow.counts.Dropped[DropMalformed] != 1 {
			t.Errorf("%s: not dropped as malformed", name)
		}
	}
}

// Whatever a packet holds, the relay drops it or changes only its sequence number and marker, and keeps little memory.
func FuzzPacket(f *testing.F) {
	for _, b := range validPackets() {
		f.Add(b)
	}
	f.Add(shaped(0x90, []byte{0xbe, 0xde, 450 >> 8, 450 & 0xff}, bytes.Repeat([]byte{0x10, 1}, 900))) // 900 elements
	f.Fuzz(func(t *testing.T, b []byte) {
		s, relay := router(t)
		relay(validPackets()["everything"]) // leaves old values in the reused header
		s.Renumber(B, 0x1233)
		want := slices.Clone(b)
		sent := relay(slices.Clone(b))
		if sent != nil && !isRTCP(b) {
			want[1], want[2], want[3] = want[1]|0x80, 0x12, 0x34
		}
		if sent != nil && !bytes.Equal(sent, want) {
			t.Errorf("relayed %x, want %x", sent, want)
		}
		if n := cap(s.packet.Extensions); n > maxExtensions {
			t.Errorf("the session keeps room for %d extension elements", n)
		}
	})
}

func BenchmarkParseRTP(b *testing.B) {
	for name, packet := range validPackets() {
		b.Run(name, func(b *testing.B) {
			var reused rtp.Packet
			b.ReportAllocs()
			for b.Loop() {
				if !parseRTP(&reused, packet) {
					b.Fatal("malformed")
				}
			}
		})
	}
}
