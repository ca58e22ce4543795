//go:build e2e

package e2e_test

import (
	"bytes"
	endian "encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The recordings of the tests: 16 bits, one channel.
const (
	toneRate   = 8000          // samples per second
	toneLevel  = 0.3           // fraction of the maximum amplitude
	toneWindow = toneRate / 10 // samples in one analysis window
	toneShare  = 0.8           // minimum share of a window's energy for the tone to be detected
	toneFloor  = 100           // any lower level counts as silence
	toneLength = time.Minute   // baresip hangs up at the end of its file
)

// enoughTone is the minimum length of a tone that a phone must receive.
const enoughTone = 500 * time.Millisecond

// writeTone writes a WAV file with a tone of the given frequency in Hz.
func writeTone(t *testing.T, path string, hz int) {
	t.Helper()
	samples := make([]int16, int(toneLength.Seconds()*toneRate))
	for i := range samples {
		samples[i] = int16(toneLevel * math.MaxInt16 * math.Sin(2*math.Pi*float64(hz*i)/toneRate))
	}
	size := uint32(2 * len(samples))
	var b bytes.Buffer
	for _, part := range []any{
		[]byte("RIFF"), 36 + size, []byte("WAVEfmt "), uint32(16), uint16(1), uint16(1),
		uint32(toneRate), uint32(2 * toneRate), uint16(2), uint16(16), []byte("data"), size, samples,
	} {
		if err := endian.Write(&b, endian.LittleEndian, part); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(path, b.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

// hearsMore waits until the length of a tone in the recordings that match a pattern has grown by the given time.
func hearsMore(t *testing.T, pattern string, hz int) {
	t.Helper()
	sum := func() (d time.Duration) {
		files, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			more, err := heard(file, hz)
			if err != nil {
				t.Fatal(err)
			}
			d += more
		}
		return d
	}
	before := sum()
	within(t, 10*time.Second, fmt.Sprintf("%v of %d Hz in %s", enoughTone, hz, pattern), func() (bool, string) {
		now := sum()
		return now-before >= enoughTone, fmt.Sprintf("%v before, %v now", before, now)
	})
}

// heard returns the length of a tone in a recording.
func heard(path string, hz int) (time.Duration, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	_, sound, ok := bytes.Cut(file, []byte("data"))
	if !ok || len(sound) < 4 {
		return 0, nil // the recording has only just started
	}
	rate := int(endian.LittleEndian.Uint32(file[24:]))
	if rate == 0 || rate%toneRate != 0 {
		return 0, fmt.Errorf("%s: %d samples a second, want a multiple of %d", path, rate, toneRate)
	}
	sound = sound[4:] // skip the length field, which is not set until the recording ends
	step := 2 * rate / toneRate
	samples := make([]float64, len(sound)/step)
	for i := range samples {
		samples[i] = float64(int16(endian.LittleEndian.Uint16(sound[step*i:])))
	}
	windows := 0
	for ; len(samples) >= toneWindow; samples = samples[toneWindow:] {
		if holdsTone(samples[:toneWindow], hz) {
			windows++
		}
	}
	return time.Duration(windows) * toneWindow * time.Second / toneRate, nil
}

// holdsTone measures one frequency by Goertzel's algorithm.
func holdsTone(samples []float64, hz int) bool {
	n := float64(len(samples))
	k := 2 * math.Cos(2*math.Pi*float64(hz)/toneRate)
	var energy, s1, s2 float64
	for _, v := range samples {
		energy += v * v
		s1, s2 = v+k*s1-s2, s1
	}
	tone := (s1*s1 + s2*s2 - k*s1*s2) * 2 / n
	return energy > toneFloor*toneFloor*n && tone > toneShare*energy
}
