package g729

import "math"

// The range of the pitch period in whole samples (clause 3.7).
const (
	shortestPeriod = 20
	longestPeriod  = 143
)

// delay is a pitch period in thirds of a sample.
type delay int

// finestDelay is the longest delay that the first subframe can code with a resolution of one third.
const finestDelay delay = 3 * 85

// period returns the delay rounded to whole samples, which the Recommendation calls int(T).
func (d delay) period() int { return int(d+1) / 3 }

// firstDelay decodes the delay of the first subframe (clause 4.1.3).
func firstDelay(code int) delay {
	if d := delay(code + 58); d <= finestDelay {
		return d
	}
	return delay(3 * (code - 112))
}

// firstCode is the inverse of firstDelay (equation 41).
func (d delay) firstCode() int {
	if d <= finestDelay {
		return int(d) - 58
	}
	return d.period() + 112
}

// periods is a range of pitch periods. It includes both ends.
type periods struct{ low, high int }

// around returns the pitch periods in [centre-below, centre+above]. It shifts that range if necessary, so that all its
// periods are valid.
func around(centre, below, above int) periods {
	low := min(max(centre-below, shortestPeriod), longestPeriod-below-above)
	return periods{low, low + below + above}
}

// secondPeriods returns the range of pitch periods that can be encoded in a frame's second subframe, given the first
// subframe's pitch delay d.
func (d delay) secondPeriods() periods { return around(d.period(), 5, 4) }

// secondBase returns the delay that the code 0 stands for in the second subframe. Each higher code adds one third of a
// sample (equation 42).
func (d delay) secondBase() delay { return delay(3*d.secondPeriods().low - 2) }

// bestMatch returns the pitch period in the range p at which the delayed signal has the highest correlation with x. The
// signal ends with the current subframe.
func (p periods) bestMatch(x *vector, signal []float32) (best int) {
	best, highest := p.low, float32(-math.MaxFloat32)
	for k := p.low; k <= p.high; k++ {
		if c := dot(x, delayed(signal, k)); c > highest {
			best, highest = k, c
		}
	}
	return best
}

// delayed returns the subframe that starts k samples before the last subframe of a signal.
func delayed(signal []float32, k int) *vector {
	return (*vector)(signal[len(signal)-subframeSamples-k:])
}

// weightedSpeech holds the low-pass filtered weighted speech (clause A.3.3): longestPeriod past samples, followed by
// the current frame.
type weightedSpeech [longestPeriod + FrameSamples]float32

// estimatePeriod is the open-loop pitch analysis (clause A.3.4). It finds the best period in each of three octaves. To
// avoid choosing a multiple of the true period, it favours shorter periods by the factor given in clause 3.4.
func (s *weightedSpeech) estimatePeriod() (best int) {
	// The correlations use only every second sample, so separate the samples with even and odd indices.
	var phases [2][(len(s) + 1) / 2]float32
	for n, x := range s[:] {
		phases[n%2][n/2] = x
	}
	past := func(k int) *vector {
		start := uint(longestPeriod - k)
		return (*vector)(phases[start%2][start/2:])
	}

	now, bestScore := past(0), float32(-math.MaxFloat32)
	for _, octave := range [...]periods{{80, longestPeriod}, {40, 79}, {shortestPeriod, 39}} {
		period, highest := octave.low, float32(-math.MaxFloat32)
		for k := octave.low; k <= octave.high; k++ {
			if c := dot(now, past(k)); c > highest {
				period, highest = k, c
			}
		}
		if score := highest / sqrt(dot(past(period), past(period))+0.01); score >= 0.85*bestScore {
			best, bestScore = period, score
		}
	}
	return best
}

// excitation is the adaptive codebook: the past excitation, followed by the current subframe.
type excitation [excitationPast + subframeSamples]float32

const (
	reach          = 10 // the number of samples that the interpolation reads on each side
	excitationPast = longestPeriod + reach + 1
)

func (u *excitation) current() *vector { return (*vector)(u[excitationPast:]) }

// push appends the final excitation of the current subframe to the buffer of past excitation.
func (u *excitation) push(x *vector) {
	current := u.current()
	for n := range x {
		current[n] = limit(x[n])
	}
	copy(u[:], u[subframeSamples:])
}

// repeat returns the adaptive codebook vector, which is the past excitation delayed by d (clause 3.7.1). The vector is
// built in place in the current subframe, because a delay shorter than a subframe reads samples that were just written.
func (u *excitation) repeat(d delay) vector {
	whole := int(d+2) / 3
	b, v := interpolators[3*whole-int(d)], u.current()
	source := u[excitationPast-whole-reach+1:]
	for n := range v {
		p := (*[2 * reach]float32)(source[n:])
		v[n] = (b[0]*p[0] + b[1]*p[1] + b[2]*p[2] + b[3]*p[3] + b[4]*p[4]) +
			(b[5]*p[5] + b[6]*p[6] + b[7]*p[7] + b[8]*p[8] + b[9]*p[9]) +
			(b[10]*p[10] + b[11]*p[11] + b[12]*p[12] + b[13]*p[13] + b[14]*p[14]) +
			(b[15]*p[15] + b[16]*p[16] + b[17]*p[17] + b[18]*p[18] + b[19]*p[19])
	}
	return *v
}

// interpolators holds the taps that compute a signal at 0, 1/3 and 2/3 of the way to its next sample (equation 40).
var interpolators = func() (taps [3][2 * reach]float32) {
	for t := range taps {
		for i := range reach {
			taps[t][reach-1-i] = sinc[t+3*i] / (1 << 15)
			taps[t][reach+i] = sinc[3-t+3*i] / (1 << 15)
		}
	}
	return taps
}()

// search is the closed-loop pitch search (clause A.3.7). It finds the adaptive codebook vector that has the highest
// correlation with the backward-filtered target, and returns the delay and the vector. Fractional delays are tried only
// below the limit given in the second argument.
func (u *excitation) search(p periods, coarse delay, target, residual *vector) (best delay, v vector) {
	*u.current() = *residual // stands in for the excitation that is not known yet
	whole := delay(3 * p.bestMatch(target, u[:]))
	best, v = whole, u.repeat(whole)
	if whole >= coarse {
		return best, v
	}
	highest := dot(target, &v)
	for _, d := range [...]delay{whole - 1, whole + 1} {
		candidate := u.repeat(d)
		if c := dot(target, &candidate); c > highest {
			best, v, highest = d, candidate, c
		}
	}
	return best, v
}
