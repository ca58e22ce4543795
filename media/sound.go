package media

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"strings"
	"time"
)

// Sound is audio in G.711 A-law, 8,000 samples a second.
type Sound string

// Tone returns a second of 400 Hz.
func Tone() Sound { return Sound(strings.Repeat(string(tone()), int(time.Second/streamPtime))) }

// Ringback returns one period of the ringing tone: a second on, four off (ITU-T E.180).
func Ringback() Sound { return Tone() + Sound(strings.Repeat(string([]byte{aLaw(0)}), 4*defaultClock)) }

// appendFrame appends the samples of one packet of the endlessly repeated sound.
func (s Sound) appendFrame(b []byte, frame int, asMuLaw bool) []byte {
	for i := range streamSamples {
		sample := s[(frame*streamSamples+i)%len(s)]
		if asMuLaw {
			sample = muLaw(fromALaw(sample))
		}
		b = append(b, sample)
	}
	return b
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
)

// ReadWAV reads a mono WAV file of 8,000 samples a second: 16-bit PCM, A-law or µ-law.
func ReadWAV(file []byte) (Sound, error) {
	if len(file) < 12 || string(file[:4]) != "RIFF" || string(file[8:12]) != "WAVE" {
		return "", errors.New("not a WAV file")
	}
	var format wavFormat
	for rest := file[12:]; len(rest) >= 8; {
		// A program that writes to a pipe cannot know the size, and names the largest.
		size := int(min(uint64(binary.LittleEndian.Uint32(rest[4:])), uint64(len(rest)-8)))
		switch chunk := rest[8 : 8+size]; string(rest[:4]) {
		case "fmt ":
			if _, err := binary.Decode(chunk, binary.LittleEndian, &format); err != nil {
				return "", fmt.Errorf("format of the WAV file: %w", err)
			}
		case "data":
			return format.decode(chunk)
		}
		rest = rest[min(8+size+size%2, len(rest)):]
	}
	return "", errors.New("the WAV file has no samples")
}

func (f wavFormat) decode(data []byte) (Sound, error) {
	var out []byte
	switch {
	case f.Channels != 1 || f.Rate != defaultClock:
		return "", fmt.Errorf("%d channels at %d Hz: want one at %d Hz", f.Channels, f.Rate, defaultClock)
	case f.Encoding == wavALaw:
		out = data
	case f.Encoding == wavMuLaw:
		for _, sample := range data {
			out = append(out, aLaw(fromMuLaw(sample)))
		}
	case f.Encoding == wavPCM && f.Bits == 16:
		for ; len(data) >= 2; data = data[2:] {
			out = append(out, aLaw(int(int16(binary.LittleEndian.Uint16(data)))))
		}
	default:
		return "", fmt.Errorf("encoding %d with %d bits: want 16-bit PCM, A-law or µ-law", f.Encoding, f.Bits)
	}
	if len(out) == 0 {
		return "", errors.New("the WAV file has no samples")
	}
	return Sound(out), nil
}

// WAV returns the sound as a file of 16-bit PCM, which every player reads.
func (s Sound) WAV() []byte {
	le, size := binary.LittleEndian, uint32(2*len(s))
	format := wavFormat{Encoding: wavPCM, Channels: 1, Rate: defaultClock, ByteRate: 2 * defaultClock, Align: 2, Bits: 16}
	b := append(le.AppendUint32([]byte("RIFF"), 36+size), "WAVEfmt "...)
	b, _ = binary.Append(le.AppendUint32(b, 16), le, format) // its size is fixed
	b = le.AppendUint32(append(b, "data"...), size)
	for i := range len(s) {
		b = le.AppendUint16(b, uint16(fromALaw(s[i])))
	}
	return b
}

// fromALaw decodes a sample (ITU-T G.711, table 1a).
func fromALaw(code byte) int {
	code ^= 0x55
	sample := int(code&0x0f)<<4 + 8
	if segment := code >> 4 & 7; segment > 0 {
		sample = (sample + 0x100) << (segment - 1)
	}
	if code&0x80 == 0 {
		return -sample
	}
	return sample
}

// muLawBias makes the segments of µ-law begin at powers of two.
const muLawBias = 0x84

// muLaw encodes a 16-bit linear sample (ITU-T G.711, table 2a).
func muLaw(sample int) byte {
	sign := byte(0)
	if sample < 0 {
		sign, sample = 0x80, -sample
	}
	sample = min(sample+muLawBias, 0x7fff)
	segment := bits.Len(uint(sample)) - 8
	return ^(sign | byte(segment)<<4 | byte(sample>>(segment+3))&0x0f)
}

func fromMuLaw(code byte) int {
	code = ^code
	sample := (int(code&0x0f)<<3+muLawBias)<<(code>>4&7) - muLawBias
	if code&0x80 != 0 {
		return -sample
	}
	return sample
}
