// Package ilbc implements the internet Low Bit Rate Codec of RFC 3951, with frames of 20 and 30 ms at 8,000 Hz.
//
// A frame holds a linear prediction filter and its excitation. The loudest part of the excitation is the start state,
// which is quantized sample by sample. The rest is coded outwards from there, with codebooks that are made of the
// excitation decoded so far. No frame depends on the excitation of an earlier frame, so a loss does not spread.
//
// The decoder has no enhancer (section 4.6), which does not affect interoperability. Section numbers refer to RFC 3951.
package ilbc

const (
	order        = 10 // of the linear prediction
	blockSamples = 40 // the RFC calls a block a sub-block
	mostBlocks   = 6
	mostSamples  = mostBlocks * blockSamples
	longestState = 58
	stages       = 3 // codebook vectors for each segment
)

// classes says how the bits of one iLBC parameter are divided among the three classes of bit error sensitivity. Each
// element is a number of bits. The first class holds the most significant bits.
type classes [3]int

// mode describes one of the two frame sizes.
type mode struct {
	bytes, blocks int
	stateSamples  int
	spectra       int // LSF vectors in a frame
	startBits     int
	indices       [mostBlocks - 1][stages]classes // for each segment
	gains         [mostBlocks - 1][stages]classes
}

// The parameters of iLBC's two modes, with frames of 20 ms and 30 ms (RFC 3951 table 3.2).
var (
	mode20 = mode{
		bytes: 38, blocks: 4, stateSamples: 57, spectra: 1, startBits: 2,
		indices: [mostBlocks - 1][stages]classes{
			{{6, 0, 1}, {0, 0, 7}, {0, 0, 7}},
			{{7, 0, 1}, {0, 0, 7}, {0, 0, 7}},
			{{0, 0, 8}, {0, 0, 8}, {0, 0, 8}},
		},
		gains: [mostBlocks - 1][stages]classes{
			{{2, 0, 3}, {1, 1, 2}, {0, 0, 3}},
			{{1, 2, 2}, {1, 1, 2}, {0, 0, 3}},
			{{1, 1, 3}, {0, 2, 2}, {0, 0, 3}},
		},
	}
	mode30 = mode{
		bytes: 50, blocks: 6, stateSamples: 58, spectra: 2, startBits: 3,
		indices: [mostBlocks - 1][stages]classes{
			{{4, 2, 1}, {0, 0, 7}, {0, 0, 7}},
			{{6, 1, 1}, {0, 0, 7}, {0, 0, 7}},
			{{0, 7, 1}, {0, 0, 8}, {0, 0, 8}},
			{{0, 7, 1}, {0, 0, 8}, {0, 0, 8}},
			{{0, 7, 1}, {0, 0, 8}, {0, 0, 8}},
		},
		gains: [mostBlocks - 1][stages]classes{
			{{1, 1, 3}, {1, 1, 2}, {0, 0, 3}},
			{{1, 2, 2}, {1, 2, 1}, {0, 0, 3}},
			{{0, 2, 3}, {0, 2, 2}, {0, 0, 3}},
			{{0, 1, 4}, {0, 1, 3}, {0, 0, 3}},
			{{0, 1, 4}, {0, 1, 3}, {0, 0, 3}},
		},
	}
)

func (m *mode) samples() int { return m.blocks * blockSamples }

// frame holds the coded parameters.
type frame struct {
	mode
	spectrum   [2][len(splits)]int
	start      int // the start state lies in the blocks start-1 and start
	stateFirst int // 1 if the start state is at the beginning of these blocks, and 0 if it is at their end
	scale      int
	state      [longestState]int
	codes      [mostBlocks - 1]code // for each segment
	empty      int                  // 1 if the frame is to be treated as lost
}

// code selects the codebook vectors and the gains of one segment.
type code struct{ indices, gains [stages]int }

// fields passes each parameter of the frame to the given function and stores the value that it returns. The order is
// that of RFC 3951, table 3.2.
func (f *frame) fields(visit func(value int, bits classes) int) {
	for i := range f.spectra {
		for k, split := range splits {
			f.spectrum[i][k] = visit(f.spectrum[i][k], classes{split.bits})
		}
	}
	f.start = visit(f.start, classes{f.startBits})
	f.stateFirst = visit(f.stateFirst, classes{1})
	f.scale = visit(f.scale, classes{6})
	for i := range f.stateSamples {
		f.state[i] = visit(f.state[i], classes{0, 1, 2})
	}
	for _, group := range [...][2]int{{0, 1}, {1, f.blocks - 1}} { // the short segment, and then all others
		for i := group[0]; i < group[1]; i++ {
			for stage, bits := range f.indices[i] {
				f.codes[i].indices[stage] = visit(f.codes[i].indices[stage], bits)
			}
		}
		for i := group[0]; i < group[1]; i++ {
			for stage, bits := range f.gains[i] {
				f.codes[i].gains[stage] = visit(f.codes[i].gains[stage], bits)
			}
		}
	}
	f.empty = visit(f.empty, classes{0, 0, 1})
}

// pack appends the frame's bits, one class after the other (section 3.8).
func (f *frame) pack(dst []byte) []byte {
	pending, count := 0, 0
	for class := range len(classes{}) {
		f.fields(func(value int, bits classes) int {
			part := value
			for _, later := range bits[class+1:] {
				part >>= later
			}
			if pending, count = pending<<bits[class]|part&(1<<bits[class]-1), count+bits[class]; count >= 8 {
				count -= 8
				dst = append(dst, byte(pending>>count))
			}
			return value
		})
	}
	return dst
}

// unpack is the inverse of pack. All parameters must be zero before the call.
func (f *frame) unpack(b []byte) {
	pending, count := 0, 0
	for class := range len(classes{}) {
		f.fields(func(value int, bits classes) int {
			if count < bits[class] {
				pending, count, b = pending<<8|int(b[0]), count+8, b[1:]
			}
			count -= bits[class]
			return value<<bits[class] | pending>>count&(1<<bits[class]-1)
		})
	}
}

// highPass holds the state that a second-order high-pass filter keeps between samples.
type highPass [2]float64

// The coefficients b0, b1, b2, a1 and a2 of the filters that remove hum from the input and the output (sections 3.1 and
// 4.8).
var (
	inputFilter  = [5]float64{0.92727436, -1.8544941, 0.92727436, -1.9059465, 0.9114024}
	outputFilter = [5]float64{0.93980581, -1.8795834, 0.93980581, -1.9330735, 0.93589199}
)

// tiny is added in recursive filters, so that silence does not decay to denormal numbers, which are very slow.
const tiny = 1e-12

func (h *highPass) apply(signal []float64, c [5]float64) {
	for i, x := range signal {
		y := c[0]*x + h[0] + tiny
		h[0], h[1], signal[i] = c[1]*x-c[3]*y+h[1], c[2]*x-c[4]*y, y
	}
}

// dot returns the inner product of a and the beginning of b. The encoder spends half of its time here.
func dot(a, b []float64) (sum float64) {
	i := 0
	for ; i+8 <= len(a); i += 8 {
		x, y := (*[8]float64)(a[i:i+8]), (*[8]float64)(b[i:i+8])
		sum += (x[0]*y[0] + x[1]*y[1] + x[2]*y[2] + x[3]*y[3]) + (x[4]*y[4] + x[5]*y[5] + x[6]*y[6] + x[7]*y[7])
	}
	for ; i < len(a); i++ {
		sum += a[i] * b[i]
	}
	return sum
}

// nearest returns the index of the level that is closest to x. The levels ascend.
func nearest(levels []float64, x float64) (i int) {
	for i+1 < len(levels) && 2*x > levels[i]+levels[i+1] {
		i++
	}
	return i
}
