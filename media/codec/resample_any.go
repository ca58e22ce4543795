package codec

import "math"

// The low-pass filter of ToNarrow is a sinc function with a Blackman window.
const (
	filterCutoff = 0.925 // as a fraction of half the sample rate: 3,700 Hz at NarrowRate
	filterReach  = 24    // sample periods on each side of the centre
	filterSteps  = 1024  // table entries for each sample period
)

// ToNarrow converts a whole recording from any sample rate in Hz to [NarrowRate].
func ToNarrow(pcm []int16, rate int) []int16 {
	if rate == NarrowRate {
		return pcm
	}
	taps := make([]float32, filterReach*filterSteps+1)
	taps[0] = filterCutoff
	for i := 1; i < len(taps); i++ {
		x := math.Pi * float64(i) / filterSteps
		taps[i] = float32(math.Sin(filterCutoff*x) / x * (0.42 + 0.5*math.Cos(x/filterReach) + 0.08*math.Cos(2*x/filterReach)))
	}
	ratio := float64(rate) / NarrowRate
	period := max(ratio, 1) // of the lower rate, in input samples
	reach, scale := filterReach*period, filterSteps/period
	out := make([]int16, int64(len(pcm))*NarrowRate/int64(rate))
	for n := range out {
		var sum float32
		centre := float64(n) * ratio
		for i, last := max(int(math.Ceil(centre-reach)), 0), min(int(centre+reach), len(pcm)-1); i <= last; i++ {
			sum += float32(pcm[i]) * taps[int(math.Abs(float64(i)-centre)*scale+0.5)]
		}
		out[n] = toSample(sum / float32(period))
	}
	return out
}
