package dtmf

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// signal returns two tones with white noise between two silences. The amplitudes apply to the two tones and the
// noise.
func signal(rate int, length time.Duration, low, high float64, amplitudes [3]float64) []int16 {
	random := rand.New(rand.NewPCG(1, 2))
	pcm := make([]int16, 2*rate)
	for i := range int(length * time.Duration(rate) / time.Second) {
		t := 2 * math.Pi * float64(i) / float64(rate)
		pcm[rate/7+i] = int16(amplitudes[0]*math.Sin(low*t) + amplitudes[1]*math.Sin(high*t) + amplitudes[2]*random.NormFloat64())
	}
	return pcm
}

func detect(rate int, pcm []int16) (found string, length time.Duration, fax bool) {
	d := NewDetector(rate)
	for piece := range slices.Chunk(pcm, rate/50) {
		r := d.Detect(piece)
		if fax = fax || r.Fax; r.Key != 0 {
			found, length = found+string(r.Key), r.Length
		}
	}
	return found, length, fax
}

// The limits follow ITU-T Q.24, table A-1.
func TestDetect(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		length     time.Duration
		shift      float64
		amplitudes [3]float64
		want       bool
	}{
		"shortest":       {40 * ms, 1, [3]float64{7000, 7000}, true},
		"too short":      {20 * ms, 1, [3]float64{7000, 7000}, false},
		"1.5 % too high": {80 * ms, 1.015, [3]float64{7000, 7000}, true},
		"1.5 % too low":  {80 * ms, 0.985, [3]float64{7000, 7000}, true},
		"5 % too high":   {80 * ms, 1.05, [3]float64{7000, 7000}, false},
		"quiet":          {80 * ms, 1, [3]float64{1000, 1000}, true},
		"too quiet":      {80 * ms, 1, [3]float64{50, 50}, false},
		"6 dB of twist":  {80 * ms, 1, [3]float64{7000, 3500}, true},
		"one tone":       {80 * ms, 1, [3]float64{7000, 0}, false},
		"noisy":          {80 * ms, 1, [3]float64{7000, 7000, 1200}, true},
	} {
		for _, rate := range []int{8000, 16000} {
			for i, key := range keys {
				f := frequencies()
				got, _, fax := detect(rate, signal(rate, c.length, f[i/4]*c.shift, f[firstColumn+i%4]*c.shift, c.amplitudes))
				if fax || c.want && got != string(key) || !c.want && got != "" {
					t.Errorf("%s at %d Hz: %c is detected as %q; fax: %v", name, rate, key, got, fax)
				}
			}
		}
	}
}

func TestFaxTones(t *testing.T) {
	for hz, want := range map[float64]bool{1100: true, 1070: true, 1130: true, 2100: true, 2115: true, 1000: false, 425: false} {
		if _, _, fax := detect(8000, signal(8000, 450*time.Millisecond, hz, 0, [3]float64{3000, 0, 100})); fax != want {
			t.Errorf("%v Hz is a fax: %v", hz, fax)
		}
	}
}

func TestGenerator(t *testing.T) {
	for _, key := range []byte(keys) {
		pcm, g := make([]int16, 4000), NewGenerator(key, 200*time.Millisecond, 8000)
		for piece := range slices.Chunk(pcm, 160) {
			g.Play(piece)
		}
		if got, length, _ := detect(8000, pcm); got != string(key) || (length-200*time.Millisecond).Abs() > 2*block || g.Playing() {
			t.Errorf("%c is heard as %q for %v", key, got, length)
		}
	}
}
