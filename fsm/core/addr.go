package core

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"tandem/cluster/wire"
)

// ErrAddress reports that a string is not a valid address or network.
var ErrAddress = errors.New("not a valid IP address")

// Addr is a transport address: an IP address (IPv4 in its mapped form) and a port. The type exists because this package
// may not import package net, and because addresses must be cheap to compare and hash.
type Addr struct {
	IP   [16]byte
	Port uint16 // 0: none
}

// Fields implements [Encodable].
func (a *Addr) Fields(c *wire.Codec) {
	c.Fixed(a.IP[:])
	c.U16(&a.Port)
}

// Prefix is an IP network: an address and a prefix length. An IPv4 address is stored as an IPv4-mapped IPv6 address, so
// 96 is added to its prefix length. For example, an IPv4 /32 has Bits 128.
type Prefix struct {
	IP   [16]byte
	Bits uint8 // prefix length, 0 to 128
}

// Fields implements [Encodable].
func (p *Prefix) Fields(c *wire.Codec) {
	c.Fixed(p.IP[:])
	c.U8(&p.Bits)
	if p.Bits > 128 {
		c.Fail("prefix of %d bits: %w", p.Bits, wire.ErrMalformed)
	}
}

// mappedBits is the length of ::ffff:0:0/96, the network of mapped IPv4
// addresses (RFC 4291 section 2.5.5.2).
const mappedBits = 96

// AddrFrom16 returns the Addr for a 16-byte IP address, in the form that netip.Addr.As16 returns for both IPv4 and
// IPv6.
func AddrFrom16(ip [16]byte, port uint16) Addr { return Addr{IP: ip, Port: port} }

// AddrFrom4 returns the Addr for a 4-byte IPv4 address.
func AddrFrom4(ip [4]byte, port uint16) Addr {
	a := Addr{Port: port}
	a.IP[10], a.IP[11] = 0xff, 0xff
	copy(a.IP[12:], ip[:])
	return a
}

// IsZero reports whether a is the zero Addr.
func (a Addr) IsZero() bool { return a == Addr{} }

// Is4 reports whether a is an IPv4 address.
func (a Addr) Is4() bool { return Is4(a.IP) }

// Is4 reports whether p is an IPv4 network.
func (p Prefix) Is4() bool { return p.Bits >= mappedBits && Is4(p.IP) }

// Is4 reports whether ip is an IPv4 address in mapped form.
func Is4(ip [16]byte) bool {
	return [12]byte(ip[:12]) == [12]byte{10: 0xff, 11: 0xff}
}

// Host returns the network that contains only the IP address of a.
func (a Addr) Host() Prefix { return Prefix{IP: a.IP, Bits: 128} }

// Masked returns p with all bits after the prefix length set to zero.
func (p Prefix) Masked() Prefix {
	for i := range p.IP {
		switch bits := int(p.Bits) - 8*i; {
		case bits <= 0:
			p.IP[i] = 0
		case bits < 8:
			p.IP[i] &= ^byte(0) << (8 - bits)
		}
	}
	return p
}

// Contains reports whether the network p contains a. The port is ignored.
func (p Prefix) Contains(a Addr) bool {
	return Prefix{a.IP, p.Bits}.Masked() == p.Masked()
}

// ParseAddr parses "192.0.2.1:5060", "[2001:db8::1]:5060", or an IP address alone, in which case the port is 0 and the
// brackets around IPv6 are optional. IPv6 zones are not supported. Errors wrap [ErrAddress].
func ParseAddr(s string) (Addr, error) {
	host, port := s, ""
	if bracketed, ok := strings.CutPrefix(s, "["); ok {
		inside, after, closed := strings.Cut(bracketed, "]")
		if !closed || after != "" && after[0] != ':' || !strings.Contains(inside, ":") {
			return Addr{}, badAddress(s)
		}
		host, port = inside, after
	} else if strings.Count(s, ":") == 1 {
		i := strings.IndexByte(s, ':')
		host, port = s[:i], s[i:]
	}
	ip, ok := ParseIP(host)
	if !ok {
		return Addr{}, badAddress(s)
	}
	a := Addr{IP: ip}
	if port != "" {
		n, err := strconv.ParseUint(port[1:], 10, 16)
		if err != nil {
			return Addr{}, badAddress(s)
		}
		a.Port = uint16(n)
	}
	return a, nil
}

// ParsePrefix parses "192.0.2.0/24", "192.0.2.0/255.255.255.0", "2001:db8::/32", or an IP address alone, which means a
// single host. The host bits must be zero, so that a mistyped length is noticed. Errors wrap [ErrAddress].
func ParsePrefix(s string) (Prefix, error) {
	host, length, hasLength := strings.Cut(s, "/")
	ip, ok := ParseIP(strings.Trim(host, "[]"))
	if !ok {
		return Prefix{}, badAddress(s)
	}
	p := Prefix{IP: ip, Bits: 128}
	if !hasLength {
		return p, nil
	}
	n, err := strconv.ParseUint(length, 10, 8)
	if mask, dotted := ParseIP(length); dotted && Is4(mask) && Is4(ip) {
		m := binary.BigEndian.Uint32(mask[12:])
		if n, err = uint64(bits.OnesCount32(m)), nil; m<<n != 0 {
			return Prefix{}, fmt.Errorf("%.*q has an invalid netmask (a valid example is 255.255.255.0): %w", MaxName, s, ErrAddress)
		}
	}
	if err != nil || n > 128 || Is4(ip) && n > 32 {
		return Prefix{}, fmt.Errorf("%.*q has an invalid prefix length %q: %w", MaxName, s, length, ErrAddress)
	}
	p.Bits = uint8(n)
	if Is4(ip) {
		p.Bits += mappedBits
	}
	if p.Masked() != p {
		return Prefix{}, fmt.Errorf("%.*q is not the first address of its network (did you mean %s?): %w", MaxName, s, p.Masked(), ErrAddress)
	}
	return p, nil
}

func badAddress(s string) error { return fmt.Errorf("%.*q: %w", MaxName, s, ErrAddress) }

// String returns the address in the form that ParseAddr accepts: "192.0.2.1:5060", "[2001:db8::1]:5060", or the IP
// address alone if the port is 0. It returns "" for the zero Addr.
func (a Addr) String() string {
	switch {
	case a.IsZero():
		return ""
	case a.Port == 0:
		return string(AppendIP(nil, a.IP))
	case a.Is4():
		return string(AppendIP(nil, a.IP)) + ":" + strconv.Itoa(int(a.Port))
	}
	return "[" + string(AppendIP(nil, a.IP)) + "]:" + strconv.Itoa(int(a.Port))
}

// String returns the network in the form that ParsePrefix accepts. The length is omitted for a single host.
func (p Prefix) String() string {
	bits := int(p.Bits)
	if p.Is4() {
		bits -= mappedBits
	}
	if p.Bits == 128 {
		return string(AppendIP(nil, p.IP))
	}
	return string(AppendIP(nil, p.IP)) + "/" + strconv.Itoa(bits)
}

// MarshalText returns the same text as String.
func (a Addr) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText parses text with ParseAddr. Empty text yields the zero Addr.
func (a *Addr) UnmarshalText(text []byte) (err error) {
	if len(text) == 0 {
		*a = Addr{}
		return nil
	}
	*a, err = ParseAddr(string(text))
	return err
}

// MarshalText returns the same text as String.
func (p Prefix) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText parses text with ParsePrefix.
func (p *Prefix) UnmarshalText(text []byte) (err error) {
	*p, err = ParsePrefix(string(text))
	return err
}

// DistinctNetworks returns the networks with their host bits cleared and duplicates removed.
func DistinctNetworks(list []Prefix) []Prefix {
	out := make([]Prefix, 0, len(list))
	for _, p := range list {
		if p = p.Masked(); !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	return out
}

// AnyContains reports whether any network in list contains the address.
func AnyContains(list []Prefix, a Addr) bool {
	for _, p := range list {
		if p.Contains(a) {
			return true
		}
	}
	return false
}
