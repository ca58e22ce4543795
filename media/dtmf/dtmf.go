// Package dtmf finds DTMF digits and fax tones in audio, and generates DTMF digits (ITU-T Q.23, Q.24 and T.30).
//
// It works on mono 16-bit PCM at any sample rate, and knows nothing about RTP. Pass each piece of a stream's audio to
// one [Detector], which reports a key when it is pressed and when it is released.
// A [Generator] writes one digit over successive pieces of
// audio. Neither allocates memory.
package dtmf

import (
	"math"
	"strings"
	"time"
)

// keys lists the DTMF keypad row by row. Each key is signalled by two simultaneous tones, one for its row and one for
// its column.
const keys = "123A456B789C*0#D"

// Indexes into frequencies.
const (
	firstRow, firstColumn = 0, 4
	faxCalling, faxCalled = 8, 9 // CNG and CED
	tones                 = 10
)

// frequencies returns the frequency of each tone in Hz.
func frequencies() [tones]float64 {
	return [...]float64{697, 770, 852, 941, 1209, 1336, 1477, 1633, 1100, 2100}
}

// Thresholds of the detector.
const (
	// block is the length of audio that is analysed at a time. It is long enough to distinguish neighbouring DTMF
	// frequencies. It is also chosen so that a 40 ms digit is accepted and a 20 ms digit is not: only the longer digit
	// fills more than half of each of three consecutive blocks.
	block = 12750 * time.Microsecond
	// Audio is analysed in short blocks. A digit, or a pause between digits, must last for the number of blocks in the
	// constant steady. A fax tone must last for faxBlocks blocks.
	steady, faxBlocks = 3, 30
	// quietest is the lowest power of a tone, as the mean square of its samples: about -36 dBm0.
	quietest = 60_000
	// twist is the largest allowed ratio between the powers of a DTMF digit's two tones (9 dB). dominance is how many
	// times stronger each tone must be than the other tones of its frequency group.
	twist, dominance = 8, 2
	// somePurity and highPurity are minimum fractions of an audio block's power that must lie in the detected tones.
	// Every block of a digit or fax tone must reach somePurity, which allows for a partly filled block and for
	// frequency errors. At least one block of a digit must reach highPurity.
	somePurity, highPurity = 0.4, 0.7
)

// Detector finds digits and fax tones with Goertzel filters. Create it with [NewDetector].
type Detector struct {
	size         int // samples in a block
	coefficients [tones]float32

	filled int // samples of the current block so far
	energy float32
	s1, s2 [tones]float32

	candidate byte // the key of the latest block, or 0
	repeats   int  // for how many blocks the candidate has lasted
	pure      bool // one of these blocks had high purity
	held      byte // the key that is being pressed, or 0
	length    int  // its length so far, in blocks
	fax       int  // for how many blocks a fax tone has lasted
}

// Result is what a [Detector] has found in a piece of audio.
type Result struct {
	Key     byte          // the key that has just been released, one of 0-9 * # A-D; 0 if none
	Length  time.Duration // how long that key was pressed
	Pressed byte          // the key that has just been pressed; 0 if none
	Held    time.Duration // how long the current key has been sounding; 0 if none
	Tone    bool          // the audio contains part of a digit
	Fax     bool          // a fax tone has lasted for about 400 ms
}

// NewDetector returns a detector for audio with the given sample rate in Hz.
func NewDetector(rate int) Detector {
	d := Detector{size: int(block * time.Duration(rate) / time.Second)}
	for i, f := range frequencies() {
		d.coefficients[i] = float32(2 * math.Cos(2*math.Pi*f/float64(rate)))
	}
	return d
}

// Detect analyses the next piece of audio. It reports at most one key, so a piece must be shorter than 80 ms.
func (d *Detector) Detect(pcm []int16) (found Result) {
	found.Tone = d.candidate != 0 && d.pure
	for _, sample := range pcm {
		x := float32(sample)
		d.energy += x * x
		for i := range tones {
			d.s1[i], d.s2[i] = x+d.coefficients[i]*d.s1[i]-d.s2[i], d.s1[i]
		}
		if d.filled++; d.filled == d.size {
			d.endBlock(&found)
		}
	}
	return found
}

// endBlock evaluates a complete block and starts the next block.
func (d *Detector) endBlock(found *Result) {
	var power [tones]float32
	n := float32(d.size)
	for i := range power {
		power[i] = 2 * (d.s1[i]*d.s1[i] + d.s2[i]*d.s2[i] - d.coefficients[i]*d.s1[i]*d.s2[i]) / (n * n)
	}
	total := d.energy / n
	d.filled, d.energy, d.s1, d.s2 = 0, 0, [tones]float32{}, [tones]float32{}

	if fax := max(power[faxCalling], power[faxCalled]); fax > quietest && fax > somePurity*total {
		d.fax++
		found.Fax = found.Fax || d.fax >= faxBlocks
	} else {
		d.fax = 0
	}

	key, purity := keyOf(&power, total)
	if key != d.candidate {
		d.candidate, d.repeats, d.pure = key, 0, key == 0
	}
	d.repeats, d.length, d.pure = d.repeats+1, d.length+1, d.pure || purity >= highPurity
	found.Tone = found.Tone || key != 0 && d.pure
	if d.repeats >= steady && d.pure && key != d.held {
		if d.held != 0 {
			found.Key, found.Length = d.held, time.Duration(d.length-d.repeats)*block
		}
		d.held, d.length, found.Pressed, found.Held = key, d.repeats, key, 0
	}
	if key != 0 && key == d.held {
		found.Held = time.Duration(d.length) * block
	}
}

// keyOf returns the DTMF key detected in a block of audio, or 0 if there is none. It also returns the purity, which is
// the share of the total signal power that lies in the two tones of the key.
func keyOf(power *[tones]float32, total float32) (key byte, purity float32) {
	row, low, rowClear := strongest(power[firstRow:firstColumn])
	column, high, columnClear := strongest(power[firstColumn:faxCalling])
	if !rowClear || !columnClear || min(low, high) < quietest || max(low, high) > twist*min(low, high) || low+high < somePurity*total {
		return 0, 0
	}
	return keys[4*row+column], (low + high) / total
}

// strongest finds the strongest tone in one DTMF frequency group (low or high). It returns the tone's index and power,
// and reports whether the tone is clearly louder than the others in the group.
func strongest(group []float32) (index int, power float32, dominates bool) {
	var second float32
	for i, p := range group {
		if p > power {
			index, power, second = i, p, power
		} else {
			second = max(second, p)
		}
	}
	return index, power, power > dominance*second
}

// The level and spacing of generated DTMF digits.
const (
	amplitude = 7000                  // of each tone: about -10 dBm0
	pause     = 60 * time.Millisecond // between two digits; half of it is played before a digit and half after it
)

// Generator plays one digit between two pauses. The zero value plays nothing.
type Generator struct {
	low, high      float64 // phase step of each tone per sample
	at, start, end int     // positions in samples
}

// NewGenerator returns a generator for a key, which must be one of 0-9 * # A-D. The rate is in Hz.
func NewGenerator(key byte, length time.Duration, rate int) Generator {
	i, f, step := strings.IndexByte(keys, key), frequencies(), 2*math.Pi/float64(rate)
	samples := func(d time.Duration) int { return int(d * time.Duration(rate) / time.Second) }
	return Generator{low: f[firstRow+i/4] * step, high: f[firstColumn+i%4] * step, start: samples(pause / 2), end: samples(pause/2 + length)}
}

// Shorten ends the digit after the given length, or at once if more has been played already. The rate is in Hz.
func (g *Generator) Shorten(length time.Duration, rate int) {
	g.end = min(g.end, max(g.at, g.start+int(length*time.Duration(rate)/time.Second)))
}

// Playing reports whether any part of the digit or its pauses remains to be played.
func (g *Generator) Playing() bool { return g.at < g.end+g.start }

// Play overwrites the next piece of audio with the digit. Audio after the end of the digit is left unchanged.
func (g *Generator) Play(pcm []int16) {
	for i := 0; i < len(pcm) && g.Playing(); i, g.at = i+1, g.at+1 {
		pcm[i] = 0
		if t := float64(g.at - g.start); t >= 0 && g.at < g.end {
			pcm[i] = int16(amplitude * (math.Sin(g.low*t) + math.Sin(g.high*t)))
		}
	}
}
