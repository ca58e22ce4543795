package ilbc

import "math"

const (
	// analysisSamples is the number of samples that linear prediction needs: a frame of 30 ms and 60 earlier samples.
	analysisSamples = 300
	// weighting is the factor of the perceptual weighting filter 1/A(z/weighting) (section 3.4).
	weighting = 0.4222
	// largestGain is the highest gain that the codebook search accepts. Vectors that would need more are skipped
	// (section 3.6.4.1).
	largestGain = 1.3
)

// Encoder encodes one stream.
type Encoder struct {
	mode             mode
	highPass         highPass
	speech           [analysisSamples]float64 // ends with the current frame
	exact, quantized lsf                      // of the previous frame
	book             codebook
}

// NewEncoder returns an encoder. It uses frames of 30 ms if the argument is true, and frames of 20 ms otherwise.
func NewEncoder(long bool) *Encoder {
	e := &Encoder{mode: mode20, exact: meanLSF, quantized: meanLSF}
	if long {
		e.mode = mode30
	}
	return e
}

// Encode appends a frame of 38 bytes for every 160 samples to dst, or a frame of 50 bytes for every 240 samples.
func (e *Encoder) Encode(dst []byte, pcm []int16) []byte {
	for n := e.mode.samples(); len(pcm) >= n; pcm = pcm[n:] {
		current := e.speech[copy(e.speech[:], e.speech[n:]):]
		for i := range current {
			current[i] = float64(pcm[i])
		}
		e.highPass.apply(current, inputFilter)

		f := frame{mode: e.mode}
		filters, weights := e.encodeSpectra(&f)
		var residual, decoded excitation
		for i, x := range current { // section 3.3
			residual[i] = x + filters[i/blockSamples].past(e.speech[:analysisSamples-n+i+1])
		}
		f.placeState(&residual)
		f.encodeState(&residual, &filters, &weights)
		decoded.decodeState(&f, &filters)
		for segment := range f.blocks - 1 {
			e.encodeSegment(&f, segment, &residual, &decoded, &weights)
			decoded.decodeSegment(&f, segment, &e.book)
		}
		dst = f.pack(dst)
	}
	return dst
}

// encodeSpectra returns the quantized filter and the weighting filter of each block (section 3.2).
func (e *Encoder) encodeSpectra(f *frame) (filters, weights [mostBlocks]filter) {
	var exact [2]lsf
	exact[f.spectra-1] = analyze(e.speech[analysisSamples-mostSamples:], lateWindow[:])
	if f.spectra == 2 {
		exact[0] = analyze(e.speech[:], symmetricWindow[:])
	}
	for i := range f.spectra {
		f.spectrum[i] = exact[i].quantize()
	}
	quantized := f.decodeSpectra()
	filters, weights = f.interpolate(&e.quantized, &quantized), f.interpolate(&e.exact, &exact)
	for i := range weights {
		weights[i].widen(weighting)
	}
	return filters, weights
}

// placeState chooses the loudest part of the residual for the start state, and prefers the middle of the frame (section
// 3.5.1).
func (f *frame) placeState(residual *excitation) {
	best := -1.0
	for start := 1; start < f.blocks; start++ {
		pair, energy := residual[(start-1)*blockSamples:][:2*blockSamples], 0.0
		for i, x := range pair {
			energy += x * x * float64(min(i+1, len(pair)-i, 6))
		}
		if energy *= 1 - 0.1*math.Abs(float64(start-f.blocks/2)); energy <= best {
			continue
		}
		best, f.start, f.stateFirst = energy, start, 0
		if head, tail := pair[:len(pair)-f.stateSamples], pair[f.stateSamples:]; dot(head, head) > dot(tail, tail) {
			f.stateFirst = 1
		}
	}
}

// encodeState quantizes the start state (sections 3.5.2 and 3.5.3). Feeding the weighted error back is equivalent to
// the predictive quantizer in figure 3.3.
func (f *frame) encodeState(residual *excitation, filters, weights *[mostBlocks]filter) {
	var buffer [longestState]float64
	position, state := f.statePosition(), buffer[:f.stateSamples]
	copy(state, residual[position:])
	disperse(state, &filters[f.start-1])
	peak := 1.0
	for _, x := range state {
		peak = max(peak, math.Abs(x))
	}
	f.scale = nearest(peakLevels[:], math.Log10(peak))
	scale := f.stateScale()
	var noise [order + longestState]float64
	for i, x := range state {
		wanted := x/scale - weights[(position+i)/blockSamples].past(noise[:order+i+1])
		f.state[i] = nearest(stateLevels[:], wanted)
		noise[order+i] = wanted - stateLevels[f.state[i]]
	}
}

// encodeSegment searches the codebook in the perceptually weighted domain (sections 3.6.2, 3.6.4 and 3.7).
func (e *Encoder) encodeSegment(f *frame, n int, residual, decoded *excitation, weights *[mostBlocks]filter) {
	s, c := f.segment(n), &f.codes[n]
	var signal [order + longMemory + blockSamples]float64
	memory, target := (*[longMemory]float64)(signal[order:]), signal[order+longMemory:][:s.length]
	s.memory(memory[:], decoded)
	s.read(target, residual, 0)
	weights[s.first/blockSamples].synthesize(signal[:])
	e.book.fill(memory, s.length)

	var energies [largestCodebook]float64
	for index := range 2 * e.book.size {
		vector := e.book.vector(index)
		energies[index] = dot(vector, vector)
	}
	var coded [blockSamples]float64
	gain, targetEnergy := 1.0, dot(target, target)
	for stage, bits := range f.indices[n] {
		var bestScore, bestGain float64
		for sent := range min(1<<(bits[0]+bits[1]+bits[2]), 2*e.book.size) {
			index := fullIndex(sent, n, stage)
			if energies[index] == 0 { // a part of the memory that has not been decoded yet
				continue
			}
			product := dot(target, e.book.vector(index))
			if product*product <= bestScore*energies[index] || stage == 0 && product < 0 {
				continue
			}
			if g := product / energies[index]; math.Abs(g) < largestGain {
				bestScore, bestGain, c.indices[stage] = product*g, g, sent
			}
		}
		c.gains[stage] = nearest(gainLevels[stage], bestGain/gainScale(gain))
		gain = gainScale(gain) * gainLevels[stage][c.gains[stage]]
		for i, x := range e.book.vector(fullIndex(c.indices[stage], n, stage)) {
			target[i] -= gain * x
			coded[i] += gain * x
		}
	}

	// Minimizing the squared error makes noise-like sounds too quiet. To restore their energy, raise the first stage's
	// gain, which also scales the later stages.
	levels := gainLevels[0]
	limit := levels[c.gains[0]] * min(2, math.Sqrt(targetEnergy/(dot(coded[:], coded[:])+tiny)))
	for c.gains[0]+1 < len(levels) && levels[c.gains[0]+1] < limit {
		c.gains[0]++
	}
}
