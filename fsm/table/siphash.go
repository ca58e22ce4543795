package table

import (
	"encoding/binary"
	"math/bits"
)

// Sum128 is an integer modulo 2^128. Record hashes are added and subtracted as such integers, so the total does not
// depend on the order of changes.
type Sum128 struct{ Hi, Lo uint64 }

// Add returns s+t.
func (s Sum128) Add(t Sum128) Sum128 {
	lo, carry := bits.Add64(s.Lo, t.Lo, 0)
	hi, _ := bits.Add64(s.Hi, t.Hi, carry)
	return Sum128{hi, lo}
}

func (s Sum128) sub(t Sum128) Sum128 {
	lo, borrow := bits.Sub64(s.Lo, t.Lo, 0)
	hi, _ := bits.Sub64(s.Hi, t.Hi, borrow)
	return Sum128{hi, lo}
}

// Hash returns s as 16 bytes in big-endian order.
func (s Sum128) Hash() (h [16]byte) {
	binary.BigEndian.PutUint64(h[:8], s.Hi)
	binary.BigEndian.PutUint64(h[8:], s.Lo)
	return h
}

// SipHash computes SipHash-2-4 with 128 bits of output (Aumasson and Bernstein 2012, and the authors' reference code
// for the longer output). The hash is keyed because remote SIP peers control strings that end up in records. With a
// public hash function they could make two different states sum to the same value (RULES.md, rule 11).
func SipHash(key [16]byte, p []byte) Sum128 {
	k0, k1 := binary.LittleEndian.Uint64(key[:8]), binary.LittleEndian.Uint64(key[8:])
	v0 := k0 ^ 0x736f6d6570736575
	v1 := k1 ^ 0x646f72616e646f6d ^ 0xee // 0xee: 128-bit output
	v2 := k0 ^ 0x6c7967656e657261
	v3 := k1 ^ 0x7465646279746573
	last := uint64(len(p)) << 56
	for ; len(p) >= 8; p = p[8:] {
		m := binary.LittleEndian.Uint64(p)
		v3 ^= m
		v0, v1, v2, v3 = sipRound(v0, v1, v2, v3)
		v0, v1, v2, v3 = sipRound(v0, v1, v2, v3)
		v0 ^= m
	}
	for i, b := range p {
		last |= uint64(b) << (8 * i)
	}
	v3 ^= last
	v0, v1, v2, v3 = sipRound(v0, v1, v2, v3)
	v0, v1, v2, v3 = sipRound(v0, v1, v2, v3)
	v0 ^= last
	v2 ^= 0xee
	for range 4 {
		v0, v1, v2, v3 = sipRound(v0, v1, v2, v3)
	}
	lo := v0 ^ v1 ^ v2 ^ v3
	v1 ^= 0xdd
	for range 4 {
		v0, v1, v2, v3 = sipRound(v0, v1, v2, v3)
	}
	return Sum128{Hi: v0 ^ v1 ^ v2 ^ v3, Lo: lo}
}

// sipRound performs one SipHash round. It takes and returns values instead of a pointer, so that the state stays in
// registers when the function is inlined.
func sipRound(v0, v1, v2, v3 uint64) (w0, w1, w2, w3 uint64) {
	v0 += v1
	v2 += v3
	v1 = bits.RotateLeft64(v1, 13) ^ v0
	v3 = bits.RotateLeft64(v3, 16) ^ v2
	v0 = bits.RotateLeft64(v0, 32)
	v2 += v1
	v0 += v3
	v1 = bits.RotateLeft64(v1, 17) ^ v2
	v3 = bits.RotateLeft64(v3, 21) ^ v0
	v2 = bits.RotateLeft64(v2, 32)
	return v0, v1, v2, v3
}
