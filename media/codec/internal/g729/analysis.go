package g729

import "math"

// The LP analysis looks at 120 past samples, the current frame and 40 future samples (clause 3.2.1).
const (
	windowSamples = 240
	lookAhead     = 40
	frameStart    = windowSamples - lookAhead - FrameSamples
)

// window is half a Hamming window followed by a quarter of a cosine (equation 3).
var window = func() (w [windowSamples]float32) {
	for n := range w {
		if n < 200 {
			w[n] = float32(0.54 - 0.46*math.Cos(2*math.Pi*float64(n)/399))
		} else {
			w[n] = float32(math.Cos(2 * math.Pi * float64(n-200) / 159))
		}
	}
	return w
}()

// lagWindow widens each resonance by 60 Hz and adds a noise floor at -40 dB (equations 6 and 7).
var lagWindow = func() (w [order + 1]float64) {
	for k := range w {
		x := 2 * math.Pi * 60 * float64(k) / 8000
		w[k] = math.Exp(-x * x / 2)
	}
	w[0] = 1.0001
	return w
}()

// grid holds the cosines of the frequencies at which the root search evaluates a polynomial (clause A.3.2.3).
var grid = func() (g [51]float32) {
	for i := range g {
		g[i] = float32(math.Cos(math.Pi * float64(i) / 50))
	}
	return g
}()

// autocorrelate returns the modified autocorrelation of the windowed speech (clause 3.2.1).
func autocorrelate(speech *[windowSamples]float32) (r [order + 1]float64) {
	var s [windowSamples + order]float32
	for n := range speech {
		s[n] = speech[n] * window[n]
	}
	for k := range r {
		for n := 0; n < windowSamples; n += subframeSamples {
			r[k] += float64(dot((*vector)(s[n:]), (*vector)(s[n+k:])))
		}
		r[k] *= lagWindow[k]
	}
	r[0] = max(r[0], 1)
	return r
}

// levinson returns the LP filter that best predicts a signal with the autocorrelation r (clause 3.2.2).
func levinson(r [order + 1]float64) (best filter) {
	a, unpredicted := [order + 1]float64{1}, r[0]
	for i := 1; i <= order; i++ {
		var sum float64
		for j := range i {
			sum += a[j] * r[i-j]
		}
		k, previous := -sum/unpredicted, a
		for j := 1; j <= i; j++ {
			a[j] += k * previous[i-j]
		}
		unpredicted *= 1 - k*k
	}
	for i := range best {
		best[i] = float32(a[i+1])
	}
	return best
}

// polynomial holds the first six coefficients of a symmetric polynomial of degree ten, F1 or F2 in clause 3.2.3.
type polynomial [order/2 + 1]float32

// frequencies returns the line spectral frequencies of the filter, which are the alternating roots of two polynomials
// (clause 3.2.3). It reports false if it does not find all ten.
func (a *filter) frequencies() (w spectrum, ok bool) {
	f := [2]polynomial{{1}, {1}}
	for i := range order / 2 {
		f[0][i+1] = a[i] + a[order-1-i] - f[0][i]
		f[1][i+1] = a[i] - a[order-1-i] + f[1][i]
	}
	x, next := grid[0], 1
	for i := range w {
		p := &f[i%2]
		positive := p.at(x) > 0
		for ; next < len(grid) && p.at(grid[next]) > 0 == positive; next++ {
			x = grid[next]
		}
		if next == len(grid) {
			return w, false
		}
		x = p.root(x, grid[next])
		w[i] = float32(math.Acos(float64(x))) * radian
	}
	return w, true
}

// at evaluates the polynomial at the frequency whose cosine is x (equation 17).
func (f *polynomial) at(x float32) float32 {
	b4 := 2*x + f[1]
	b3 := 2*x*b4 - 1 + f[2]
	b2 := 2*x*b3 - b4 + f[3]
	b1 := 2*x*b2 - b3 + f[4]
	return x*b1 - b2 + f[5]/2
}

// root locates the sign change between x0 and x1. It halves the interval twice and then interpolates.
func (f *polynomial) root(x0, x1 float32) float32 {
	y0, y1 := f.at(x0), f.at(x1)
	for range 2 {
		x := (x0 + x1) / 2
		if y := f.at(x); y > 0 == (y0 > 0) {
			x0, y0 = x, y
		} else {
			x1, y1 = x, y
		}
	}
	return x0 + (x1-x0)*y0/(y0-y1)
}
