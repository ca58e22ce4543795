package g729

import "math"

// gains holds the gains of the adaptive and the fixed codebook vector. In the gain codebooks, fixed is a factor that
// corrects the predicted gain.
type gains struct{ adaptive, fixed float32 }

// gainEntry adds up the two stages of the gain codebook (equations 73 and 74).
func gainEntry(a, b int) gains {
	return gains{
		adaptive: (gainsA[a].adaptive + gainsB[b].adaptive) * (1.0 / (1 << 14)),
		fixed:    (gainsA[a].fixed + gainsB[b].fixed) * (1.0 / (1 << 13)),
	}
}

// gainHistory holds the last four corrections of the fixed codebook gain in dB, newest first (clause 3.9.1).
type gainHistory [4]float32

// lowestCorrection is the gain correction factor, in dB, that the gain predictor assumes before the first frame and
// after many lost frames (table 9 and equation 95).
const lowestCorrection = -14

func newGainHistory() gainHistory {
	return gainHistory{lowestCorrection, lowestCorrection, lowestCorrection, lowestCorrection}
}

func (h *gainHistory) push(decibels float32) { *h = gainHistory{decibels, h[0], h[1], h[2]} }

// predict returns the expected gain of the fixed codebook vector c (equations 66, 69 and 71).
func (h *gainHistory) predict(c *vector) float32 {
	const mean = 30 // dB
	return amplitude(mean+0.68*h[0]+0.58*h[1]+0.34*h[2]+0.19*h[3]) / sqrt(dot(c, c)/subframeSamples)
}

// decode returns the gains for the codewords GA and GB. It also adds the gain correction factor to the history of the
// gain predictor (G.729 clause 4.1.5).
func (h *gainHistory) decode(a, b int, predicted float32) gains {
	g := gainEntry(a, b)
	h.push(20 * float32(math.Log10(float64(g.fixed))))
	g.fixed *= predicted
	return g
}

// fade updates the gain predictor's history for a lost subframe, with an attenuated average (clause 4.4.3).
func (h *gainHistory) fade() { h.push(max((h[0]+h[1]+h[2]+h[3])/4-4, lowestCorrection)) }

// quantizeGains returns the codewords GA and GB that bring the filtered codebook vectors y and z closest to the target
// x (equation 63). The adaptive codebook gain does not exceed ceiling. Trying all 128 entries is cheap enough to do
// without the preselection of clause 3.9.2.
func quantizeGains(x, y, z *vector, predicted, ceiling float32) (bestA, bestB int) {
	yy, xy := dot(y, y), 2*dot(x, y)
	zz, xz, yz := predicted*predicted*dot(z, z), 2*predicted*dot(x, z), 2*predicted*dot(y, z)
	least := float32(math.MaxFloat32)
	for a := range gainsA {
		for b := range gainsB {
			g := gainEntry(a, b)
			e := g.adaptive*(g.adaptive*yy+g.fixed*yz-xy) + g.fixed*(g.fixed*zz-xz)
			if e < least && g.adaptive <= ceiling {
				bestA, bestB, least = a, b, e
			}
		}
	}
	return bestA, bestB
}
