// Package g722 implements ITU-T G.722 in mode 1, which codes audio at 16,000 Hz with 64 kbit/s.
//
// A quadrature mirror filter splits the audio into two bands, and each band is coded with ADPCM. One byte holds two
// samples. The arithmetic follows clauses 5 and 6 to the bit, and the names in capitals refer to the blocks of clause
// 6. The package does not conceal lost packets.
package g722

// Encoder encodes one stream. The zero value is ready for use.
type Encoder struct {
	filter    mirrorFilter
	low, high band
}

// Encode appends one byte for every two samples to dst.
func (e *Encoder) Encode(dst []byte, pcm []int16) []byte {
	for ; len(pcm) >= 2; pcm = pcm[2:] {
		even, odd := e.filter.push(int(pcm[1]), int(pcm[0]))
		lowStep, highStep := e.low.step(lowShift), e.high.step(highShift)
		low := quantizeLow(saturate(limit((even+odd)>>14)-e.low.estimate), lowStep)
		high := quantizeHigh(saturate(limit((even-odd)>>14)-e.high.estimate), highStep)
		e.low.adapt(lowLevels[low>>2], lowStep, lowLargestScale)
		e.high.adapt(highLevels[high], highStep, highLargestScale)
		dst = append(dst, high<<6|low) // clause 1.4.4
	}
	return dst
}

// Decoder decodes one stream. The zero value is ready for use.
type Decoder struct {
	filter    mirrorFilter
	low, high band
}

// Decode appends two samples for every byte to dst. Every byte is valid.
func (d *Decoder) Decode(dst []int16, payload []byte) []int16 {
	for _, code := range payload {
		lowStep, highStep := d.low.step(lowShift), d.high.step(highShift)
		low := limit(d.low.estimate + lowStep*lowOutputs[code&63]>>15)
		high := limit(d.high.estimate + highStep*highLevels[code>>6].output>>15)
		d.low.adapt(lowLevels[code&63>>2], lowStep, lowLargestScale)
		d.high.adapt(highLevels[code>>6], highStep, highLargestScale)
		first, second := d.filter.push(low-high, low+high)
		dst = append(dst, int16(saturate(first>>11)), int16(saturate(second>>11)))
	}
	return dst
}

// mirrorTaps are the even-numbered coefficients of the quadrature mirror filters (clause 5.1). The filters are
// symmetric, so the odd-numbered coefficients are the same values in reverse order.
var mirrorTaps = [mirrorLength]int{3, -11, 12, 32, -210, 951, 3876, -805, 362, -156, 53, -11}

const mirrorLength = 12

// mirrorFilter is the quadrature mirror filter that both the encoder and the decoder use (G.722 clause 5.2). Its ring
// buffer stores each input twice, so that the latest inputs can always be read as one contiguous slice.
type mirrorFilter struct {
	inputs [2 * mirrorLength][2]int
	oldest int
}

// push adds one pair of samples to the quadrature mirror filter. It returns two outputs: the first signal filtered with
// the even coefficients, and the second signal filtered with the odd coefficients.
func (f *mirrorFilter) push(a, b int) (even, odd int) {
	f.inputs[f.oldest], f.inputs[f.oldest+mirrorLength] = [2]int{a, b}, [2]int{a, b}
	f.oldest = (f.oldest + 1) % mirrorLength
	latest := (*[mirrorLength][2]int)(f.inputs[f.oldest:])
	for i := range mirrorLength {
		even += mirrorTaps[i] * latest[mirrorLength-1-i][0]
		odd += mirrorTaps[i] * latest[i][1]
	}
	return even, odd
}

// quantizeLow returns the 6-bit code of a prediction error in the lower band (QUANTL).
func quantizeLow(difference, step int) byte {
	magnitude, interval := max(difference, ^difference), 0
	for interval < len(lowThresholds) && magnitude >= lowThresholds[interval]*step>>12 {
		interval++
	}
	switch {
	case difference >= 0:
		return byte(61 - interval)
	case interval < 2:
		return byte(63 - interval)
	}
	return byte(33 - interval)
}

// quantizeHigh returns the 2-bit code of a prediction error in the higher band (QUANTH).
func quantizeHigh(difference, step int) (code byte) {
	if difference >= 0 {
		code = 2
	}
	if max(difference, ^difference) < highThreshold*step>>12 {
		code++
	}
	return code
}

// band is the adaptive quantizer scale and the adaptive predictor of one band. The encoder and the decoder keep the
// same state. The arrays hold past values, newest first.
type band struct {
	logScale     int
	estimate     int // the prediction of the next sample
	zeroEstimate int // the part of the estimate that comes from the zeros

	poles       [2]int
	signal      [2]int // twice the reconstructed signal
	partial     [2]int // the signal as reconstructed without the poles
	zeros       [6]int
	differences [6]int // the quantized prediction errors
}

// step returns the quantizer's scale factor (SCALEL and SCALEH).
func (b *band) step(shift int) int {
	return powers[b.logScale>>6&31] << (b.logScale >> 11) >> shift << 2
}

// adapt updates the band's state from the quantizer level that was sent, and predicts the next sample (clauses 3.5 and
// 3.6).
func (b *band) adapt(sent level, step, largestScale int) {
	b.logScale = min(max(b.logScale*127>>7+sent.scaleChange, 0), largestScale)
	difference := step * sent.output >> 15
	b.adaptPoles(b.zeroEstimate + difference)
	b.signal = [2]int{saturate(2 * (b.estimate + difference)), b.signal[0]}

	gain := 128 // UPZERO and FILTEZ
	if difference == 0 {
		gain = 0
	}
	sum, newer := 0, difference
	for i := range b.zeros {
		older := b.differences[i]
		b.zeros[i] = b.zeros[i]*255>>8 + gain*agreement(difference, older)
		sum += b.zeros[i] * newer >> 14
		b.differences[i], newer = newer, older
	}
	b.zeroEstimate = saturate(sum)
	b.estimate = saturate(b.zeroEstimate + saturate(b.poles[0]*b.signal[0]>>15+b.poles[1]*b.signal[1]>>15))
}

// adaptPoles updates the two pole coefficients and keeps them stable (UPPOL2 and UPPOL1).
func (b *band) adaptPoles(partial int) {
	first, second := agreement(partial, b.partial[0]), agreement(partial, b.partial[1])
	b.partial = [2]int{partial, b.partial[0]}
	b.poles[1] = min(max(b.poles[1]*127>>7+128*second+saturate(-4*first*b.poles[0])>>7, -12288), 12288)
	bound := 15360 - b.poles[1]
	b.poles[0] = min(max(b.poles[0]*255>>8+192*first, -bound), bound)
}

// agreement returns 1 if two values have the same sign, and -1 otherwise. Zero counts as positive.
func agreement(a, b int) int { return (a^b)>>63 | 1 }

// limit restricts a sample of one band to 15 bits (LIMIT).
func limit(x int) int { return min(max(x, -16384), 16383) }

func saturate(x int) int { return min(max(x, -32768), 32767) }
