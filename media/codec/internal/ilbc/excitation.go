package ilbc

import (
	"math"
	"slices"
)

// excitation is the input of the synthesis filter for one frame.
type excitation [mostSamples]float64

// statePosition returns the first sample of the start state (section 3.5.1).
func (f *frame) statePosition() int {
	return (f.start-1)*blockSamples + (1-f.stateFirst)*(2*blockSamples-f.stateSamples)
}

// stateScale returns the factor between the stateLevels and the samples of the start state (section 3.5.2).
func (f *frame) stateScale() float64 { return math.Pow(10, peakLevels[f.scale]) / 4.5 }

// decodeState fills in the start state (section 4.2).
func (e *excitation) decodeState(f *frame, filters *[mostBlocks]filter) {
	state, scale := e[f.statePosition():][:f.stateSamples], f.stateScale()
	for i := range state {
		state[i] = scale * stateLevels[f.state[i]]
	}
	slices.Reverse(state)
	disperse(state, &filters[f.start-1])
	slices.Reverse(state)
}

// disperse applies the all-pass filter of section 3.5.2 to the start state, as a circular convolution.
func disperse(state []float64, a *filter) {
	var buffer [order + 2*longestState]float64
	signal := buffer[:order+2*len(state)]
	copy(signal[order:], state)
	a.synthesize(signal)
	clear(state)
	for i := range 2 * len(state) { // the numerator is A(z) in reverse order
		state[i%len(state)] += signal[i] + dot(a[:], signal[i+1:])
	}
}

// segment is a part of the excitation signal that is coded with a codebook. Segments that precede the frame's start
// state (the samples that are coded first) are coded in reverse time order.
type segment struct {
	first, direction, length int
	known                    int // how many samples before first have been decoded
}

// segment returns segment n of the frame. Segments are numbered from 0 to f.blocks-2, in the order in which they are
// coded (section 3.6.1). The first segment is short and completes the two blocks of the start state.
func (f *frame) segment(n int) segment {
	begin, short := (f.start-1)*blockSamples, 2*blockSamples-f.stateSamples
	switch {
	case n == 0 && f.stateFirst == 1:
		return segment{begin + f.stateSamples, 1, short, f.stateSamples}
	case n == 0:
		return segment{begin + short - 1, -1, short, f.stateSamples}
	case f.start+n < f.blocks:
		return segment{(f.start + n) * blockSamples, 1, blockSamples, (n + 1) * blockSamples}
	}
	known := (n + 1) * blockSamples
	return segment{f.samples() - known - 1, -1, blockSamples, known}
}

// read copies the excitation to dst in the segment's direction, beginning offset samples after the segment's start.
func (s segment) read(dst []float64, e *excitation, offset int) {
	for i := range dst {
		dst[i] = e[s.first+(offset+i)*s.direction]
	}
}

// memory fills the end of dst with the decoded samples that precede the segment.
func (s segment) memory(dst []float64, e *excitation) {
	known := min(s.known, len(dst))
	s.read(dst[len(dst)-known:], e, -known)
}

// decodeSegment decodes segment n of a frame's excitation signal (RFC 3951 section 4.4). It overwrites the given
// codebook, which it uses as a temporary buffer.
func (e *excitation) decodeSegment(f *frame, n int, book *codebook) {
	s := f.segment(n)
	var memory [longMemory]float64
	s.memory(memory[:], e)
	book.fill(&memory, s.length)
	gain := 1.0
	for stage, index := range f.codes[n].indices {
		gain = gainScale(gain) * gainLevels[stage][f.codes[n].gains[stage]]
		for i, x := range book.vector(fullIndex(index, n, stage)) {
			e[s.first+i*s.direction] += gain * x
		}
	}
}

// gainScale returns the scale factor for the gainLevels of a codebook stage, given the previous stage's gain (section
// 3.6.4.2).
func gainScale(previous float64) float64 { return max(math.Abs(previous), 0.1) }

// The sizes of the codebooks (section 3.6.3).
const (
	shortMemory, longMemory = 85, 147 // for the short segment, and for a whole block
	augmentedCount          = 20
	overlap                 = 5 // interpolated samples in an augmented vector
	largestCodebook         = 256
)

// codebook holds the vectors for one segment in two sections: the base section, and the expanded section, which is a
// filtered copy.
type codebook struct {
	length    int // of a vector
	delays    int // the vectors in each section that are plain parts of the memory
	size      int // all vectors in each section
	memory    [2][longMemory]float64
	augmented [2][augmentedCount][blockSamples]float64
}

// fill builds the adaptive codebook from past excitation samples (memory), for vectors of the given length. Vectors
// that are shorter than a full block use only the most recent samples.
func (c *codebook) fill(memory *[longMemory]float64, length int) {
	var padded [longMemory + len(expansionTaps) - 1]float64
	copy(padded[3:], memory[:])
	c.memory[0] = *memory
	for i := range memory {
		c.memory[1][i] = dot(expansionTaps[:], padded[i:])
	}
	c.length = length
	if length < blockSamples {
		c.delays, c.size = shortMemory-length+1, shortMemory-length+1
		return
	}
	c.delays, c.size = longMemory-length+1, longMemory-length+1+augmentedCount
	for section := range c.augmented { // repeat periods that are shorter than a block (section 3.6.3.3)
		for n := range augmentedCount {
			period, vector := blockSamples-augmentedCount+n, &c.augmented[section][n]
			last := c.memory[section][longMemory-period:]
			copy(vector[copy(vector[:], last):], last)
			for i, earlier := range c.memory[section][longMemory-period-overlap:][:overlap] {
				x := &vector[period-overlap+i]
				*x += (earlier - *x) * float64(i) / overlap
			}
		}
	}
}

// vector returns the codebook vector with the given index (section 3.6.4), or nil for the two unused indices of the 20
// ms mode.
func (c *codebook) vector(index int) []float64 {
	section := 0
	if index >= c.size {
		section, index = 1, index-c.size
	}
	switch {
	case index < c.delays:
		return c.memory[section][longMemory-c.length-index:][:c.length]
	case index < c.size:
		return c.augmented[section][index-c.delays][:]
	}
	return nil
}

// fullIndex converts a codebook index from the iLBC bitstream to the index that codebook.vector expects. They differ
// only in segment 1 after the first stage. There the bitstream uses 7-bit indices, which omit the 64 longest delays of
// each codebook section (RFC 3951 table 3.1).
func fullIndex(index, segment, stage int) int {
	if segment != 1 || stage == 0 {
		return index
	}
	return index + (index+augmentedCount)/64*64
}
