package media

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// A call that was routed back to us is relayed twice. The packets that one session sends to its callee reach the other
// session as if they came from its caller.
func TestCallThatComesBack(t *testing.T) {
	for name, public := range map[string]string{"": "", "by its public name": "192.0.2.80"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(w *world) {
				w.relay.cfg.Ours = func(ip netip.Addr) netip.Addr {
					if ip.String() == public {
						return netip.MustParseAddr(service)
					}
					return netip.Addr{}
				}
				here := func(s *Session, side Side) Remote {
					r := Remote{RTP: s.Local(side), Signalling: netip.MustParseAddr(carrier)}
					if public != "" {
						r.RTP = netip.AddrPortFrom(netip.MustParseAddr(public), r.RTP.Port())
					}
					return r
				}
				first, second := w.open(SessionConfig{}), w.open(SessionConfig{})
				a, b := w.peer(phone+":4000"), w.peer(carrier+":5000")
				w.setRemote(first, A, at(phone+":4000"))
				w.setRemote(second, A, here(first, B))
				w.setRemote(second, B, at(carrier+":5000"))
				w.setRemote(first, B, here(second, A))
				a.rtp(first.Local(A).Port(), 10)
				b.rtp(second.Local(B).Port(), 7)
				if there, back := b.got(), a.got(); there != 10 || back != 7 {
					t.Errorf("%d packets there, %d back, want 10 and 7", there, back)
				}
				// No third party is accepted, even if it makes one of our relays send its packets.
				third := w.open(SessionConfig{})
				w.setRemote(third, A, at(rogue+":4000"))
				w.setRemote(third, B, here(second, A))
				w.peer(rogue+":4000").rtp(third.Local(A).Port(), 10)
				if n := b.got(); n != 0 {
					t.Errorf("%d packets of an unknown source", n)
				}
			})
		})
	}
}

// joined connects two sessions in a ring, as an attacker could who controls both ends of two calls.
func (w *world) joined() (first, second *Session) {
	first, second = w.open(SessionConfig{}), w.open(SessionConfig{})
	for _, s := range [][2]*Session{{first, second}, {second, first}} {
		for _, side := range []Side{A, B} {
			w.setRemote(s[0], side, Remote{RTP: s[1].Local(side.Other())})
		}
	}
	return first, second
}

// A packet in a ring of sessions goes around only once.
func TestRing(t *testing.T) {
	inBubble(t, func(w *world) {
		first, second := w.joined()
		inject := func(b []byte) {
			w.net.mu.Lock()
			w.net.conns[first.Local(A)].queue <- datagram{data: b, from: second.Local(B)}
			w.net.mu.Unlock()
			synctest.Wait()
		}
		for i := range uint16(100) {
			inject(rtpPacket(uint32(i%7), i, uint32(i)*160))
			time.Sleep(20 * time.Millisecond)
		}
		inject(rtcpPacket(1))
		for _, s := range []*Session{first, second} {
			if f := s.Stats().From[A]; f.Relayed != 101 {
				t.Errorf("%d of 101 packets relayed", f.Relayed)
			}
		}
		if f := first.Stats().From[A]; f.Packets != 100 || f.Dropped[DropRing] != 101 {
			t.Errorf("from A: %+v", f)
		}
		w.setRemote(first, A, at(phone+":4000")) // this breaks the ring
		if first.legs[A].ring != nil || first.legs[B].ring != nil {
			t.Error("packets are still remembered")
		}
	})
}

// Packets do not circle even if there are more than a session can remember. A normal call stays far below that limit.
func TestRingRemembers(t *testing.T) {
	r := newRing()
	passed := 0
	packet := make([]byte, 12)
	for i := range uint32(100_000) {
		binary.BigEndian.PutUint32(packet[8:], i)
		if !r.again(packet, true, 0) {
			passed++
		}
	}
	if passed != ringSets*ringWays {
		t.Errorf("%d packets at once, %d are remembered", passed, ringSets*ringWays)
	}
	r = newRing()
	lost := 0
	for i := range uint32(100_000) { // 100 a second
		binary.BigEndian.PutUint32(packet[8:], i)
		if r.again(packet, true, time.Duration(i)*10*time.Millisecond) {
			lost++
		}
	}
	if lost > 0 {
		t.Errorf("%d packets of a call lost", lost)
	}
}

// On the cluster's own addresses, only media ports are allowed as destinations.
func TestServiceAddressesOfOthers(t *testing.T) {
	inBubble(t, func(w *world) {
		other := netip.MustParseAddr("203.0.113.2")
		w.relay.cfg.Ours = func(ip netip.Addr) netip.Addr {
			if ip == other {
				return other
			}
			return netip.Addr{}
		}
		for port, allowed := range map[uint16]bool{20010: true, 5060: false, 8443: false, 20100: false} {
			if err := w.relay.Check(netip.AddrPortFrom(other, port)); errors.Is(err, ErrDestination) == allowed {
				t.Errorf("port %d: %v", port, err)
			}
		}
	})
}
