package codec

import "math/bits"

// g711 encodes and decodes G.711, which has no state.
type g711 struct{ muLaw bool }

func (g g711) Encode(dst []byte, pcm []int16) []byte {
	for _, sample := range pcm {
		if g.muLaw {
			dst = append(dst, MuLaw(int(sample)))
		} else {
			dst = append(dst, ALaw(int(sample)))
		}
	}
	return dst
}

func (g g711) Decode(dst []int16, payload []byte) []int16 {
	for _, code := range payload {
		if g.muLaw {
			dst = append(dst, int16(FromMuLaw(code)))
		} else {
			dst = append(dst, int16(FromALaw(code)))
		}
	}
	return dst
}

// ALaw encodes a 16-bit linear sample (ITU-T G.711, table 1a).
func ALaw(sample int) byte {
	sign := byte(0x80)
	if sample < 0 {
		sign, sample = 0, -sample-1
	}
	segment := 0
	for limit := 0xff; segment < 7 && sample > limit; limit = limit<<1 | 1 {
		segment++
	}
	shift := max(segment, 1) + 3
	return (sign | byte(segment)<<4 | byte(sample>>shift)&0x0f) ^ 0x55
}

// FromALaw decodes a sample (ITU-T G.711, table 1a).
func FromALaw(code byte) int {
	code ^= 0x55
	sample := int(code&0x0f)<<4 + 8
	if segment := code >> 4 & 7; segment > 0 {
		sample = (sample + 0x100) << (segment - 1)
	}
	if code&0x80 == 0 {
		return -sample
	}
	return sample
}

// muLawBias makes the segments of µ-law begin at powers of two.
const muLawBias = 0x84

// MuLaw encodes a 16-bit linear sample (ITU-T G.711, table 2a).
func MuLaw(sample int) byte {
	sign := byte(0)
	if sample < 0 {
		sign, sample = 0x80, -sample
	}
	sample = min(sample+muLawBias, 0x7fff)
	segment := bits.Len(uint(sample)) - 8
	return ^(sign | byte(segment)<<4 | byte(sample>>(segment+3))&0x0f)
}

// FromMuLaw decodes a sample (ITU-T G.711, table 2a).
func FromMuLaw(code byte) int {
	code = ^code
	sample := (int(code&0x0f)<<3+muLawBias)<<(code>>4&7) - muLawBias
	if code&0x80 != 0 {
		return -sample
	}
	return sample
}

// SwapLaw converts a payload of the codec, which must be PCMA or PCMU, to the other of the two in place.
func (id ID) SwapLaw(payload []byte) {
	for i, code := range payload {
		if id == PCMU {
			payload[i] = ALaw(FromMuLaw(code))
		} else {
			payload[i] = MuLaw(FromALaw(code))
		}
	}
}

// Silence overwrites a payload of the codec, which must be PCMA or PCMU, with silence.
func (id ID) Silence(payload []byte) {
	code := ALaw(0)
	if id == PCMU {
		code = MuLaw(0)
	}
	for i := range payload {
		payload[i] = code
	}
}
