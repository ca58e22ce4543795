package gsm

// Decoder decodes one stream. The zero value is ready for use.
type Decoder struct {
	envelope envelope
	residual residual
	lag      int // the latest valid lag
	lattice  [order + 1]int
	output   int // the memory of the de-emphasis filter
}

// Decode appends the audio of a payload to dst. It appends nothing unless the payload consists of whole frames, each
// beginning with the 4-bit GSM signature.
func (d *Decoder) Decode(dst []int16, payload []byte) []int16 {
	for i := 0; i < len(payload); i += FrameBytes {
		if len(payload)-i < FrameBytes || payload[i]>>4 != signature {
			return dst
		}
	}
	for ; len(payload) > 0; payload = payload[FrameBytes:] {
		var f frame
		f.unpack(payload)
		var excitation [FrameSamples]int
		for i := range f.subframes {
			s := &f.subframes[i]
			if s.lag >= shortestLag && s.lag <= longestLag { // clause 4.3.2
				d.lag = s.lag
			}
			prediction := d.residual.predict(max(d.lag, shortestLag), s.gain)
			copy(excitation[i*subframeSamples:], d.residual.extend(&prediction, s))
		}
		for span, reflections := range d.envelope.advance(&f.ratios) {
			dst = d.synthesize(dst, excitation[spans[span]:spans[span+1]], &reflections)
		}
	}
	return dst
}

// synthesize applies the short-term synthesis filter and the post-processing (clauses 4.3.4 to 4.3.7).
func (d *Decoder) synthesize(dst []int16, excitation []int, reflections *[order]int) []int16 {
	for _, x := range excitation {
		for i := order - 1; i >= 0; i-- {
			x = saturate(x - multiply(reflections[i], d.lattice[i]))
			d.lattice[i+1] = saturate(d.lattice[i] + multiply(reflections[i], x))
		}
		d.lattice[0] = x
		d.output = saturate(x + multiply(d.output, emphasis))
		dst = append(dst, int16(saturate(2*d.output)&^7))
	}
	return dst
}
