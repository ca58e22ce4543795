package media

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"tandem/media/codec"
	"tandem/media/sdp"
)

// Sound is audio in G.711 A-law, at 8,000 samples per second.
type Sound string

// Length returns how long the sound plays.
func (s Sound) Length() time.Duration {
	return time.Duration(len(s)) * (time.Second / sdp.DefaultClock)
}

// Tone returns one second of a 400 Hz tone.
func Tone() Sound { return Sound(strings.Repeat(string(tone()), int(time.Second/streamPtime))) }

// Ringback returns one period of the ringback tone: one second of tone and four seconds of silence (ITU-T E.180).
func Ringback() Sound {
	return Tone() + Sound(strings.Repeat(string([]byte{codec.ALaw(0)}), 4*sdp.DefaultClock))
}

// appendSamples appends n samples of the sound, which is played in a loop, starting at the given sample.
func (s Sound) appendSamples(pcm []int16, first, n int) []int16 {
	for i := range n {
		pcm = append(pcm, int16(codec.FromALaw(s[(first+i)%len(s)])))
	}
	return pcm
}

// wavFormat is the chunk "fmt " of a WAV file.
type wavFormat struct {
	Encoding, Channels uint16
	Rate, ByteRate     uint32
	Align, Bits        uint16
}

// The encodings of WAV files (RFC 2361).
const (
	wavPCM   = 1
	wavALaw  = 6
	wavMuLaw = 7
	wavFloat = 3
	// wavExtensible means that the encoding is stated at the position wavSubformat of the chunk "fmt ".
	wavExtensible, wavSubformat = 0xfffe, 24
)

// The range of accepted sample rates in Hz.
const lowestRate, highestRate = 8000, 384000

// ReadWAV converts a WAV file to a Sound, mixing all its channels. The samples may be PCM with 8 to 32 bits, floating-point
// numbers, A-law or µ-law, at 8 to 384 kHz.
func ReadWAV(file []byte) (Sound, error) {
	if len(file) < 12 || string(file[:4]) != "RIFF" || string(file[8:12]) != "WAVE" {
		return "", errors.New("not a WAV file")
	}
	var format wavFormat
	for rest := file[12:]; len(rest) >= 8; {
		// The chunk size may exceed the file size. Tools that write a WAV file to a pipe do not know the size in
		// advance, so they write the maximum value.
		size := int(min(uint64(binary.LittleEndian.Uint32(rest[4:])), uint64(len(rest)-8)))
		switch chunk := rest[8 : 8+size]; string(rest[:4]) {
		case "fmt ":
			if _, err := binary.Decode(chunk, binary.LittleEndian, &format); err != nil {
				return "", fmt.Errorf("format of the WAV file: %w", err)
			}
			if format.Encoding == wavExtensible && size >= wavSubformat+2 {
				format.Encoding = binary.LittleEndian.Uint16(chunk[wavSubformat:])
			}
		case "data":
			return format.decode(chunk)
		}
		rest = rest[min(8+size+size%2, len(rest)):]
	}
	return "", errors.New("the WAV file has no samples")
}

func (f wavFormat) decode(data []byte) (Sound, error) {
	read, width, channels := f.sampleReader(), int(f.Bits/8), int(f.Channels)
	switch {
	case read == nil:
		return "", fmt.Errorf("encoding %d with %d bits is not supported: use PCM, floating point, A-law or µ-law", f.Encoding, f.Bits)
	case channels == 0 || f.Rate < lowestRate || f.Rate > highestRate:
		return "", fmt.Errorf("%d channels at %d Hz are not supported: use %d to %d Hz", channels, f.Rate, lowestRate, highestRate)
	}
	mono := make([]int16, len(data)/width/channels)
	for i := range mono {
		sum := 0
		for range channels {
			sum, data = sum+read(data[:width]), data[width:]
		}
		mono[i] = int16(sum / channels)
	}
	mono = codec.ToNarrow(mono, int(f.Rate))
	if len(mono) == 0 {
		return "", errors.New("the WAV file has no samples")
	}
	out := make([]byte, len(mono))
	for i, sample := range mono {
		out[i] = codec.ALaw(int(sample))
	}
	return Sound(out), nil
}

// sampleReader returns a function that converts one sample to 16 bits. It returns nil for an unsupported format.
func (f wavFormat) sampleReader() func([]byte) int {
	le := binary.LittleEndian
	scale := func(x float64) int { return int(int16(min(max(x, -1), 1) * math.MaxInt16)) }
	switch [2]uint16{f.Encoding, f.Bits} {
	case [2]uint16{wavALaw, 8}:
		return func(b []byte) int { return codec.FromALaw(b[0]) }
	case [2]uint16{wavMuLaw, 8}:
		return func(b []byte) int { return codec.FromMuLaw(b[0]) }
	case [2]uint16{wavPCM, 8}: // the only unsigned format
		return func(b []byte) int { return (int(b[0]) - 128) << 8 }
	case [2]uint16{wavPCM, 16}, [2]uint16{wavPCM, 24}, [2]uint16{wavPCM, 32}:
		return func(b []byte) int { return int(int16(le.Uint16(b[len(b)-2:]))) }
	case [2]uint16{wavFloat, 32}:
		return func(b []byte) int { return scale(float64(math.Float32frombits(le.Uint32(b)))) }
	case [2]uint16{wavFloat, 64}:
		return func(b []byte) int { return scale(math.Float64frombits(le.Uint64(b))) }
	}
	return nil
}

// WAV returns the sound as a file of 16-bit PCM, which every player reads.
func (s Sound) WAV() []byte {
	le, size := binary.LittleEndian, uint32(2*len(s))
	format := wavFormat{Encoding: wavPCM, Channels: 1, Rate: sdp.DefaultClock, ByteRate: 2 * sdp.DefaultClock, Align: 2, Bits: 16}
	b := append(le.AppendUint32([]byte("RIFF"), 36+size), "WAVEfmt "...)
	b, _ = binary.Append(le.AppendUint32(b, 16), le, format) // cannot fail, because the format has a fixed size
	b = le.AppendUint32(append(b, "data"...), size)
	for i := range len(s) {
		b = le.AppendUint16(b, uint16(codec.FromALaw(s[i])))
	}
	return b
}
