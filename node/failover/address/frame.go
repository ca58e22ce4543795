package address

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
)

// The functions below build and parse frames without doing any I/O: ARP (RFC 826, RFC 5227) for IPv4 and neighbour
// discovery (RFC 4861) for IPv6.

// Ethernet types.
const (
	etherARP  = 0x0806
	etherIPv6 = 0x86dd
)

// Sizes in bytes and field values of ARP and neighbour discovery messages.
const (
	etherSize = 14
	arpSize   = 28
	ipv6Size  = 40
	ndSize    = 24 // neighbour discovery message without options
	optSize   = 8  // a link-layer address option

	arpRequest = 1
	arpReply   = 2

	icmpv6         = 58
	ndSolicit      = 135
	ndAdvert       = 136
	optSourceAddr  = 1
	optTargetAddr  = 2
	optNonce       = 14
	advertOverride = 0x20 // Override flag: replaces the neighbour's cache entry
	hopLimit       = 255
)

var (
	broadcast = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	allNodes  = netip.MustParseAddr("ff02::1")
)

// announcement builds the frame that tells all hosts on the link that ip is at mac: an ARP announcement (RFC 5227
// section 3) or an unsolicited neighbour advertisement (RFC 4861 section 7.2.6).
func announcement(ip netip.Addr, mac net.HardwareAddr) []byte {
	if ip.Is4() {
		// Announce the address with an ARP request, because some hosts ignore unsolicited ARP replies.
		return arp(mac, ip, make(net.HardwareAddr, len(broadcast)), ip)
	}
	body := make([]byte, ndSize+optSize)
	body[0], body[4] = ndAdvert, advertOverride
	copy(body[8:], ip.AsSlice())
	body[ndSize], body[ndSize+1] = optTargetAddr, 1
	copy(body[ndSize+2:], mac)
	return discovery(mac, ip, allNodes, body)
}

// intent is a marker that tells other Tandem nodes why this node probes for an IP address. It is carried in a field
// that other hosts ignore: the target hardware address of an ARP request, or the nonce of a neighbour solicitation (RFC
// 7527).
type intent [6]byte

var (
	// takeover is the marker in an ARP or neighbour discovery probe that says: the sending node has been assigned this
	// IP address and holds a valid lease.
	takeover = intent{0x02, 't', 'a', 'k', 'e', 's'}
	// standby marks an ARP or neighbour discovery probe sent by a node that has no lease from the cluster. Such a node
	// uses the service address only as long as no other host uses it.
	standby = intent{0x02, 'w', 'a', 'i', 't', 's'}
)

// probe builds the frame that asks whether any host uses ip, without claiming the address: an ARP probe (RFC 5227
// section 2.1.1) or a neighbour solicitation for duplicate address detection (RFC 4862 section 5.4.2).
func probe(ip netip.Addr, mac net.HardwareAddr, why intent) []byte {
	if ip.Is4() {
		return arp(mac, netip.IPv4Unspecified(), why[:], ip)
	}
	return solicitation(mac, netip.IPv6Unspecified(), ip, optNonce, why[:])
}

// query builds the frame that asks a neighbour for its MAC address. The last argument is the source IP address. If that
// address is invalid, the frame is a probe without a source address.
func query(ip netip.Addr, mac net.HardwareAddr, from netip.Addr) []byte {
	switch {
	case !from.IsValid():
		return probe(ip, mac, intent{})
	case ip.Is4():
		return arp(mac, from, make(net.HardwareAddr, len(broadcast)), ip)
	}
	return solicitation(mac, from, ip, optSourceAddr, mac)
}

// solicitation builds a neighbour solicitation with one option of six bytes (RFC 4861 section 4.3).
func solicitation(mac net.HardwareAddr, from, target netip.Addr, option byte, value []byte) []byte {
	body := make([]byte, ndSize+optSize)
	body[0] = ndSolicit
	copy(body[8:], target.AsSlice())
	body[ndSize], body[ndSize+1] = option, 1
	copy(body[ndSize+2:], value)
	return discovery(mac, from, solicitedNode(target), body)
}

// probedBy checks whether an Ethernet frame is an address probe for ip, sent for the given purpose. If so, it returns
// the sender's MAC address. Otherwise it returns nil.
func probedBy(frame []byte, ip netip.Addr, why intent) net.HardwareAddr {
	if len(frame) < etherSize {
		return nil
	}
	if mac := net.HardwareAddr(frame[6:12]); bytes.HasPrefix(frame, probe(ip, mac, why)) {
		return mac
	}
	return nil
}

// claim returns the IP address that a frame claims and the MAC address of the claiming host. It returns ok == false if
// the frame is truncated or claims no address.
func claim(frame []byte) (ip netip.Addr, mac net.HardwareAddr, ok bool) {
	if len(frame) < etherSize {
		return ip, nil, false
	}
	body := frame[etherSize:]
	switch binary.BigEndian.Uint16(frame[12:]) {
	case etherARP:
		return claimARP(body)
	case etherIPv6:
		return claimND(frame[6:12], body)
	}
	return ip, nil, false
}

// answers reports whether a frame that [claim] has accepted is the response to a request from ip.
func answers(frame []byte, ip netip.Addr) bool {
	const destination = 24 // the offset is the same in an ARP packet and in an IPv6 header
	body := frame[etherSize:]
	return (ip.Is6() || binary.BigEndian.Uint16(body[6:]) == arpReply) && bytes.HasPrefix(body[destination:], ip.AsSlice())
}

// claimARP returns the IP and MAC address of the sender of an ARP request or reply. Such a packet shows that the sender
// is using the IP address. ok is false for a malformed packet, and for an ARP probe, which has no sender IP address.
func claimARP(b []byte) (ip netip.Addr, mac net.HardwareAddr, ok bool) {
	if len(b) < arpSize || b[4] != 6 || b[5] != 4 {
		return ip, nil, false
	}
	ip = netip.AddrFrom4([4]byte(b[14:18]))
	return ip, net.HardwareAddr(b[8:14]), !ip.IsUnspecified()
}

// claimND returns the IP address and MAC address that an IPv6 neighbour advertisement announces. If the advertisement
// has no target link-layer address option, the returned MAC address is the frame's source address, which is passed as
// the first argument.
func claimND(from, b []byte) (ip netip.Addr, mac net.HardwareAddr, ok bool) {
	if len(b) < ipv6Size+ndSize || b[6] != icmpv6 || b[7] != hopLimit || b[ipv6Size] != ndAdvert {
		return ip, nil, false
	}
	nd := b[ipv6Size:]
	ip, mac = netip.AddrFrom16([16]byte(nd[8:24])), net.HardwareAddr(from)
	for opts := nd[ndSize:]; len(opts) >= optSize; {
		size := int(opts[1]) * 8
		if size == 0 || size > len(opts) {
			break
		}
		if opts[0] == optTargetAddr {
			mac = net.HardwareAddr(opts[2:8])
		}
		opts = opts[size:]
	}
	return ip, mac, true
}

func arp(mac net.HardwareAddr, sender netip.Addr, target net.HardwareAddr, ip netip.Addr) []byte {
	b := ethernet(broadcast, mac, etherARP, arpSize)
	p := b[etherSize:]
	binary.BigEndian.PutUint16(p[0:], 1)      // Ethernet
	binary.BigEndian.PutUint16(p[2:], 0x0800) // IPv4
	p[4], p[5] = 6, 4
	binary.BigEndian.PutUint16(p[6:], arpRequest)
	copy(p[8:], mac)
	copy(p[14:], sender.AsSlice())
	copy(p[18:], target)
	copy(p[24:], ip.AsSlice())
	return b
}

// discovery wraps a neighbour discovery message in IPv6 and Ethernet headers and fills in its checksum.
func discovery(mac net.HardwareAddr, src, dst netip.Addr, body []byte) []byte {
	group := dst.As16()
	to := net.HardwareAddr{0x33, 0x33, group[12], group[13], group[14], group[15]} // RFC 2464 section 7
	b := ethernet(to, mac, etherIPv6, ipv6Size+len(body))
	p := b[etherSize:]
	p[0] = 6 << 4
	binary.BigEndian.PutUint16(p[4:], uint16(len(body)))
	p[6], p[7] = icmpv6, hopLimit
	copy(p[8:], src.AsSlice())
	copy(p[24:], dst.AsSlice())
	copy(p[ipv6Size:], body)
	binary.BigEndian.PutUint16(p[ipv6Size+2:], checksum(src, dst, body))
	return b
}

func ethernet(to, from net.HardwareAddr, kind uint16, size int) []byte {
	b := make([]byte, etherSize+size)
	copy(b, to)
	copy(b[6:], from)
	binary.BigEndian.PutUint16(b[12:], kind)
	return b
}

// checksum computes the ICMPv6 checksum over the pseudo-header and body (RFC 8200 section 8.1). The checksum field in
// body must be zero.
func checksum(src, dst netip.Addr, body []byte) uint16 {
	pseudo := append(src.AsSlice(), dst.AsSlice()...)
	pseudo = binary.BigEndian.AppendUint32(pseudo, uint32(len(body)))
	pseudo = append(pseudo, 0, 0, 0, icmpv6)
	sum := uint32(0)
	for _, part := range [][]byte{pseudo, body} { // both parts have an even length
		for i := 0; i+1 < len(part); i += 2 {
			sum += uint32(binary.BigEndian.Uint16(part[i:]))
		}
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}

// solicitedNode returns the solicited-node multicast address of ip (RFC 4291 section 2.7.1).
func solicitedNode(ip netip.Addr) netip.Addr {
	a, group := ip.As16(), [16]byte{0: 0xff, 1: 0x02, 11: 1, 12: 0xff}
	copy(group[13:], a[13:])
	return netip.AddrFrom16(group)
}
