package numtable

import (
	"crypto/sha256"
	"encoding/binary"
)

// Network is an IP network. An IPv4 address is in its IPv4-mapped form, so 96 is added to its prefix length.
type Network struct {
	IP   [16]byte
	Bits uint8 // prefix length, 0 to 128
}

const (
	mappedBits = 96      // the length of ::ffff:0:0/96
	hashedKey  = 1 << 59 // set in the key of an IPv6 network
)

func (n Network) is4() bool {
	return n.Bits >= mappedBits && [12]byte(n.IP[:12]) == [12]byte{10: 0xff, 11: 0xff}
}

// row returns the row of a network. The lowest byte of its value is the prefix length plus 1. An IPv6 network does not fit
// into a row, so the key and the rest of the value hold 115 bits of its hash.
func (n Network) row() row {
	if i := int(n.Bits / 8); i < len(n.IP) {
		n.IP[i] &^= 0xff >> (n.Bits % 8)
		clear(n.IP[i+1:])
	}
	bits := uint64(n.Bits)
	if n.is4() {
		return row{key: classNetwork | bits<<32 | uint64(binary.BigEndian.Uint32(n.IP[12:])), value: bits + 1}
	}
	sum := sha256.Sum256(append(n.IP[:], n.Bits))
	return row{key: classNetwork | hashedKey | binary.BigEndian.Uint64(sum[:])%hashedKey, value: binary.BigEndian.Uint64(sum[8:])<<8 | (bits + 1)}
}

// network is the inverse of [Network.row] for an IPv4 network.
func (r row) network() *Network {
	n := &Network{IP: [16]byte{10: 0xff, 11: 0xff}, Bits: uint8(r.key >> 32)}
	binary.BigEndian.PutUint32(n.IP[12:], uint32(r.key))
	return n
}

// HasAddress reports whether a network in a table contains an IP address. IPv4 addresses match only IPv4 networks. The
// arguments s and chunk are those of [Lookup].
func HasAddress(s *Summary, chunk func(i int) Chunk, ip [16]byte) bool {
	n := Network{IP: ip, Bits: mappedBits}
	if !n.is4() {
		n.Bits = 0
	}
	for ; n.Bits <= 128; n.Bits++ {
		if s.Networks[n.Bits/8]>>(n.Bits%8)&1 != 0 {
			if want := n.row(); s.floor(chunk, want.key) == want {
				return true
			}
		}
	}
	return false
}
