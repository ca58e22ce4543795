package ilbc

import (
	"math"
	"math/rand/v2"
)

// Parameters of packet loss concealment, in samples.
const (
	shortestPitch, longestPitch = 20, 120
	pitchWindow                 = 80 // the excitation that is compared to find the pitch
	fadeStart, fadeEnd          = 160, 800
	mergeSamples                = 20 // the cross-fade from the substitute to a received frame
)

// Decoder decodes one stream, whose frame size may change from payload to payload.
type Decoder struct {
	spectrum lsf            // of the previous frame
	filter   filter         // of the previous block
	memory   [order]float64 // of the synthesis filter
	highPass highPass
	book     codebook
	history  [mostSamples]float64 // the latest received excitation

	// These fields hold the state of packet loss concealment during the current run of lost frames.
	lost    int // samples
	period  int
	voicing float64 // the share of the periodic part in the substitute, from 0 to 1
	random  rand.PCG
}

// NewDecoder returns a decoder.
func NewDecoder() *Decoder { return &Decoder{spectrum: meanLSF} }

// Decode appends the audio of a payload to dst. It appends nothing unless the payload consists of frames of 38 bytes or
// of frames of 50 bytes (RFC 3952 section 3.2). A frame that is marked as empty or is invalid is concealed.
func (d *Decoder) Decode(dst []int16, payload []byte) []int16 {
	m := mode20
	if len(payload)%m.bytes != 0 {
		m = mode30
	}
	for ; len(payload) > 0 && len(payload)%m.bytes == 0; payload = payload[m.bytes:] {
		f := frame{mode: m}
		if f.unpack(payload); f.empty == 0 && f.start >= 1 && f.start < f.blocks {
			dst = d.decodeFrame(dst, &f)
			continue
		}
		for range f.blocks / 2 {
			dst = d.Conceal(dst)
		}
	}
	return dst
}

func (d *Decoder) decodeFrame(dst []int16, f *frame) []int16 {
	spectra := f.decodeSpectra()
	filters := f.interpolate(&d.spectrum, &spectra)
	var e excitation
	e.decodeState(f, &filters)
	for segment := range f.blocks - 1 {
		e.decodeSegment(f, segment, &d.book)
	}
	for i := 0; d.lost > 0 && i < mergeSamples; i++ { // section 4.5.3
		e[i] += (d.substitute() - e[i]) * float64(mergeSamples-i) / (mergeSamples + 1)
	}
	d.lost = 0
	copy(d.history[copy(d.history[:], d.history[f.samples():]):], e[:])
	for block := range f.blocks {
		d.filter = filters[block]
		dst = d.synthesize(dst, e[block*blockSamples:][:blockSamples])
	}
	return dst
}

// synthesize appends the audio for one block of excitation (sections 4.7 and 4.8).
func (d *Decoder) synthesize(dst []int16, block []float64) []int16 {
	var signal [order + blockSamples]float64
	copy(signal[copy(signal[:], d.memory[:]):], block)
	d.filter.synthesize(signal[:])
	for i, x := range signal[blockSamples:] {
		d.memory[i] = min(max(x, -1e5), 1e5) // a hostile frame can describe an unstable filter
	}
	d.highPass.apply(signal[order:], outputFilter)
	for _, x := range signal[order:] {
		dst = append(dst, int16(min(max(int64(x), math.MinInt16), math.MaxInt16)))
	}
	return dst
}

// Conceal appends 10 ms of audio in place of a lost frame (section 4.5.2). The audio fades to silence within 100 ms.
func (d *Decoder) Conceal(dst []int16) []int16 {
	if d.lost == 0 {
		d.findPitch()
	}
	for range 2 {
		var block [blockSamples]float64
		for i := range block {
			block[i] = d.substitute() + tiny
		}
		dst = d.synthesize(dst, block[:])
	}
	return dst
}

// findPitch estimates the pitch period of the recent audio, and how strongly voiced that audio is. It looks for the
// delay at which the history best matches itself.
func (d *Decoder) findPitch() {
	latest := d.history[mostSamples-pitchWindow:]
	energy, best := dot(latest, latest), 0.0
	d.period = longestPitch
	for period := shortestPitch; period <= longestPitch; period++ {
		earlier := d.history[mostSamples-pitchWindow-period:][:pitchWindow]
		if similarity := dot(latest, earlier) / math.Sqrt(energy*dot(earlier, earlier)+tiny); similarity > best {
			best, d.period = similarity, period
		}
	}
	d.voicing = min(max((best-0.2)/0.3, 0), 1)
}

// substitute returns the next sample of the excitation during a loss. It mixes the last pitch period with noise, which
// consists of random samples of the recent excitation.
func (d *Decoder) substitute() float64 {
	if d.lost >= fadeEnd {
		return 0
	}
	periodic := d.history[mostSamples-d.period+d.lost%d.period]
	noise := d.history[mostSamples-1-d.random.Uint64()%pitchWindow]
	d.lost++
	gain := min(1, float64(fadeEnd-d.lost)/(fadeEnd-fadeStart))
	return gain * (d.voicing*periodic + math.Sqrt(1-d.voicing*d.voicing)*noise)
}
