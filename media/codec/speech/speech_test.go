package speech

import (
	"math"
	"math/cmplx"
	"math/rand/v2"
	"testing"
	"time"
)

func TestSTOI(t *testing.T) {
	for _, rate := range []int{8000, 16000} {
		clean := Synthetic(rate, 2*time.Second)
		quiet := make([]int16, rate/100) // a delay and a lower level do not change the score
		for _, sample := range clean {
			quiet = append(quiet, sample/2)
		}
		previous := STOI(clean, quiet, rate)
		if previous < 0.999 {
			t.Errorf("%d Hz: a quieter copy scores %.3f", rate, previous)
		}
		random := rand.New(rand.NewPCG(1, 1))
		for _, amplitude := range []int{1000, 4000, 16000} {
			noisy := make([]int16, len(clean))
			for i := range noisy {
				noisy[i] = clean[i] + int16(random.IntN(2*amplitude)-amplitude)
			}
			score := STOI(clean, noisy, rate)
			if score > previous-0.03 {
				t.Errorf("%d Hz: noise of amplitude %d scores %.3f, and less noise %.3f", rate, amplitude, score, previous)
			}
			previous = score
		}
		if silence := STOI(clean, make([]int16, len(clean)), rate); previous > 0.6 || silence != 0 {
			t.Errorf("%d Hz: loud noise scores %.3f and silence %.3f", rate, previous, silence)
		}
	}
}

func TestFFT(t *testing.T) {
	for k, bin := range fft([]float64{0, 0, 0, 1}) {
		if want := cmplx.Rect(1, -2*math.Pi*3*float64(k)/fftLength); cmplx.Abs(bin-want) > 1e-9 {
			t.Fatalf("bin %d is %v, want %v", k, bin, want)
		}
	}
}
