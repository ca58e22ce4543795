package g729

import "math/bits"

// frame holds the codewords of a speech frame (table 8).
type frame struct {
	spectrum  spectrumCode
	parity    int // P0
	subframes [2]subframeCode
}

// spectrumCode selects the line spectral frequencies of a frame.
type spectrumCode struct {
	predictor int // L0
	first     int // L1, a row of firstStage
	low, high int // L2 and L3, the rows of secondStage for the lower and the upper five frequencies
}

// subframeCode selects the excitation of a subframe.
type subframeCode struct {
	delay            int // P1 or P2
	positions, signs int // C and S
	gainA, gainB     int // GA and GB
}

// field is a codeword and its width in bits.
type field struct {
	value *int
	width int
}

// fields lists the codewords in the order of transmission.
func (f *frame) fields() [15]field {
	l, a, b := &f.spectrum, &f.subframes[0], &f.subframes[1]
	return [...]field{
		{&l.predictor, 1}, {&l.first, 7}, {&l.low, 5}, {&l.high, 5},
		{&a.delay, 8}, {&f.parity, 1}, {&a.positions, 13}, {&a.signs, 4}, {&a.gainA, 3}, {&a.gainB, 4},
		{&b.delay, 5}, {&b.positions, 13}, {&b.signs, 4}, {&b.gainA, 3}, {&b.gainB, 4},
	}
}

// pack appends the frame to dst, most significant bit first.
func (f *frame) pack(dst []byte) []byte {
	var buffer, held int
	for _, field := range f.fields() {
		buffer = buffer<<field.width | *field.value
		for held += field.width; held >= 8; held -= 8 {
			dst = append(dst, byte(buffer>>(held-8)))
		}
	}
	return dst
}

// unpack reads the frame from the first FrameBytes of data.
func (f *frame) unpack(data []byte) {
	var buffer, held int
	for _, field := range f.fields() {
		for ; held < field.width; held += 8 {
			buffer, data = buffer<<8|int(data[0]), data[1:]
		}
		held -= field.width
		*field.value = buffer >> held & (1<<field.width - 1)
	}
}

// delayParity returns the odd parity of the six most significant bits of the first delay (clause 3.7.2).
func (f *frame) delayParity() int {
	return 1 - bits.OnesCount(uint(f.subframes[0].delay>>2))%2
}
