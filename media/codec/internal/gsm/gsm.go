// Package gsm implements the GSM 06.10 full-rate codec (ETSI EN 300 961), with the frames of RFC 3551 section 4.5.8.
//
// A frame describes 20 ms of audio at 8,000 Hz by a short-term filter and four subframes. Each subframe has a long-term
// prediction and 13 regularly spaced pulses. The arithmetic follows clause 4 of GSM 06.10 to the bit; later editions
// number it as clause 5. The package does not conceal lost packets.
package gsm

import "math/bits"

// The size of a frame.
const (
	FrameSamples = 160
	FrameBytes   = 33
)

const (
	signature               = 0xd // the first four bits of every frame
	order                   = 8   // of the short-term filter
	subframeSamples         = 40
	pulseCount              = 13
	shortestLag, longestLag = 40, 120
	emphasis                = 28180 // the coefficient of the pre-emphasis and de-emphasis filters
)

// frame holds the coded parameters (table 1.1).
type frame struct {
	ratios    [order]int // log-area ratios
	subframes [FrameSamples / subframeSamples]subframe
}

type subframe struct {
	lag, gain  int // of the long-term prediction
	grid, peak int // the position of the first pulse, and the largest amplitude
	pulses     [pulseCount]int
}

// fields calls visit for each parameter, in the order of transmission.
func (f *frame) fields(visit func(value, width int) int) {
	for i := range f.ratios {
		f.ratios[i] = visit(f.ratios[i], ratioCodings[i].width)
	}
	for i := range f.subframes {
		s := &f.subframes[i]
		s.lag, s.gain, s.grid, s.peak = visit(s.lag, 7), visit(s.gain, 2), visit(s.grid, 2), visit(s.peak, 6)
		for k := range s.pulses {
			s.pulses[k] = visit(s.pulses[k], 3)
		}
	}
}

func (f *frame) pack(dst []byte) []byte {
	pending, count := signature, 4
	f.fields(func(value, width int) int {
		if pending, count = pending<<width|value, count+width; count >= 8 {
			count -= 8
			dst = append(dst, byte(pending>>count))
		}
		return value
	})
	return dst
}

func (f *frame) unpack(b []byte) {
	pending, count := int(b[0]), 4
	f.fields(func(_, width int) int {
		if count < width {
			b = b[1:]
			pending, count = pending<<8|int(b[0]), count+8
		}
		count -= width
		return pending >> count & (1<<width - 1)
	})
}

// ratioCodings describe the quantizer of each log-area ratio (tables 4.1 and 4.2).
var ratioCodings = [order]struct{ width, slope, offset, inverseSlope int }{
	{6, 20480, 0, 13107}, {6, 20480, 0, 13107}, {5, 20480, 2048, 13107}, {5, 20480, -2560, 13107},
	{4, 13964, 94, 19223}, {4, 15360, -1792, 17476}, {3, 8534, -341, 31454}, {3, 9036, -1144, 29708},
}

// spans holds the sample offsets that divide a frame into four segments. The coefficients of the short-term filter are
// constant within each segment (table 3.2).
var spans = [5]int{0, 13, 27, 40, FrameSamples}

// envelope holds the decoded log-area ratios of the previous frame.
type envelope [order]int

// advance returns the reflection coefficients for each span of the next frame (clauses 4.2.8 and 4.2.9).
func (e *envelope) advance(codes *[order]int) (reflections [len(spans) - 1][order]int) {
	for i, coding := range ratioCodings {
		previous := e[i]
		e[i] = saturate(2 * multiply(coding.inverseSlope, saturate((codes[i]-1<<(coding.width-1))<<10-2*coding.offset)))
		quarters := previous>>2 + e[i]>>2
		for span, ratio := range [...]int{quarters + previous>>1, previous>>1 + e[i]>>1, quarters + e[i]>>1, e[i]} {
			m := magnitude(ratio)
			switch {
			case m < 11059:
				m *= 2
			case m < 20070:
				m += 11059
			default:
				m = saturate(m>>2 + 26112)
			}
			reflections[span][i] = withSign(m, ratio)
		}
	}
	return reflections
}

// longTermGains are the values of subframe.gain (table 4.3b).
var longTermGains = [4]int{3277, 11469, 21299, 32767}

// residual holds the latest reconstructed input of the short-term synthesis filter, oldest first.
type residual [longestLag]int

// predict returns the long-term prediction of the next subframe (clauses 4.2.12 and 4.3.2).
func (r *residual) predict(lag, gain int) (prediction [subframeSamples]int) {
	for i, x := range r[longestLag-lag:][:subframeSamples] {
		prediction[i] = multiply(longTermGains[gain], x)
	}
	return prediction
}

// extend adds the pulses of a subframe to its prediction. It appends the sum to r and also returns the sum (clauses
// 4.2.16 to 4.2.18).
func (r *residual) extend(prediction *[subframeSamples]int, s *subframe) []int {
	added := r[copy(r[:], r[subframeSamples:]):]
	copy(added, prediction[:])
	mantissa, shift := splitPeak(s.peak)
	for i, code := range s.pulses {
		pulse := saturate(multiply(18431+2048*mantissa, (2*code-7)<<12)+1<<shift>>1) >> shift // table 4.6
		added[s.grid+3*i] = saturate(added[s.grid+3*i] + pulse)
	}
	return added
}

// splitPeak converts a coded peak to a mantissa from 0 to 7 and a right shift from 0 to 10 (clause 4.2.15).
func splitPeak(peak int) (mantissa, shift int) {
	if peak >= 8 {
		return peak & 7, 7 - peak>>3
	}
	missing := 4 - bits.Len(uint(peak))
	return ((peak+1)<<missing - 1) & 7, 6 + missing
}

// multiply returns the rounded product of two fixed-point numbers with 15 fractional bits (Q15).
func multiply(a, b int) int { return (a*b + 1<<14) >> 15 }

// saturate limits a value to 16 bits.
func saturate(x int) int {
	if int(int16(x)) == x {
		return x
	}
	return x>>63 ^ 32767
}

func magnitude(x int) int { return min(max(x, -x), 32767) }

func withSign(m, sign int) int {
	if sign < 0 {
		return -m
	}
	return m
}
