package g729

import "math"

const (
	order           = 10 // of the LP filter
	subframeSamples = FrameSamples / 2
)

// vector holds one subframe of a signal.
type vector [subframeSamples]float32

// dot returns the inner product of two vectors. The four partial sums let the processor overlap the additions.
func dot(x, y *vector) float32 {
	var a, b, c, d float32
	for n := 0; n < len(x)-3; n += 4 {
		a += x[n] * y[n]
		b += x[n+1] * y[n+1]
		c += x[n+2] * y[n+2]
		d += x[n+3] * y[n+3]
	}
	return a + b + c + d
}

// mix returns a·x + b·y.
func mix(a float32, x *vector, b float32, y *vector) (sum vector) {
	for n := range sum {
		sum[n] = a*x[n] + b*y[n]
	}
	return sum
}

// correlate returns the correlation of x with the impulse response h at each position (equation 52).
func correlate(x, h *vector) (d vector) {
	var padded [2 * subframeSamples]float32
	copy(padded[:], x[:])
	for n := range d {
		d[n] = dot((*vector)(padded[n:]), h)
	}
	return d
}

// limit confines a sample to the 16-bit range and rounds inaudible values to zero. Every feedback loop passes through
// it. No input can therefore drive a signal to infinity, or let it decay into denormal numbers, which are very slow.
func limit(x float32) float32 {
	const loudest, quietest = math.MaxInt16, 1e-4
	if x*x < quietest*quietest {
		return 0
	}
	if x*x <= loudest*loudest {
		return x
	}
	if x < 0 {
		return -loudest
	}
	return loudest
}

func sqrt(x float32) float32 { return float32(math.Sqrt(float64(x))) }

// amplitude converts decibels to a factor.
func amplitude(decibels float32) float32 {
	return float32(math.Exp(float64(decibels) * (math.Ln10 / 20)))
}

// filter holds the coefficients a1 to a10 of an LP filter A(z). The coefficient a0 is always 1 (equation 2).
type filter [order]float32

// widen applies bandwidth expansion to the linear prediction filter A(z). It returns A(z/γ), whose resonance peaks are
// wider and lower.
func (a filter) widen(gamma float32) filter {
	power := gamma
	for i := range a {
		a[i] *= power
		power *= gamma
	}
	return a
}

// residual filters a subframe through A(z) (equation 36). The slice s holds ten past samples followed by the subframe.
func (a *filter) residual(s []float32) (r vector) {
	for n := range r {
		p := (*[order + 1]float32)(s[n:])
		r[n] = p[10] + a[0]*p[9] + a[1]*p[8] + a[2]*p[7] + a[3]*p[6] + a[4]*p[5] +
			a[5]*p[4] + a[6]*p[3] + a[7]*p[2] + a[8]*p[1] + a[9]*p[0]
	}
	return r
}

// memory holds the last ten output samples of a filter, oldest first.
type memory [order]float32

// tail returns the last samples of a filter's output x. They are the filter's state for the next subframe.
func (x *vector) tail() memory { return memory(x[subframeSamples-order:]) }

// synthesize filters x through 1/A(z) (equation 77).
func (a *filter) synthesize(x *vector, past memory) vector {
	var y [order + subframeSamples]float32
	copy(y[:], past[:])
	for n := range x {
		// Add the newest sample to the sum last, so that the processor can start on the sum while that sample is still
		// being computed.
		p := (*[order + 1]float32)(y[n:])
		p[10] = limit(x[n] - a[9]*p[0] - a[8]*p[1] - a[7]*p[2] - a[6]*p[3] - a[5]*p[4] -
			a[4]*p[5] - a[3]*p[6] - a[2]*p[7] - a[1]*p[8] - a[0]*p[9])
	}
	return vector(y[order:])
}

// highPass is a second-order filter with the transfer function (b0 + b1/z + b0/z²) / (1 + a1/z + a2/z²).
type highPass struct {
	b0, b1, a1, a2 float32
	x1, x2, y1, y2 float32
}

// next filters one sample.
func (f *highPass) next(x float32) float32 {
	y := limit(f.b0*(x+f.x2) + f.b1*f.x1 - f.a2*f.y2 - f.a1*f.y1)
	f.x1, f.x2, f.y1, f.y2 = x, f.x1, y, f.y1
	return y
}
