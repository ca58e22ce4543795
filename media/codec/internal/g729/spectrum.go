package g729

import (
	"math"
	"slices"
)

// spectrum holds ten line spectral frequencies (LSF), or a vector from which they are predicted.
type spectrum [order]float32

// radian is the scale factor for line spectral frequencies: one radian is stored as this value. With this scale, the
// codebook entries are whole numbers.
const radian = 1 << 13

// flatSpectrum returns the initial line spectral frequencies, which are evenly spaced (G.729 table 9).
func flatSpectrum() (w spectrum) {
	for i := range w {
		w[i] = float32(i+1) * math.Pi / (order + 1) * radian
	}
	return w
}

// predictor holds the weights with which the last four codebook vectors contribute to the next spectrum, newest first.
type predictor [4]spectrum

// predictorUnit is the value that represents a weight of 1 in a predictor.
const predictorUnit = 1 << 15

// spectrumHistory holds the last four codebook vectors, newest first.
type spectrumHistory [4]spectrum

func newSpectrumHistory() spectrumHistory {
	w := flatSpectrum()
	return spectrumHistory{w, w, w, w}
}

// push records the codebook vector of a frame.
func (h *spectrumHistory) push(l spectrum) { *h = spectrumHistory{l, h[0], h[1], h[2]} }

// prediction holds the terms of equation 20 that are known from earlier frames. A codebook vector l then decodes to the
// spectrum base + scale·l.
type prediction struct{ base, scale spectrum }

func (h *spectrumHistory) predict(weights predictor) (p prediction) {
	for i := range order {
		var sum, total float32
		for k := range h {
			sum += weights[k][i] * h[k][i]
			total += weights[k][i]
		}
		p.base[i], p.scale[i] = sum/predictorUnit, 1-total/predictorUnit
	}
	return p
}

// spectrum returns the frequencies that a codebook vector stands for. It keeps the frequencies in ascending order and a
// minimum distance apart, so that the LP filter is stable (clause 3.2.4).
func (p *prediction) spectrum(l spectrum) (w spectrum) {
	for i := range w {
		w[i] = p.base[i] + p.scale[i]*l[i]
	}
	slices.Sort(w[:])
	w[0] = max(w[0], 0.005*radian)
	for i := 1; i < order; i++ {
		w[i] = max(w[i], w[i-1]+0.0391*radian)
	}
	w[order-1] = min(w[order-1], 3.135*radian)
	return w
}

// vector returns the quantizer's target: the ideal codebook vector, which would decode to exactly the line spectral
// frequencies w (G.729 equations 23 and 92).
func (p *prediction) vector(w spectrum) (l spectrum) {
	for i := range l {
		l[i] = (w[i] - p.base[i]) / p.scale[i]
	}
	return l
}

// vector decodes the codewords by adding the vectors of the two codebook stages (equation 19). It then enforces a
// minimum distance between adjacent coefficients.
func (c spectrumCode) vector() spectrum {
	l := firstStage[c.first]
	for i := range order / 2 {
		l[i] += secondStage[c.low][i]
		l[i+order/2] += secondStage[c.high][i+order/2]
	}
	for _, gap := range [...]float32{0.0012 * radian, 0.0006 * radian} {
		for i := 1; i < order; i++ {
			if lack := l[i-1] + gap - l[i]; lack > 0 {
				l[i-1] -= lack / 2
				l[i] += lack / 2
			}
		}
	}
	return l
}

// decode returns the spectrum of the next frame and records it (clause 4.1.1).
func (h *spectrumHistory) decode(c spectrumCode, weights predictor) spectrum {
	p, l := h.predict(weights), c.vector()
	h.push(l)
	return p.spectrum(l)
}

// repeat updates the history for a lost frame, which reuses the previous spectrum w (G.729 clause 4.4.1).
func (h *spectrumHistory) repeat(w spectrum, weights predictor) {
	p := h.predict(weights)
	h.push(p.vector(w))
}

// quantize returns the code that comes closest to the spectrum w (clause 3.2.4).
func (h *spectrumHistory) quantize(w spectrum) (best spectrumCode) {
	importance, least := w.importance(), float32(math.MaxFloat32)
	for index := range predictors {
		p := h.predict(predictors[index])
		c, rest := spectrumCode{predictor: index}, p.vector(w)
		c.first = nearest(firstStage[:], &rest, &spectrum{1, 1, 1, 1, 1, 1, 1, 1, 1, 1})

		var low, high spectrum // each half of the second stage has no influence on the other half
		for i := range rest {
			rest[i] -= firstStage[c.first][i]
			if weight := importance[i] * p.scale[i] * p.scale[i]; i < order/2 {
				low[i] = weight
			} else {
				high[i] = weight
			}
		}
		c.low, c.high = nearest(secondStage[:], &rest, &low), nearest(secondStage[:], &rest, &high)

		quantized := p.spectrum(c.vector())
		if d := distance(&w, &quantized, &importance); d < least {
			best, least = c, d
		}
	}
	return best
}

// importance weighs each frequency by how close its neighbours are, because close frequencies form a resonance
// (equation 22).
func (w *spectrum) importance() (weights spectrum) {
	padded := [order + 2]float32{0: 0.04 * math.Pi * radian, order + 1: 0.92 * math.Pi * radian}
	copy(padded[1:], w[:])
	for i := range weights {
		closeness := max(1-(padded[i+2]-padded[i])/radian, 0)
		weights[i] = 1 + 10*closeness*closeness
	}
	weights[4] *= 1.2
	weights[5] *= 1.2
	return weights
}

// nearest returns the row of a codebook with the least distance from the target.
func nearest(codebook []spectrum, target, weights *spectrum) (best int) {
	least := float32(math.MaxFloat32)
	for row := range codebook {
		if d := distance(&codebook[row], target, weights); d < least {
			best, least = row, d
		}
	}
	return best
}

// distance returns the weighted squared error between two spectra (equation 21).
func distance(x, y, weights *spectrum) (sum float32) {
	for i := 0; i < order-1; i += 2 {
		a, b := x[i]-y[i], x[i+1]-y[i+1]
		sum += weights[i]*a*a + weights[i+1]*b*b
	}
	return sum
}

// pairs holds the line spectral pairs (LSP), which are the cosines of the line spectral frequencies.
type pairs [order]float32

func (w spectrum) pairs() (q pairs) {
	for i := range q {
		q[i] = float32(math.Cos(float64(w[i]) / radian))
	}
	return q
}

// advance moves on to the spectrum of the next frame and returns the filters of its two subframes. The first filter
// lies halfway between the old and the new spectrum (clause 3.2.5).
func (q *pairs) advance(w spectrum) [2]filter {
	halfway := *q
	*q = w.pairs()
	for i := range halfway {
		halfway[i] = (halfway[i] + q[i]) / 2
	}
	return [2]filter{halfway.filter(), q.filter()}
}

// filter converts line spectral pairs to an LP filter (clause 3.2.6).
func (q *pairs) filter() (a filter) {
	f1, f2 := q.expand(0), q.expand(1)
	for i := range order / 2 {
		sum, difference := f1[i+1]+f1[i], f2[i+1]-f2[i]
		a[i], a[order-1-i] = (sum+difference)/2, (sum-difference)/2
	}
	return a
}

// expand computes the coefficients of the polynomial whose roots are given by every second line spectral pair, starting
// at the index first (equations 13 and 14).
func (q *pairs) expand(first int) polynomial {
	f := polynomial{1}
	for i := first; i < order; i += 2 {
		for j := len(f) - 1; j >= 2; j-- {
			f[j] += f[j-2] - 2*q[i]*f[j-1]
		}
		f[1] -= 2 * q[i]
	}
	return f
}
