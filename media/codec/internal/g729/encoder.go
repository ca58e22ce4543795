package g729

import "math"

// Encoder encodes one stream of speech. It sends every frame as speech and never sends a SID frame. The decoded audio
// is 5 ms late, because the encoder looks ahead. The first 40 ms fade in.
type Encoder struct {
	highPass highPass
	speech   [windowSamples]float32 // after the high-pass filter; the current frame begins at frameStart
	spectrum spectrum               // the last result of the LP analysis

	weighted       weightedSpeech
	weightedMemory memory  // of the weighting filter, before the low-pass filter
	errorMemory    memory  // the weighted difference between the speech and the decoder's output (clause A.3.10)
	age            int     // encoded samples, counted until they exceed fadeSamples
	drift          float32 // see gainCeiling

	// These fields mirror the state of the decoder.
	spectra      spectrumHistory
	pairs        pairs
	excitation   excitation
	corrections  gainHistory
	adaptiveGain float32
}

// weighting is the factor γ of the perceptual weighting filter A(z)/A(z/γ), which shifts the coding noise to the
// frequencies where the speech hides it (clause A.3.3).
const weighting = 0.75

// fadeSamples is how long a new encoder fades in and nearly ignores the adaptive codebook. After a node failover or
// at the start of a prompt, the receiver's decoder still has the state of the previous encoder, and its predictors
// remember four frames. A normal onset would amplify that state, at worst to full-scale noise for more than a second.
const fadeSamples = 4 * FrameSamples

// NewEncoder returns an encoder in the initial state of clause 4.3.
func NewEncoder() *Encoder {
	return &Encoder{
		highPass:    highPass{b0: 0.46363718, b1: -0.92724705, a1: -1.9059465, a2: 0.9114024}, // equation 1
		spectrum:    flatSpectrum(),
		spectra:     newSpectrumHistory(),
		pairs:       flatSpectrum().pairs(),
		corrections: newGainHistory(),
	}
}

// Encode encodes each complete frame of audio in pcm and appends the result (FrameBytes bytes per frame) to dst. It
// ignores an incomplete frame at the end.
func (e *Encoder) Encode(dst []byte, pcm []int16) []byte {
	for ; len(pcm) >= FrameSamples; pcm = pcm[FrameSamples:] {
		kept := copy(e.speech[:], e.speech[FrameSamples:])
		for n, x := range pcm[:FrameSamples] {
			e.speech[kept+n] = e.highPass.next(e.fadeIn(float32(x)))
		}
		f := e.encodeFrame()
		dst = f.pack(dst)
	}
	return dst
}

func (e *Encoder) fadeIn(x float32) float32 {
	if e.age = min(e.age, fadeSamples) + 1; e.age > fadeSamples {
		return x
	}
	return x * float32(e.age*e.age) / (fadeSamples * fadeSamples)
}

// encodeFrame encodes the current frame of e.speech (clause A.3).
func (e *Encoder) encodeFrame() (f frame) {
	a := levinson(autocorrelate(&e.speech))
	if w, ok := a.frequencies(); ok {
		e.spectrum = w
	}
	f.spectrum = e.spectra.quantize(e.spectrum)
	filters := e.pairs.advance(e.spectra.decode(f.spectrum, predictors[f.spectrum.predictor]))

	var residuals [2]vector
	for i := range filters {
		residuals[i] = filters[i].residual(e.speech[frameStart+i*subframeSamples-order:])
		filters[i] = filters[i].widen(weighting)
		e.weigh(&filters[i], &residuals[i])
	}

	var first, second delay
	likely := around(e.weighted.estimatePeriod(), 3, 3)
	f.subframes[0], first = e.encodeSubframe(&filters[0], &residuals[0], likely, finestDelay)
	f.subframes[1], second = e.encodeSubframe(&filters[1], &residuals[1], first.secondPeriods(), math.MaxInt)
	f.subframes[0].delay = first.firstCode()
	f.subframes[1].delay = int(second - first.secondBase())
	f.parity = f.delayParity()
	return f
}

// weigh appends a subframe to the weighted speech (equation A.2). The filter a is A(z/γ).
func (e *Encoder) weigh(a *filter, residual *vector) {
	s := a.synthesize(residual, e.weightedMemory)
	e.weightedMemory = s.tail()
	kept := copy(e.weighted[:], e.weighted[subframeSamples:])
	for n, x := range s {
		e.weighted[kept+n] = limit(x + 0.7*e.weighted[kept+n-1])
	}
}

// encodeSubframe chooses the excitation of a subframe (clauses A.3.5 to A.3.10). The filter a is A(z/γ), and p is the
// range of pitch delays to search. Fractional delays are tried only below the value of the argument "coarse". The
// returned code does not include the pitch delay, which the caller must encode.
//
// The variable names follow ITU-T G.729. The target signal is x, and the filter's impulse response is h. The adaptive
// codebook vector is v, or y after filtering. The fixed codebook vector is c, or z after filtering.
func (e *Encoder) encodeSubframe(a *filter, residual *vector, p periods, coarse delay) (code subframeCode, d delay) {
	h := a.synthesize(&vector{1}, memory{})
	x := a.synthesize(residual, e.errorMemory)

	backward := correlate(&x, &h)
	d, v := e.excitation.search(p, coarse, &backward, residual)
	y := a.synthesize(&v, memory{})
	ceiling := e.gainCeiling()
	gain := min(max(dot(&x, &y)/(dot(&y, &y)+0.01), 0), 1.2, ceiling) // equation 43

	rest := mix(1, &x, -gain, &y)
	h.sharpen(d.period(), e.adaptiveGain)
	code.positions, code.signs = searchPulses(&rest, &h)
	c := pulses(code.positions, code.signs)
	c.sharpen(d.period(), e.adaptiveGain)
	z := a.synthesize(&c, memory{})

	predicted := e.corrections.predict(&c)
	code.gainA, code.gainB = quantizeGains(&x, &y, &z, predicted, ceiling)
	g := e.corrections.decode(code.gainA, code.gainB, predicted)

	u := mix(g.adaptive, &v, g.fixed, &c)
	e.excitation.push(&u)
	e.adaptiveGain = g.adaptive
	e.drift = 1 + g.adaptive*e.drift
	for i := range e.errorMemory {
		n := subframeSamples - order + i
		e.errorMemory[i] = x[n] - g.adaptive*y[n] - g.fixed*z[n]
	}
	return code, d
}

// gainCeiling returns the highest adaptive codebook gain that is safe in this subframe.
//
// The decoder's excitation never equals ours exactly, because it rounds differently and loses packets. Each subframe
// multiplies the difference by the adaptive codebook gain, which can stay above 1 for as long as a tone lasts. e.drift
// estimates how much the difference has grown. Once it is large, a gain below 1 makes it shrink again.
func (e *Encoder) gainCeiling() float32 {
	const tolerated = 200 // more than the onset of a vowel reaches
	if e.age <= fadeSamples {
		return 0.2
	}
	if e.drift > tolerated {
		return 0.95
	}
	return math.MaxFloat32
}
