package speech

import (
	"math"
	"math/cmplx"
	"slices"
)

// The parameters of the short-time objective intelligibility (STOI) measure, from section II of the paper that defines
// it.
const (
	stoiRate      = 10000 // Hz
	frameLength   = 256   // samples; frames overlap by half
	fftLength     = 512
	bandCount     = 15  // one-third octave bands
	lowestCentre  = 150 // Hz
	segmentFrames = 30  // 384 ms
	dynamicRange  = 40  // dB; quieter frames count as silence
	lowestSDR     = -15 // dB; the lower bound of the signal-to-distortion ratio
)

// STOI returns the short-time objective intelligibility of degraded speech: 1 if it equals the clean speech, and less
// than about 0.6 if it is hard to understand. It first removes a delay of up to 20 ms; use [Align] for a longer delay.
// The result is 0 if there is less than 0.4 s of speech.
//
// The measure is defined in Taal, Hendriks, Heusdens and Jensen, "An Algorithm for Intelligibility Prediction of
// Time-Frequency Weighted Noisy Speech", IEEE Transactions on Audio, Speech, and Language Processing 19(7), 2011.
func STOI(clean, degraded []int16, rate int) float64 {
	clean, degraded = Align(clean, degraded, rate/50)
	x, y := withoutSilence(resample(clean, rate), resample(degraded, rate))
	cleanBands, degradedBands := envelopes(x), envelopes(y)
	sum, count := 0.0, 0
	for band, envelope := range cleanBands {
		for end := segmentFrames; end <= len(envelope); end++ {
			sum += similarity(envelope[end-segmentFrames:end], degradedBands[band][end-segmentFrames:end])
			count++
		}
	}
	return sum / float64(max(count, 1))
}

// similarity scales and clips the degraded envelope y, and correlates it with the clean envelope x (equations 3 to 5).
func similarity(x, y []float64) float64 {
	const tiny = 1e-12
	scale, ceiling := math.Sqrt(dot(x, x)/(dot(y, y)+tiny)), 1+math.Pow(10, -lowestSDR/20.0)
	var a, b [segmentFrames]float64
	var meanA, meanB float64
	for i := range a {
		a[i], b[i] = x[i], min(scale*y[i], ceiling*x[i])
		meanA, meanB = meanA+a[i]/segmentFrames, meanB+b[i]/segmentFrames
	}
	for i := range a {
		a[i], b[i] = a[i]-meanA, b[i]-meanB
	}
	return dot(a[:], b[:]) / (math.Sqrt(dot(a[:], a[:])*dot(b[:], b[:])) + tiny)
}

// envelopes returns the magnitude of each band in each frame (equation 1).
func envelopes(signal []float64) (bands [bandCount][]float64) {
	edge := func(band int) int {
		return int(math.Round(lowestCentre * math.Pow(2, (float64(band)-0.5)/3) * fftLength / stoiRate))
	}
	for _, frame := range frames(signal) {
		spectrum := fft(frame)
		for band := range bands {
			power := 0.0
			for _, bin := range spectrum[edge(band):edge(band+1)] {
				power += real(bin)*real(bin) + imag(bin)*imag(bin)
			}
			bands[band] = append(bands[band], math.Sqrt(power))
		}
	}
	return bands
}

// withoutSilence rebuilds both signals from the frames in which the clean signal is not silent.
func withoutSilence(clean, degraded []float64) (x, y []float64) {
	cleanFrames, degradedFrames := frames(clean), frames(degraded)
	loudest := 0.0
	for _, frame := range cleanFrames {
		loudest = max(loudest, dot(frame, frame))
	}
	x, y = make([]float64, len(clean)), make([]float64, len(clean))
	start := 0
	for k, frame := range cleanFrames {
		if dot(frame, frame) > loudest*math.Pow(10, -dynamicRange/10) {
			for i := range frame {
				x[start+i] += frame[i]
				y[start+i] += degradedFrames[k][i]
			}
			start += frameLength / 2
		}
	}
	return x[:start], y[:start]
}

// frames cuts a signal into overlapping frames under a Hann window.
func frames(signal []float64) (all [][]float64) {
	var window [frameLength]float64
	for i := range window {
		window[i] = 0.5 - 0.5*math.Cos(2*math.Pi*float64(i+1)/(frameLength+1))
	}
	for ; len(signal) >= frameLength; signal = signal[frameLength/2:] {
		frame := slices.Clone(signal[:frameLength])
		for i := range frame {
			frame[i] *= window[i]
		}
		all = append(all, frame)
	}
	return all
}

// resample converts audio to stoiRate with a windowed sinc filter.
func resample(pcm []int16, rate int) []float64 {
	const reach = 24 // input samples on each side
	cutoff := min(1, stoiRate/float64(rate))
	filters := map[int][]float64{} // by the position between two input samples
	out := make([]float64, len(pcm)*stoiRate/rate)
	for i := range out {
		first, fraction := i*rate/stoiRate-reach+1, i*rate%stoiRate
		for k := len(filters[fraction]); k < 2*reach; k++ {
			x := math.Pi*(float64(k-reach+1)-float64(fraction)/stoiRate) + 1e-9
			filters[fraction] = append(filters[fraction], math.Sin(cutoff*x)/x*(0.5+0.5*math.Cos(x/reach)))
		}
		for k, weight := range filters[fraction] {
			if first+k >= 0 && first+k < len(pcm) {
				out[i] += weight * float64(pcm[first+k])
			}
		}
	}
	return out
}

// fft returns the spectrum of a frame that is padded with zeros to fftLength.
func fft(frame []float64) []complex128 {
	from, to := make([]complex128, fftLength), make([]complex128, fftLength)
	for i, x := range frame {
		from[i] = complex(x, 0)
	}
	// This is the Stockham FFT algorithm, which needs no bit-reversal step.
	for half, stride := fftLength/2, 1; half > 0; half, stride = half/2, stride*2 {
		twiddle, turn := complex(1, 0), cmplx.Rect(1, -math.Pi/float64(half))
		for p := range half {
			for q := range stride {
				a, b := from[q+stride*p], from[q+stride*(p+half)]
				to[q+stride*2*p], to[q+stride*(2*p+1)] = a+b, (a-b)*twiddle
			}
			twiddle *= turn
		}
		from, to = to, from
	}
	return from
}

func dot(a, b []float64) (sum float64) {
	for i, x := range a {
		sum += x * b[i]
	}
	return sum
}
