package gsm

import "math/bits"

// Encoder encodes one stream. The zero value is ready for use.
type Encoder struct {
	input      int // the previous sample
	offsetFree int // the previous output of the offset compensation, with 15 more bits
	envelope   envelope
	lattice    [order]int
	residual   residual
}

// Encode appends one frame for every FrameSamples samples to dst.
func (e *Encoder) Encode(dst []byte, pcm []int16) []byte {
	for ; len(pcm) >= FrameSamples; pcm = pcm[FrameSamples:] {
		signal := e.preprocess(pcm)
		f := frame{ratios: codeRatios(schur(autocorrelate(&signal)))}
		for span, reflections := range e.envelope.advance(&f.ratios) {
			e.whiten(signal[spans[span]:spans[span+1]], &reflections)
		}
		for i := range f.subframes {
			s, target := &f.subframes[i], (*[subframeSamples]int)(signal[i*subframeSamples:])
			s.lag, s.gain = e.residual.match(target)
			prediction := e.residual.predict(s.lag, s.gain)
			s.choosePulses(target, &prediction)
			e.residual.extend(&prediction, s)
		}
		dst = f.pack(dst)
	}
	return dst
}

// preprocess scales the audio, removes its offset and applies the pre-emphasis (clauses 4.2.1 to 4.2.3).
func (e *Encoder) preprocess(pcm []int16) (signal [FrameSamples]int) {
	for i := range signal {
		x, previous := int(pcm[i])>>3<<2, multiply(e.offsetFree, 1)
		e.offsetFree, e.input = (x-e.input)<<15+multiply(e.offsetFree, 32735), x
		signal[i] = saturate(multiply(e.offsetFree, 1) + multiply(previous, -emphasis))
	}
	return signal
}

// autocorrelate returns the autocorrelation of a frame (clause 4.2.4). As the standard requires, it also rounds the
// samples of a loud signal to fewer bits, in place.
func autocorrelate(signal *[FrameSamples]int) (correlation [order + 1]int) {
	shift := max(bits.Len(uint(peakOf(signal[:])))-11, 0)
	for i, x := range signal {
		signal[i] = (x + 1<<shift>>1) >> shift
	}
	for lag := range correlation {
		for i, x := range signal[lag:] {
			correlation[lag] += x * signal[i]
		}
	}
	for i, x := range signal {
		signal[i] = int(int16(x << shift))
	}
	return correlation
}

// schur returns the reflection coefficients of an autocorrelation (clause 4.2.5).
func schur(correlation [order + 1]int) (reflections [order]int) {
	if correlation[0] == 0 {
		return reflections
	}
	var forward [order + 1]int
	for i, c := range correlation {
		forward[i] = normalize(c, correlation[0])
	}
	backward := forward
	for n := range reflections {
		if forward[0] < magnitude(forward[1]) {
			break
		}
		r := withSign(min(magnitude(forward[1])<<15/max(forward[0], 1), 32767), -forward[1])
		reflections[n] = r
		forward[0] = saturate(forward[0] + multiply(forward[1], r))
		for m := 1; m < order-n; m++ {
			forward[m] = saturate(forward[m+1] + multiply(backward[m], r))
			backward[m] = saturate(backward[m] + multiply(forward[m+1], r))
		}
	}
	return reflections
}

// codeRatios converts reflection coefficients to coded log-area ratios (clauses 4.2.6 and 4.2.7).
func codeRatios(reflections [order]int) (codes [order]int) {
	for i, coding := range ratioCodings {
		m := magnitude(reflections[i])
		switch {
		case m < 22118:
			m /= 2
		case m < 31130:
			m -= 11059
		default:
			m = (m - 26112) * 4
		}
		code := (coding.slope*withSign(m, reflections[i])>>15 + coding.offset + 256) >> 9
		codes[i] = min(max(code+1<<(coding.width-1), 0), 1<<coding.width-1)
	}
	return codes
}

// whiten applies the short-term analysis filter in place (clause 4.2.10).
func (e *Encoder) whiten(signal []int, reflections *[order]int) {
	for k, forward := range signal {
		backward := forward
		for i, r := range reflections {
			delayed := e.lattice[i]
			e.lattice[i] = backward
			forward, backward = saturate(forward+multiply(r, delayed)), saturate(delayed+multiply(r, forward))
		}
		signal[k] = forward
	}
}

// gainThresholds are the decision levels between the longTermGains (table 4.3a).
var gainThresholds = [3]int{6554, 16384, 26214}

// match returns the lag and the coded gain that best predict a subframe (clause 4.2.11).
func (r *residual) match(target *[subframeSamples]int) (lag, gain int) {
	shift := max(bits.Len(uint(peakOf(target[:])))-9, 0)
	var scaled [subframeSamples]int
	for i, x := range target {
		scaled[i] = x >> shift
	}
	lag, best := shortestLag, 0
	for candidate := shortestLag; candidate <= longestLag; candidate++ {
		past, sum := (*[subframeSamples]int)(r[longestLag-candidate:]), 0
		for i := 0; i < subframeSamples-3; i += 4 {
			sum += scaled[i]*past[i] + scaled[i+1]*past[i+1] + scaled[i+2]*past[i+2] + scaled[i+3]*past[i+3]
		}
		if sum > best {
			lag, best = candidate, sum
		}
	}
	best = 2 * best >> (6 - shift)
	power := 0
	for _, x := range r[longestLag-lag:][:subframeSamples] {
		power += 2 * (x >> 3) * (x >> 3)
	}
	switch {
	case best == 0:
		return lag, 0
	case best >= power:
		return lag, len(gainThresholds)
	}
	for gain < len(gainThresholds) && normalize(best, power) > normalize(power, power)*gainThresholds[gain]>>15 {
		gain++
	}
	return lag, gain
}

// weightingTaps are the impulse response of the low-pass filter that is applied before pulse selection (table 4.4).
var weightingTaps = [11]int{-134, -374, 0, 2054, 5741, 8192, 5741, 2054, 0, -374, -134}

// inverseMantissas normalize the pulses (table 4.5).
var inverseMantissas = [8]int{29128, 26215, 23832, 21846, 20165, 18725, 17476, 16384}

// choosePulses encodes the residual, which is the target signal minus its prediction (clauses 4.2.13 to 4.2.15).
func (s *subframe) choosePulses(target, prediction *[subframeSamples]int) {
	var padded [subframeSamples + len(weightingTaps) - 1]int
	for i, x := range target {
		padded[i+len(weightingTaps)/2] = saturate(x - prediction[i])
	}
	var weighted [subframeSamples]int
	for i := range weighted {
		sum := 1 << 12
		for k := range weightingTaps {
			sum += weightingTaps[k] * padded[i+k]
		}
		weighted[i] = saturate(sum >> 13)
	}
	best := -1
	for grid := range 4 {
		var pulses [pulseCount]int
		energy := 0
		for i := range pulses {
			pulses[i] = weighted[grid+3*i]
			energy += (pulses[i] >> 2) * (pulses[i] >> 2)
		}
		if energy > best {
			best, s.grid, s.pulses = energy, grid, pulses
		}
	}
	peak := peakOf(s.pulses[:])
	exponent := bits.Len(uint(peak >> 9))
	s.peak = peak>>(exponent+5) + exponent<<3
	mantissa, shift := splitPeak(s.peak)
	for i, pulse := range s.pulses {
		s.pulses[i] = pulse<<shift*inverseMantissas[mantissa]>>27 + 4
	}
}

// normalize scales x by a power of two. It uses the same shift that would give the reference value exactly 15
// significant bits. The reference value must be positive.
func normalize(x, reference int) int { return x << 15 >> bits.Len(uint(reference)) }

func peakOf(signal []int) (peak int) {
	for _, x := range signal {
		peak = max(peak, magnitude(x))
	}
	return peak
}
