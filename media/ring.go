package media

import (
	"hash/maphash"
	"net/netip"
	"time"
)

// This file detects media loops. A proxy that does not relay media may route a call back to us with one of our own
// relay ports in its SDP. Our relays then send to each other. An attacker who controls both ends of such calls could
// join them into a ring, in which packets circle forever. No node can see the whole ring, since its calls may be on any
// node. However, every session in a ring has relay ports on both sides. To break the ring, such a session never
// forwards the same packet twice.

// For loop detection, a session remembers up to 2,048 packets per side, in 128 hash buckets of 16 entries. A normal
// call has about 200 packets in the table, too few to fill any bucket.
const (
	ringSets = 128
	ringWays = 16
	// ringTime is how long packets are remembered in order to detect an RTP forwarding loop. It is longer than any
	// packet needs to go around such a loop.
	ringTime = 2 * time.Second
)

// ring detects RTP forwarding loops by remembering the packets recently received from one side of a session. It is used
// only if the peers on both sides are our own relays.
type ring struct {
	seed maphash.Seed
	seen [ringSets][ringWays]struct{ sum, at uint32 } // at is in ms since the relay started; 0 marks a free slot
}

func newRing() *ring { return &ring{seed: maphash.MakeSeed()} }

// again reports whether the same packet was seen within ringTime. It also returns true if the table has no room for the
// packet, so that an attacker cannot defeat loop detection by filling the table.
func (r *ring) again(b []byte, rtp bool, now time.Duration) bool {
	if rtp {
		b = b[2:12] // sequence number, timestamp and SSRC, which no relay changes
	}
	sum := maphash.Bytes(r.seed, b)
	set, at := &r.seen[sum%ringSets], uint32(now/time.Millisecond)+1
	free := -1
	for i := range set {
		switch e := &set[i]; {
		case e.at == 0 || at-e.at > uint32(ringTime/time.Millisecond):
			free = i
		case e.sum == uint32(sum>>32):
			return true
		}
	}
	if free < 0 {
		return true
	}
	set[free].sum, set[free].at = uint32(sum>>32), at
	return false
}

// bound returns the local IP address on which the RTP relay of a service address listens. The argument may be any
// service address of the cluster, or the public address that maps to it. For any other argument, bound returns the zero
// address.
func (r *Relay) bound(ip netip.Addr) netip.Addr {
	if ip = ip.Unmap(); ip == r.cfg.IP {
		return r.cfg.IP
	}
	if r.cfg.Ours == nil || !ip.IsValid() {
		return netip.Addr{}
	}
	return r.cfg.Ours(ip).Unmap()
}

// within reports whether a party's media address is a port of one of this cluster's own RTP relays. If so, it returns a
// copy of the party's settings with two changes. The IP address is the local address on which that relay listens. RTP
// source validation is strict, because there is no NAT between two relays.
func (r *Relay) within(remote Remote) (Remote, bool) {
	ip := r.bound(remote.RTP.Addr())
	if !ip.IsValid() {
		return remote, false
	}
	remote.RTP = netip.AddrPortFrom(ip, remote.RTP.Port())
	if at := r.bound(remote.RTCP.Addr()); at.IsValid() {
		remote.RTCP = netip.AddrPortFrom(at, remote.RTCP.Port())
	}
	remote.Source = SourceStrict
	return remote, true
}

// watchRing enables RTP loop detection if both sides of the call receive their media at an RTP relay port, and disables
// it otherwise. The session's mutex must be held.
func (s *Session) watchRing() {
	both := s.legs[A].relayed && s.legs[B].relayed
	for i := range s.legs {
		switch l := &s.legs[i]; {
		case !both:
			l.ring = nil
		case l.ring == nil:
			l.ring = newRing()
		}
	}
}
