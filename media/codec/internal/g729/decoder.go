package g729

// Decoder decodes one stream of speech frames and SID frames.
type Decoder struct {
	spectra     spectrumHistory
	pairs       pairs
	excitation  excitation
	corrections gainHistory
	speech      [order + subframeSamples]float32 // the last subframe of reconstructed speech, after its past
	postfilter  postfilter

	// These fields hold the parameters of the last frame. They are used to conceal a lost frame.
	spectrum  spectrum
	predictor int
	period    int
	gains     gains
	seed      uint16

	paused bool // the last frame received was a SID frame
	noise  comfortNoise
}

// NewDecoder returns a decoder in the initial state of clause 4.3.
func NewDecoder() *Decoder {
	return &Decoder{
		spectra:     newSpectrumHistory(),
		pairs:       flatSpectrum().pairs(),
		corrections: newGainHistory(),
		postfilter:  newPostfilter(),
		spectrum:    flatSpectrum(),
		period:      shortestPeriod,
		seed:        21845,
	}
}

// Decode decodes each frame of a payload and appends its audio (FrameSamples samples) to dst. Any content is valid, but
// the caller should check the length with [Frames]: Decode ignores bytes at the end that do not form a frame.
func (d *Decoder) Decode(dst []int16, payload []byte) []int16 {
	for ; len(payload) >= FrameBytes; payload = payload[FrameBytes:] {
		var f frame
		f.unpack(payload)
		dst = d.decodeFrame(dst, &f)
	}
	if len(payload) == SIDBytes {
		code, level := unpackSID(payload)
		d.spectrum = d.spectra.decode(code, noisePredictors[code.predictor])
		d.noise.target = level
		if !d.paused {
			d.paused, d.noise.level = true, level
		}
		dst = d.playNoise(dst)
	}
	return dst
}

// decodeFrame appends the audio of a speech frame (clause 4.1).
func (d *Decoder) decodeFrame(dst []int16, f *frame) []int16 {
	d.paused, d.predictor = false, f.spectrum.predictor
	d.spectrum = d.spectra.decode(f.spectrum, predictors[d.predictor])

	first := firstDelay(f.subframes[0].delay)
	if f.parity != f.delayParity() {
		first = delay(3 * d.period) // clause 4.1.2
	}
	delays := [2]delay{first, first.secondBase() + delay(f.subframes[1].delay)}

	for i, a := range d.pairs.advance(d.spectrum) {
		code := f.subframes[i]
		d.period = delays[i].period()
		v, c := d.excitation.repeat(delays[i]), pulses(code.positions, code.signs)
		c.sharpen(d.period, d.gains.adaptive)
		d.gains = d.corrections.decode(code.gainA, code.gainB, d.corrections.predict(&c))
		dst = d.play(dst, &a, mix(d.gains.adaptive, &v, d.gains.fixed, &c))
	}
	return dst
}

// Conceal appends one frame of audio to dst in place of a frame that did not arrive. After a SID frame it continues the
// comfort noise (clause B.4.5). Otherwise it continues the last speech frame and fades out (clauses 4.4 and A.4.4).
func (d *Decoder) Conceal(dst []int16) []int16 {
	if d.paused {
		return d.playNoise(dst)
	}
	d.spectra.repeat(d.spectrum, predictors[d.predictor])
	for _, a := range d.pairs.advance(d.spectrum) {
		v, c := d.excitation.repeat(delay(3*d.period)), pulses(d.random(), d.random())
		c.sharpen(d.period, d.gains.adaptive)
		d.gains = gains{limit(min(0.9*d.gains.adaptive, 0.9)), limit(0.98 * d.gains.fixed)}
		d.corrections.fade()
		dst = d.play(dst, &a, mix(d.gains.adaptive, &v, d.gains.fixed, &c))
		d.period = min(d.period+1, longestPeriod) // an exactly constant pitch would buzz
	}
	return dst
}

// random returns the next pseudo-random number, as defined by equation 96.
func (d *Decoder) random() int {
	d.seed = 31821*d.seed + 13849
	return int(d.seed)
}

// playNoise appends a frame of comfort noise (clause B.4.4).
func (d *Decoder) playNoise(dst []int16) []int16 {
	d.gains = gains{}
	d.noise.approachTarget()
	for _, a := range d.pairs.advance(d.spectrum) {
		dst = d.play(dst, &a, d.noise.next(&d.excitation))
	}
	return dst
}

// play synthesizes the audio of one subframe from the given filter and excitation, and appends it to dst (clauses 4.1.6
// and A.4.2).
func (d *Decoder) play(dst []int16, a *filter, u vector) []int16 {
	d.excitation.push(&u)
	past := memory(d.speech[subframeSamples:])
	speech := a.synthesize(&u, past)
	copy(d.speech[:], past[:])
	copy(d.speech[order:], speech[:])

	period := d.period
	if d.paused {
		period = noPitch
	}
	return d.postfilter.apply(dst, a, d.speech[:], period)
}
