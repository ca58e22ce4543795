// Package ipscope holds the one definition of which IP addresses are public. It looks only at the address, and knows
// nothing about routes or configuration.
//
// Use [Public] before connecting to an address that a peer has named, and [Private] to recognise a peer behind a NAT.
// Loopback, multicast, broadcast and unspecified addresses are neither. The ranges for documentation (RFC 5737, RFC 3849)
// count as public, so that examples and tests can stand for the internet.
package ipscope

import "net/netip"

// Public reports whether ip is a unicast address on the public internet (RFC 6890). An IPv6 address that is translated or
// tunnelled to an IPv4 address is not public, because that IPv4 address may be private.
func Public(ip netip.Addr) bool {
	if ip = ip.Unmap(); !ip.IsGlobalUnicast() || ip.IsPrivate() {
		return false
	}
	if ip.Is6() {
		b := ip.As16()
		first := uint16(b[0])<<8 | uint16(b[1])
		return first>>13 == 1 && // 2000::/3
			(first != 0x2001 || b[2] >= 2) && // 2001::/23, which includes Teredo
			first != 0x2002 // 6to4
	}
	switch b := ip.As4(); {
	case b[0] == 0, b[0] >= 240: // "this network", and the reserved range
	case b[0] == 100 && b[1]&0xc0 == 64: // carrier-grade NAT (RFC 6598)
	case b[0] == 192 && b[1] == 0 && b[2] == 0: // DS-Lite and 464XLAT (RFC 7335)
	case b[0] == 198 && b[1]&0xfe == 18: // benchmarks (RFC 2544), which VPN clients hand out too
	default:
		return true
	}
	return false
}

// Private reports whether ip is a unicast address that is valid only inside its own network.
func Private(ip netip.Addr) bool {
	ip = ip.Unmap()
	return (ip.IsGlobalUnicast() || ip.IsLinkLocalUnicast()) && !Public(ip)
}
