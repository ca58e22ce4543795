// Package speech provides test audio and measures how well it survives a codec. Only tests import it.
//
// [Synthetic], [STOI] and [SNR] need only Go. [Recorded] and [FFmpeg] need Debian packages, so tests that use them have
// the build tag e2e. All audio is mono 16-bit PCM.
//
// To evaluate a codec, pass a clip through it and give both versions to [STOI]. Use [SNR] only to compare two decoders,
// because most speech codecs do not preserve the waveform. The package never uses one of our own codecs.
package speech

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// sounds is the folder of the Debian packages asterisk-core-sounds-en-wav and asterisk-core-sounds-en-g722.
const sounds = "/usr/share/asterisk/sounds/en_US_f_Allison/"

// Recorded returns 12 s of a recorded voice at 8,000 or 16,000 Hz. The length is a multiple of every packet time.
func Recorded(rate int) ([]int16, error) {
	name, format := "demo-congrats.wav", "wav"
	if rate == 16000 {
		name, format = "demo-congrats.g722", "g722"
	}
	file, err := os.ReadFile(sounds + name)
	if err != nil {
		return nil, fmt.Errorf("%w: install asterisk-core-sounds-en-%s", err, format)
	}
	raw, err := FFmpeg(file, "-f "+format, "-t 12 -f s16le")
	return Samples(raw), err
}

// FFmpeg converts data with the program ffmpeg. The options describe the input and the output, as in
// FFmpeg(frames, "-f gsm", "-f s16le").
func FFmpeg(data []byte, inputOptions, outputOptions string) ([]byte, error) {
	cmd := exec.Command("ffmpeg", strings.Fields("-v error "+inputOptions+" -i - "+outputOptions+" -")...)
	var messages bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(data), &messages
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w: %s", cmd, err, &messages)
	}
	return out, nil
}

// Bytes returns audio in ffmpeg's format s16le.
func Bytes(pcm []int16) (raw []byte) {
	for _, sample := range pcm {
		raw = binary.LittleEndian.AppendUint16(raw, uint16(sample))
	}
	return raw
}

// Samples is the inverse of [Bytes].
func Samples(raw []byte) []int16 {
	pcm := make([]int16, len(raw)/2)
	for i := range pcm {
		pcm[i] = int16(binary.LittleEndian.Uint16(raw[2*i:]))
	}
	return pcm
}

// Synthetic returns a signal that resembles speech: five syllables per second, each with its own pitch and formants.
// Every fourth syllable is unvoiced. The same arguments always give the same signal.
func Synthetic(rate int, length time.Duration) []int16 {
	vowels := [][3]float64{{730, 1090, 2440}, {270, 2290, 3010}, {530, 1840, 2480}, {300, 870, 2240}, {570, 840, 2410}}
	random := rand.New(rand.NewPCG(1, 2))
	signal := make([]float64, rate*int(length.Milliseconds())/1000)
	var resonators [3][2]float64
	phase, peak := 0.0, 1e-9
	for i := range signal {
		syllable, progress := i/(rate/5), float64(i%(rate/5))/float64(rate/5)
		source := random.NormFloat64() * 0.004
		phase += (110 + 25*float64(syllable%3) + 20*progress) / float64(rate)
		if syllable%4 == 3 {
			source *= 15
		} else if phase >= 1 {
			phase, source = math.Mod(phase, 1), 1
		}
		radius := math.Exp(-math.Pi * 120 / float64(rate))
		for k, formant := range vowels[syllable%len(vowels)] {
			r, angle := &resonators[k], 2*math.Pi*formant/float64(rate)
			r[0], r[1] = source*math.Sin(angle)+2*radius*math.Cos(angle)*r[0]-radius*radius*r[1], r[0]
			signal[i] += r[0] / float64(1+k*k) * math.Sin(math.Pi*progress)
		}
		peak = max(peak, math.Abs(signal[i]))
	}
	pcm := make([]int16, len(signal))
	for i, x := range signal {
		pcm[i] = int16(x / peak * 16000)
	}
	return pcm
}

// Align removes the delay of a codec or a network from degraded, up to maxDelay samples, and cuts both signals to the
// same length.
func Align(clean, degraded []int16, maxDelay int) (_, _ []int16) {
	const compared = 16000 // samples; more would only take longer
	best, bestProduct := 0, 0
	for delay := range min(maxDelay+1, len(degraded)) {
		product := 0
		for i, sample := range clean[:min(len(clean), len(degraded)-delay, compared)] {
			product += int(sample) * int(degraded[i+delay])
		}
		if product > bestProduct {
			best, bestProduct = delay, product
		}
	}
	n := min(len(clean), len(degraded)-best)
	return clean[:n], degraded[best : best+n]
}

// SNR returns the signal-to-noise ratio in dB of two aligned signals of the same length.
func SNR(clean, degraded []int16) float64 {
	signal, noise := 0, 0
	for i, sample := range clean {
		difference := int(sample) - int(degraded[i])
		signal, noise = signal+int(sample)*int(sample), noise+difference*difference
	}
	return 10 * math.Log10(float64(signal)/float64(noise))
}

// ScoreCall returns the [STOI] of audio at 8,000 Hz that has passed through a jitter buffer. The delay may change
// during the call, and may be up to half a second. The audio is therefore cut into parts of 1.5 s, which are aligned
// and scored separately. The result is the median score.
func ScoreCall(said, heard []int16) float64 {
	const rate, part, maxDelay, bin = 8000, 12000, 4000, 16
	envelope := func(pcm []int16) (levels []float64) {
		for piece := range slices.Chunk(pcm, bin) {
			var sum float64
			for _, x := range piece {
				sum += math.Abs(float64(x))
			}
			levels = append(levels, sum)
		}
		return levels
	}
	heard = append(slices.Clone(heard), make([]int16, len(said)+maxDelay)...)
	var scores []float64
	for at := 0; at+part <= len(said); at += part {
		clean, degraded := envelope(said[at:at+part]), envelope(heard[at:at+part+maxDelay])
		delay, best := 0, 0.0
		for shift := range maxDelay / bin {
			var product, energy float64
			for i, x := range clean {
				product, energy = product+x*degraded[shift+i], energy+degraded[shift+i]*degraded[shift+i]
			}
			if match := product / math.Sqrt(energy+1); match > best {
				delay, best = shift*bin, match
			}
		}
		scores = append(scores, STOI(said[at:at+part], heard[at+delay:][:part], rate))
	}
	slices.Sort(scores)
	return scores[len(scores)/2]
}
