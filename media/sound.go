package media

import (
	"encoding/binary"
	"errors"
	"fmt"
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
)

// ReadWAV reads a mono WAV file with 8,000 samples per second in 16-bit PCM, A-law or µ-law.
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
	case f.Channels != 1 || f.Rate != sdp.DefaultClock:
		return "", fmt.Errorf("%d channels at %d Hz: want one at %d Hz", f.Channels, f.Rate, sdp.DefaultClock)
	case f.Encoding == wavALaw:
		out = data
	case f.Encoding == wavMuLaw:
		for _, sample := range data {
			out = append(out, codec.ALaw(codec.FromMuLaw(sample)))
		}
	case f.Encoding == wavPCM && f.Bits == 16:
		for ; len(data) >= 2; data = data[2:] {
			out = append(out, codec.ALaw(int(int16(binary.LittleEndian.Uint16(data)))))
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
	format := wavFormat{Encoding: wavPCM, Channels: 1, Rate: sdp.DefaultClock, ByteRate: 2 * sdp.DefaultClock, Align: 2, Bits: 16}
	b := append(le.AppendUint32([]byte("RIFF"), 36+size), "WAVEfmt "...)
	b, _ = binary.Append(le.AppendUint32(b, 16), le, format) // cannot fail, because the format has a fixed size
	b = le.AppendUint32(append(b, "data"...), size)
	for i := range len(s) {
		b = le.AppendUint16(b, uint16(codec.FromALaw(s[i])))
	}
	return b
}
