package g729

import "math"

// postfilter makes the coding noise less audible. It deepens the valleys between the harmonics of the pitch and between
// the resonances of the LP filter, where the noise is strongest in relation to the speech (clause A.4.2).
type postfilter struct {
	residual [longestPeriod + subframeSamples]float32 // ends with the current subframe
	lastTilt float32                                  // the last input sample of the tilt compensation
	memory   memory
	gain     float32
	highPass highPass
}

// noPitch is the pitch period of comfort noise. It turns off the long-term postfilter.
const noPitch = 0

func newPostfilter() postfilter {
	return postfilter{
		gain:     1,
		highPass: highPass{b0: 0.93980581, b1: -1.8795834, a1: -1.9330735, a2: 0.93589199}, // equation 91
	}
}

// apply runs the postfilter on one subframe and appends the result to dst. The speech slice holds ten past samples
// followed by the subframe. The filter argument must be the LP filter that synthesized the subframe.
func (p *postfilter) apply(dst []int16, a *filter, speech []float32, period int) []int16 {
	numerator, denominator := a.widen(0.55), a.widen(0.7) // equation A.12
	x := numerator.residual(speech)
	copy(p.residual[:], p.residual[subframeSamples:])
	*delayed(p.residual[:], 0) = x
	if period != noPitch {
		x = p.stressPitch(&x, period)
	}
	k := tilt(&numerator, &denominator)
	for n, sample := range x {
		x[n], p.lastTilt = sample+k*p.lastTilt, sample
	}
	x = denominator.synthesize(&x, p.memory)
	p.memory = x.tail()

	// Restore the energy that the subframe had before the filters (clause A.4.2.4).
	var wanted float32
	if before, after := (*vector)(speech[order:]), dot(&x, &x); after > 0 {
		wanted = sqrt(dot(before, before) / after)
	}
	for _, sample := range x {
		p.gain = 0.9*p.gain + 0.1*wanted
		dst = append(dst, round(2*p.highPass.next(p.gain*sample))) // the encoder has halved the signal
	}
	p.gain = limit(p.gain)
	return dst
}

// stressPitch is the long-term postfilter (G.729 clause A.4.2.1). It emphasises the pitch by mixing the residual signal
// x with the signal one pitch period earlier. If the two correlate too weakly (equation 82), it returns x unchanged.
func (p *postfilter) stressPitch(x *vector, period int) vector {
	period = min(period, longestPeriod-3)
	past := delayed(p.residual[:], periods{period - 3, period + 3}.bestMatch(x, p.residual[:]))
	correlation, energy := dot(x, past), dot(past, past)
	if correlation <= 0 || correlation*correlation < 0.5*energy*dot(x, x) {
		return *x
	}
	g := 0.5 * min(correlation/energy, 1)
	return mix(1/(1+g), x, g/(1+g), past)
}

// tilt returns the coefficient of the first-order filter that undoes the low-pass effect of the short-term postfilter
// (clause A.4.2.3). The standard uses 22 samples of the impulse response. This function uses 40, which makes a
// negligible difference.
func tilt(numerator, denominator *filter) float32 {
	h := vector{1}
	copy(h[1:], numerator[:])
	h = denominator.synthesize(&h, memory{})
	var next vector
	copy(next[:], h[1:])
	return 0.8 * min(-dot(&h, &next)/dot(&h, &h), 0)
}

// round returns the nearest 16-bit sample.
func round(x float32) int16 {
	const offset = 1 << 17 // makes x positive, so that the conversion rounds down
	return int16(min(max(int32(float64(x)+offset+0.5)-offset, math.MinInt16), math.MaxInt16))
}
