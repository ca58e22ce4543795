package media

import (
	"fmt"
	"net/netip"
	"time"

	"tandem/sip/ipscope"
)

// Parameters for learning (latching onto) the address from which a side really sends.
const (
	// learnPackets is how many RTP packets must arrive with the same SSRC and source address before the relay accepts
	// RTP only from that source.
	learnPackets = 5
	// relearnAfter is how long a peer's learned RTP source address must be silent before the relay may switch to
	// another port of the same IP address. The port changes when a NAT creates a new binding.
	relearnAfter = 2 * time.Second
	// rivalAfter protects the relay while it learns a peer's RTP source address. The candidate address must be silent
	// for this long before another address may replace it. Otherwise an attacker could keep restarting the learning by
	// injecting packets.
	rivalAfter = 200 * time.Millisecond
)

// Source is the RTP source validation rule, which decides from which addresses packets are accepted (gateway setting
// media_source).
type Source uint8

// The RTP source validation rules.
const (
	// SourceAuto accepts packets from the IP address of the signalling. If the address in the SDP is public, that address
	// is accepted too, and has precedence while it sends. SourceAuto learns the port from the first packets and then
	// locks it.
	SourceAuto Source = iota
	// SourceStrict accepts only the exact address and port in the SDP.
	SourceStrict
	// SourceAny accepts the first sender, whatever its address.
	SourceAny
)

// ParseSource parses "auto", "strict" or "any". An empty string means "auto".
func ParseSource(s string) (Source, error) {
	switch s {
	case "", "auto":
		return SourceAuto, nil
	case "strict":
		return SourceStrict, nil
	case "any":
		return SourceAny, nil
	}
	return 0, fmt.Errorf("media source %q: want auto, strict or any", s)
}

// String returns the name that the rule has in the configuration.
func (s Source) String() string {
	switch s {
	case SourceStrict:
		return "strict"
	case SourceAny:
		return "any"
	}
	return "auto"
}

// verdict is the result of validating a packet's source address.
type verdict uint8

const (
	refused  verdict = iota // drop the packet
	believed                // relay the packet
	learned                 // relay the packet; its source is now locked
)

// latch decides from which address one party's RTP or RTCP is accepted, and to which address packets for that party are
// sent. It learns the address from incoming packets.
type latch struct {
	rule Source
	need uint8 // number of packets needed to lock a source

	strayed   bool // the latest accepted packet came from fallback
	guessed   bool // the peer is behind NAT, so dest has its signalling IP instead of the SDP's
	destHeard bool // a packet has come from dest

	dest  netip.AddrPort // where to send until a source is locked
	allow netip.Addr     // the IP that may be learned; ignored for SourceAny
	peer  netip.AddrPort // the locked source; invalid until a source is locked
	heard time.Duration  // when the last packet from the locked source arrived

	fallback netip.Addr // the signalling IP, which may be learned while allow is silent; may be invalid
	left     *departure // nil unless an SDP has moved the stream

	candidate netip.AddrPort // the source being learned, valid while count > 0
	ssrc      uint32         // the candidate's SSRC
	count     uint8          // packets received from the candidate
	seen      time.Duration  // when the candidate's last packet arrived
}

// departure describes a stream from before the latest SDP moved it.
type departure struct {
	addrs [2]netip.AddrPort // the old source and destination
	since time.Duration     // when the first packet from an old address arrived; 0 if none has
}

// leftBehind returns the stream's old source and destination, or zero addresses if it has not moved.
func (l *latch) leftBehind() (addrs [2]netip.AddrPort) {
	if l.left != nil {
		addrs = l.left.addrs
	}
	return addrs
}

// leave sets the stream's old source and destination.
func (l *latch) leave(addrs [2]netip.AddrPort) {
	if l.left = nil; addrs != [2]netip.AddrPort{} {
		l.left = &departure{addrs: addrs}
	}
}

// newLatch returns the source validation state for a stream whose SDP gives the address addr.
func newLatch(rule Source, addr netip.AddrPort, signalling netip.Addr, need uint8) latch {
	l := latch{rule: rule, need: need, dest: addr, allow: addr.Addr()}
	if rule == SourceStrict {
		l.peer = addr
		return l
	}
	if signalling.IsValid() && ipscope.Private(addr.Addr()) && addr.Addr() != signalling {
		l.allow, l.guessed = signalling, true
		l.dest = netip.AddrPortFrom(signalling, addr.Port())
	}
	if rule == SourceAny {
		l.allow, l.need = netip.Addr{}, 1
	}
	return l
}

// succeed initializes the latch that replaces the old latch when a new SDP arrives. If the SDP changes the address of
// the stream, succeed remembers the previous addresses, so that the relay does not latch onto late packets from them.
func (l *latch) succeed(old *latch) {
	left := old.leftBehind()
	if !old.dest.IsValid() || old.dest == l.dest {
		l.leave(left)
		return
	}
	switch left[1] = old.dest; {
	case old.peer.IsValid():
		left[0] = old.peer
	case old.count > 0:
		left[0] = old.candidate
	}
	for i := range left {
		if left[i] == l.dest {
			left[i] = netip.AddrPort{}
		}
	}
	l.leave(left)
}

// target returns the address to send packets to. An invalid address means that nothing is sent.
func (l *latch) target() netip.AddrPort {
	if l.peer.IsValid() {
		return l.peer
	}
	return l.dest
}

// accept decides whether to accept a well-formed RTP packet, based on its source address. It also learns the party's
// real source address from the packet, which may differ from the address in the SDP.
func (l *latch) accept(src netip.AddrPort, ssrc uint32, now time.Duration) verdict {
	if src == l.peer {
		l.heard = now
		l.count = 0
		l.destHeard = l.destHeard || src == l.dest
		return believed
	}
	if l.signalled(src) {
		l.peer, l.count, l.destHeard = netip.AddrPort{}, 0, true
	}
	if !l.learnable(src.Addr(), now) {
		return refused
	}
	if l.left != nil && (src == l.left.addrs[0] || src == l.left.addrs[1]) {
		return l.straggler(src, now)
	}
	if l.outranks(src.Addr()) {
		l.peer, l.count = netip.AddrPort{}, 0
	}
	if l.count > 0 && src != l.candidate && now-l.seen < rivalAfter {
		return refused
	}
	if l.count == 0 || src != l.candidate || ssrc != l.ssrc {
		l.candidate, l.ssrc, l.count = src, ssrc, 0
	}
	l.seen, l.strayed = now, src.Addr() == l.fallback
	l.count++
	if l.count < l.need {
		return believed
	}
	l.peer, l.heard, l.count = src, now, 0
	return learned
}

// signalled reports whether a packet from src is the first to arrive from the address that the SDP announced. The relay
// then switches to that address, even if it had already accepted another source, such as an announcement from another
// port of the same host.
func (l *latch) signalled(src netip.AddrPort) bool {
	return src == l.dest && l.rule == SourceAuto && !l.guessed && !l.destHeard
}

// outranks reports whether ip is the address in the SDP, while the fallback address is being used in its place.
func (l *latch) outranks(ip netip.Addr) bool { return l.strayed && ip == l.allow }

// straggler handles a packet from the peer's old address, which the latest SDP has replaced. The packet is relayed as
// long as no other source is sending, but the relay does not latch onto the old address.
//
// There is an exception for a peer behind NAT, whose public port may stay the same when its private port changes. If
// the old address is still the only source after relearnAfter, the relay may latch onto it again.
func (l *latch) straggler(src netip.AddrPort, now time.Duration) verdict {
	if l.peer.IsValid() || l.destHeard || l.count > 0 && now-l.seen < rivalAfter {
		return refused
	}
	if l.left.since == 0 {
		l.left.since = now
	}
	l.strayed = src.Addr() == l.fallback
	if behindNAT := l.guessed || l.strayed && l.left.addrs[1].Addr() != l.fallback; behindNAT && now-l.left.since >= relearnAfter {
		l.left = nil
	}
	return believed
}

// acceptsSource reports whether an RTCP packet that arrived on the RTP port comes from an acceptable source address. It
// never changes the peer address that was learned from RTP.
func (l *latch) acceptsSource(src netip.AddrPort) bool {
	if l.peer.IsValid() {
		return src == l.peer
	}
	return src.Addr() == l.allow
}

// learnable reports whether RTP source validation may now adopt a new sender with the given IP address as the peer.
func (l *latch) learnable(ip netip.Addr, now time.Duration) bool {
	switch {
	case l.rule == SourceStrict:
		return false
	case l.outranks(ip):
		return true
	case l.peer.IsValid():
		return (ip == l.peer.Addr() || ip == l.fallback) && now-l.heard >= relearnAfter
	case ip == l.fallback:
		return l.count == 0 || l.strayed || now-l.seen >= relearnAfter
	default:
		return l.rule == SourceAny || ip == l.allow
	}
}

// restore is called after a node failover. It restores the address from which the peer's RTP is accepted, and the
// addresses that the peer used earlier.
func (l *latch) restore(peer netip.AddrPort, left [2]netip.AddrPort, now time.Duration) {
	l.leave(left)
	if peer.IsValid() {
		l.peer, l.heard, l.count, l.strayed = peer, now, 0, peer.Addr() == l.fallback
	}
}
