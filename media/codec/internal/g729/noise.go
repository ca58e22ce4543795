package g729

import (
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
)

// unpackSID returns the spectrum of a SID frame and the root mean square of its excitation (table B.2).
func unpackSID(data []byte) (spectrumCode, float32) {
	word := int(binary.BigEndian.Uint16(data))
	first, second, energy := word>>10&31, word>>6&15, word>>1&31
	code := spectrumCode{word >> 15, noiseFirstRows[first], noiseLowRows[second], noiseHighRows[second]}

	// The noise level is quantized in steps of 8 dB below -4 dB, in steps of 4 dB between -4 and 16 dB, and in steps of
	// 2 dB between 16 and 66 dB (clause B.4.2.1).
	decibels := min(8*energy-12, 4*energy-8, 2*energy+4)
	return code, amplitude(float32(decibels))
}

// noisePredictors holds the spectrum predictors for SID frames, which differ from those for speech (equation B.18).
var noisePredictors = func() [2]predictor {
	p := predictors
	for k := range p[1] {
		for i := range order {
			p[1][k][i] = 0.6*p[0][k][i] + 0.4*p[1][k][i]
		}
	}
	return p
}()

// comfortNoise generates the excitation during a pause (clause B.4.4). The Recommendation does not specify the random
// numbers, so the noise matches that of other decoders in level and spectrum, but not sample by sample.
type comfortNoise struct {
	level  float32 // the root mean square of the excitation in the current frame
	target float32 // the level in the last SID frame
	random rand.PCG
}

// approachTarget sets the level for the next frame (equation B.19).
func (c *comfortNoise) approachTarget() { c.level += (c.target - c.level) / 8 }

// next returns the excitation of a subframe. It mixes white noise with a speech-like excitation, which smooths the
// start of the pause.
func (c *comfortNoise) next(past *excitation) vector {
	energy := subframeSamples * c.level * c.level
	adaptive := past.repeat(delay(3 * (40 + c.draw(64))))
	fixed := pulses(c.draw(1<<13), c.draw(1<<4))

	// Limit the gain so that the adaptive codebook vector does not exceed the target energy of the comfort noise. The
	// fixed codebook vector supplies the remaining energy.
	gain := min(0.5, sqrt(energy/(dot(&adaptive, &adaptive)+0.01))) * float32(c.draw(1024)) / 1024
	speechLike := fill(gain, &adaptive, &fixed, energy)

	var white vector
	for n := range white {
		white[n] = float32(bits.OnesCount64(c.random.Uint64()) - 32) // 64 coin tosses are nearly Gaussian
	}
	return fill(0.6, &speechLike, &white, energy)
}

// draw returns a random number from 0 to n-1.
func (c *comfortNoise) draw(n uint64) int { return int(c.random.Uint64() % n) }

// fill returns gain·x + b·y, where b is the factor nearest to zero that gives the sum the wanted energy (equations B.21
// and B.25).
func fill(gain float32, x, y *vector, energy float32) vector {
	yy := dot(y, y) + 0.01
	p, q := gain*dot(x, y)/yy, (gain*gain*dot(x, x)-energy)/yy
	root := sqrt(max(p*p-q, 0))
	if p < 0 {
		root = -root
	}
	return mix(gain, x, root-p, y)
}
