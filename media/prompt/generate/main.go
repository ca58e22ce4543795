// Command generate writes english.alaw from the texts in english.txt. It needs the speech synthesiser flite (Debian
// package flite), and is run by "go generate ./media/prompt". The file NOTICE has the licence of the voice.
//
// The program is not part of the binary. Its output is committed, so building Tandem never needs flite.
package main

import (
	"encoding/binary"
	"fmt"
	"log"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"tandem/media/codec"
)

const rate = codec.NarrowRate

func main() {
	if err := generate(); err != nil {
		log.Fatal(err)
	}
}

func generate() error {
	texts, err := os.ReadFile("english.txt")
	if err != nil {
		return err
	}
	var out []byte
	for line := range strings.Lines(string(texts)) {
		var audio []float64
		switch name, text, _ := strings.Cut(strings.TrimSpace(line), "\t"); name {
		case "beep":
			out = appendEntry(out, name, beep())
		case "hold-music":
			out = appendEntry(out, name, music())
		default:
			if audio, err = speak(text); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			out = appendEntry(out, name, audio)
		}
	}
	return os.WriteFile("english.alaw", out, 0o644)
}

// appendEntry appends a voice prompt to out: a line with its name and length, followed by its audio in A-law. The input
// samples range from -1 to 1.
func appendEntry(out []byte, name string, audio []float64) []byte {
	out = fmt.Appendf(out, "%s %d\n", name, len(audio))
	for _, sample := range audio {
		out = append(out, codec.ALaw(int(sample*math.MaxInt16)))
	}
	return out
}

// speak synthesises a text. Single words get only a short silence before and after, because they are joined into
// phrases.
func speak(text string) ([]float64, error) {
	dir, err := os.MkdirTemp("", "prompt")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "speech.wav")
	// The trailing space stops flite from taking a single word for a file name.
	if err := exec.Command("flite", "-voice", "slt", "-t", strings.ReplaceAll(text, "PIN", "pin")+" ", "-o", path).Run(); err != nil {
		return nil, fmt.Errorf("flite: %w", err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	const wavHeader = 44
	var wide []float64
	for b := file[wavHeader:]; len(b) >= 2; b = b[2:] {
		wide = append(wide, float64(int16(binary.LittleEndian.Uint16(b))))
	}
	audio := normalise(halve(wide), 0.5)
	loud := func(sample float64) bool { return math.Abs(sample) > 0.008 }
	const margin = rate / 25
	first, last := slices.IndexFunc(audio, loud), len(audio)-1
	for !loud(audio[last]) {
		last--
	}
	audio = audio[max(first-margin, 0):min(last+margin, len(audio))]
	if strings.HasSuffix(text, ".") {
		audio = append(audio, make([]float64, rate/4)...)
	}
	return audio, nil
}

// halve resamples from 16 kHz to 8 kHz, with a windowed sinc filter that cuts off at 3,700 Hz.
func halve(wide []float64) []float64 {
	const reach, cutoff = 48, 3700.0 / codec.WideRate
	narrow := make([]float64, len(wide)/2)
	for k := -reach; k <= reach; k++ {
		weight := 2 * cutoff
		if x := math.Pi * float64(k); k != 0 {
			weight = math.Sin(2*cutoff*x) / x * (0.54 + 0.46*math.Cos(x/reach))
		}
		for i := range narrow {
			if j := 2*i + k; j >= 0 && j < len(wide) {
				narrow[i] += weight * wide[j]
			}
		}
	}
	return narrow
}

func normalise(audio []float64, peak float64) []float64 {
	gain := peak / max(slices.Max(audio), -slices.Min(audio))
	for i := range audio {
		audio[i] *= gain
	}
	return audio
}

// beep returns 400 ms of 1,000 Hz, which is neither a DTMF tone nor a fax tone.
func beep() []float64 {
	const length, fade = 2 * rate / 5, rate / 100
	audio := make([]float64, length+rate/10)
	for i := range length {
		audio[i] = 0.25 * math.Sin(2*math.Pi*1000*float64(i)/rate) * min(1, float64(min(i, length-i))/fade)
	}
	return audio
}

// music returns eight bars of broken chords. Notes that ring past the end wrap around, so the loop has no seam.
func music() []float64 {
	const beat = 3 * rate / 10
	chords := [][4]int{ // MIDI note numbers
		{60, 64, 67, 72}, {57, 64, 69, 72}, {57, 65, 69, 72}, {59, 62, 67, 74},
		{60, 64, 67, 76}, {57, 65, 69, 77}, {62, 65, 69, 74}, {59, 62, 67, 71},
	}
	pattern := []int{0, 1, 2, 3, 2, 1, 2, 1}
	audio := make([]float64, len(chords)*len(pattern)*beat)
	for n := range len(chords) * len(pattern) {
		hertz := 440 * math.Exp2(float64(chords[n/len(pattern)][pattern[n%len(pattern)]]-69)/12)
		for i := range 2 * rate {
			t := float64(i) / rate
			phase := 2 * math.Pi * hertz * t
			note := math.Sin(phase) + 0.35*math.Exp(-2*t)*math.Sin(2*phase) + 0.1*math.Exp(-4*t)*math.Sin(3*phase)
			audio[(n*beat+i)%len(audio)] += note * min(1, t/0.01) * math.Exp(-3*t)
		}
	}
	return normalise(audio, 0.25)
}
