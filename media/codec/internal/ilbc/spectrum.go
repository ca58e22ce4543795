package ilbc

import "math"

// lsf holds line spectral frequencies in radians, in ascending order.
type lsf [order]float64

// filter holds the coefficients 1 to 10 of the polynomial A(z). The coefficient 0 is always 1.
type filter [order]float64

// meanLSF holds the mean line spectral frequencies. They are used in place of the previous frame's values when the
// first frame is processed (RFC 3951 section 3.2.6).
var meanLSF = lsf{0.281738, 0.445801, 0.663330, 0.962524, 1.251831, 1.533081, 1.850586, 2.137817, 2.481445, 2.777344}

// splits describe the three parts in which an LSF vector is quantized (section 3.2.4).
var splits = [...]struct {
	first, length, bits int
	vectors             []float64
}{{0, 3, 6, lowVectors[:]}, {3, 3, 7, middleVectors[:]}, {6, 4, 7, highVectors[:]}}

// quantize looks up each section (split) of the line spectral frequencies in its codebook, and returns the indices of
// the closest entries.
func (l *lsf) quantize() (indices [len(splits)]int) {
	for k, split := range splits {
		least := math.Inf(1)
		for index := range 1 << split.bits {
			distance := 0.0
			for i, x := range split.vectors[index*split.length:][:split.length] {
				distance += (x - l[split.first+i]) * (x - l[split.first+i])
			}
			if distance < least {
				least, indices[k] = distance, index
			}
		}
	}
	return indices
}

// decodeSpectra looks up the frame's LSF vectors and separates frequencies that are closer than 50 Hz (section 3.2.5).
func (f *frame) decodeSpectra() (spectra [2]lsf) {
	const margin = 0.039
	for n := range f.spectra {
		l := &spectra[n]
		for k, split := range splits {
			copy(l[split.first:], split.vectors[f.spectrum[n][k]*split.length:][:split.length])
		}
		for step := range 2 * (order - 1) { // two passes
			switch i := step % (order - 1); {
			case l[i+1] < l[i]:
				l[i+1] = l[i] + margin/2
			case l[i+1] < l[i]+margin:
				l[i], l[i+1] = l[i]-margin/2, l[i+1]+margin/2
			}
		}
	}
	return spectra
}

// interpolate returns the filter of each block, and replaces previous by the frame's last LSF vector (sections 3.2.6
// and 3.2.7).
func (m *mode) interpolate(previous *lsf, spectra *[2]lsf) (filters [mostBlocks]filter) {
	for block := range m.blocks {
		from, to, share := previous, &spectra[0], float64(block+1)/4
		if m.spectra == 2 && block == 0 {
			share = 0.5
		} else if m.spectra == 2 {
			from, to, share = &spectra[0], &spectra[1], min(float64(block-1)/3, 1)
		}
		var between lsf
		for i := range between {
			between[i] = from[i] + share*(to[i]-from[i])
		}
		filters[block] = between.filter()
	}
	*previous = spectra[m.spectra-1]
	return filters
}

// filter converts line spectral frequencies to an LP filter. The even and the odd frequencies are the roots of two
// polynomials on the unit circle, and the filter is the mean of those polynomials.
func (l *lsf) filter() (a filter) {
	polynomials := [2][order + 2]float64{{1, 1}, {1, -1}}
	for i, frequency := range l {
		p, c := &polynomials[i%2], -2*math.Cos(frequency)
		for k := i/2*2 + 3; k >= 2; k-- {
			p[k] += c*p[k-1] + p[k-2]
		}
		p[1] += c
	}
	for i := range a {
		a[i] = (polynomials[0][i+1] + polynomials[1][i+1]) / 2
	}
	return a
}

// rootGrid holds the cosines of a grid of frequencies. The method filter.frequencies looks for roots between
// neighbouring points of the grid.
var rootGrid = func() (grid [129]float64) {
	for i := range grid {
		grid[i] = math.Cos(math.Pi * float64(i) / float64(len(grid)-1))
	}
	return grid
}()

// frequencies is the inverse of lsf.filter (section 3.2.3). It returns meanLSF if it does not find all roots.
func (a *filter) frequencies() (l lsf) {
	// Without their roots at 1 and -1, both polynomials are symmetric, so half of the coefficients describe them.
	halves := [2][order/2 + 1]float64{{1}, {1}}
	for i := range order / 2 {
		halves[0][i+1] = a[i] + a[order-1-i] - halves[0][i]
		halves[1][i+1] = a[i] - a[order-1-i] + halves[1][i]
	}
	next, above := 1, 1.0
	for i := range l { // the roots of the two polynomials alternate
		half := &halves[i%2]
		positive := cosineSum(half, above) > 0
		for ; next < len(rootGrid) && cosineSum(half, rootGrid[next]) > 0 == positive; next++ {
			above = rootGrid[next]
		}
		if next == len(rootGrid) {
			return meanLSF
		}
		below := rootGrid[next]
		for range 8 {
			if middle := (above + below) / 2; cosineSum(half, middle) > 0 == positive {
				above = middle
			} else {
				below = middle
			}
		}
		l[i] = math.Acos((above + below) / 2)
	}
	return l
}

// cosineSum evaluates a symmetric polynomial on the unit circle, at the frequency whose cosine is x.
func cosineSum(half *[order/2 + 1]float64, x float64) float64 {
	var newer, older float64
	for _, c := range half[:order/2] {
		newer, older = 2*x*newer-older+c, newer
	}
	return x*newer - older + half[order/2]/2
}

// The windows of the analysis (section 3.2.1).
var symmetricWindow, lateWindow, lagWindow = windows()

func windows() (symmetric, late [mostSamples]float64, lag [order + 1]float64) {
	for i := range mostSamples {
		symmetric[i] = 0.5 * (1 - math.Cos(2*math.Pi*float64(i+1)/(mostSamples+1)))
		late[i] = math.Pow(math.Sin(math.Pi*float64(i+1)/441), 2)
		if i >= 220 {
			late[i] = math.Cos(float64(i-220) * math.Pi / 40)
		}
	}
	for i := range lag {
		lag[i] = math.Exp(-0.5 * math.Pow(2*math.Pi*60*float64(i)/8000, 2))
	}
	lag[0] = 1.0001
	return symmetric, late, lag
}

// analyze returns the spectral envelope of the beginning of a signal (sections 3.2.1 to 3.2.3).
func analyze(signal, window []float64) lsf {
	var windowed [mostSamples]float64
	for i, w := range window {
		windowed[i] = w * signal[i]
	}
	var correlation [order + 1]float64
	for lag := range correlation {
		correlation[lag] = lagWindow[lag] * dot(windowed[lag:], windowed[:])
	}
	var a filter
	remaining := correlation[0] + 1e-3 // silence gives a flat spectrum
	for n := range a {                 // the Levinson-Durbin recursion
		sum, shorter := correlation[n+1], a
		for i := range n {
			sum += a[i] * correlation[n-i]
		}
		a[n] = -sum / remaining
		for i := range n {
			a[i] += a[n] * shorter[n-1-i]
		}
		remaining *= 1 - a[n]*a[n]
	}
	a.widen(0.9)
	return a.frequencies()
}

// widen replaces A(z) by A(z/factor), which flattens the peaks of the spectrum.
func (a *filter) widen(factor float64) {
	power := factor
	for i := range a {
		a[i] *= power
		power *= factor
	}
}

// past applies the coefficients of the linear prediction filter A(z) to the ten samples before the last sample of a
// signal, and returns the weighted sum.
func (a *filter) past(signal []float64) float64 {
	s := (*[order]float64)(signal[len(signal)-order-1:])
	return a[9]*s[0] + a[8]*s[1] + a[7]*s[2] + a[6]*s[3] + a[5]*s[4] + a[4]*s[5] + a[3]*s[6] + a[2]*s[7] + a[1]*s[8] + a[0]*s[9]
}

// synthesize applies 1/A(z) in place. The first samples of the signal are the filter's memory and do not change.
func (a *filter) synthesize(signal []float64) {
	for i := order; i < len(signal); i++ {
		signal[i] -= a.past(signal[:i+1])
	}
}
