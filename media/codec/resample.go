package codec

import "math"

// halfBandPairs is the number of distinct coefficients in the half-band filter. The filter is flat up to 3,400 Hz,
// rejects everything above 4,700 Hz by 70 dB, and delays the audio by 2 ms.
const halfBandPairs = 16

// halfBandTaps are the coefficients of the resampling filter, a sinc function with a Blackman window. They weight the
// input samples that lie 0.5, 1.5, 2.5, ... sample periods away from the sample being interpolated.
var halfBandTaps = func() (taps [halfBandPairs]float32) {
	for i := range taps {
		x := (float64(i) + 0.5) * math.Pi
		taps[i] = float32(math.Sin(x) / x * (0.42 + 0.5*math.Cos(x/halfBandPairs) + 0.08*math.Cos(2*x/halfBandPairs)))
	}
	return taps
}()

// delayLine holds the latest samples of a signal at NarrowRate. Each sample is stored twice, so that the latest samples
// are always contiguous.
type delayLine struct {
	samples [4 * halfBandPairs]float32
	oldest  int
}

// push adds a sample and returns the latest samples, oldest first.
func (d *delayLine) push(sample int16) *[2 * halfBandPairs]float32 {
	d.samples[d.oldest], d.samples[d.oldest+2*halfBandPairs] = float32(sample), float32(sample)
	d.oldest = (d.oldest + 1) % (2 * halfBandPairs)
	return (*[2 * halfBandPairs]float32)(d.samples[d.oldest:])
}

// interpolate computes a new sample that lies halfway between the two middle samples of the given window.
func interpolate(samples *[2 * halfBandPairs]float32) (sum float32) {
	for i := range halfBandPairs {
		sum += halfBandTaps[i] * (samples[halfBandPairs-1-i] + samples[halfBandPairs+i])
	}
	return sum
}

// upsampler lets an encoder for WideRate accept audio at NarrowRate.
type upsampler struct {
	encoder Encoder
	line    delayLine
	wide    []int16
}

func (u *upsampler) Encode(dst []byte, pcm []int16) []byte {
	u.wide = u.wide[:0]
	for _, sample := range pcm {
		latest := u.line.push(sample)
		u.wide = append(u.wide, toSample(interpolate(latest)), int16(latest[halfBandPairs]))
	}
	return u.encoder.Encode(dst, u.wide)
}

// downsampler converts the output of a decoder from WideRate to NarrowRate.
type downsampler struct {
	decoder   plainDecoder
	even, odd delayLine
	wide      []int16
}

func (d *downsampler) Decode(dst []int16, payload []byte) []int16 {
	d.wide = d.decoder.Decode(d.wide[:0], payload)
	for i := 0; i+1 < len(d.wide); i += 2 {
		even, odd := d.even.push(d.wide[i]), d.odd.push(d.wide[i+1])
		dst = append(dst, toSample((even[halfBandPairs]+interpolate(odd))/2))
	}
	return dst
}
