//go:build e2e

package codec

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/thesyncim/gopus/container/ogg"

	"tandem/media/codec/speech"
)

// TestOracles compares the codecs with the independent implementations in ffmpeg, on recorded speech.
func TestOracles(t *testing.T) {
	clips := map[int][]int16{}
	for _, rate := range []int{NarrowRate, WideRate} {
		clip, err := speech.Recorded(rate)
		if err != nil {
			t.Fatal(err)
		}
		clips[rate] = clip
	}
	narrow, wide := clips[NarrowRate], clips[WideRate]
	t.Run("G711", func(t *testing.T) {
		compareG711(t, setup{PCMA, NarrowRate, 20 * ms}, narrow, "alaw")
		compareG711(t, setup{PCMU, NarrowRate, 20 * ms}, narrow, "mulaw")
	})
	t.Run("G722", func(t *testing.T) {
		compareBits(t, setup{G722, WideRate, 20 * ms}, slices.Concat(integerSignal(), wide), "-f g722")
	})
	t.Run("GSM", func(t *testing.T) {
		clip := slices.Concat(integerSignal(), narrow, extremes(NarrowRate))
		compareBits(t, setup{GSM, NarrowRate, 20 * ms}, clip, "-f gsm -c:a libgsm")
	})
	t.Run("Opus", func(t *testing.T) {
		compareOpus(t, setup{Opus, NarrowRate, 20 * ms}, narrow[:len(narrow)/3], opusNarrowBitrate)
		compareOpus(t, setup{Opus, WideRate, 20 * ms}, wide[:len(wide)/3], opusWideBitrate)
	})
	t.Run("iLBC", func(t *testing.T) {
		compareILBC(t, setup{ILBC, NarrowRate, 20 * ms}, narrow)
		compareILBC(t, setup{ILBC, NarrowRate, 30 * ms}, narrow)
	})
	t.Run("Loss", func(t *testing.T) {
		for _, s := range setups() {
			payloads := s.encode(clips[s.rate])
			for i := 16; i < len(payloads); i += 33 {
				payloads[i] = nil
			}
			score := speech.STOI(clips[s.rate], s.decode(t, payloads), s.rate)
			if t.Logf("%v: STOI %.3f with 3%% loss", s, score); score < 0.92 {
				t.Errorf("%v: STOI is below 0.92", s)
			}
		}
	})
}

func ffmpeg(t *testing.T, data []byte, inputOptions, outputOptions string) []byte {
	t.Helper()
	out, err := speech.FFmpeg(data, inputOptions, outputOptions)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// raw returns ffmpeg's options for uncompressed audio.
func (s setup) raw() string { return fmt.Sprintf("-f s16le -ac 1 -ar %d", s.rate) }

func requireEqual[T comparable](t *testing.T, what string, ours, theirs []T) {
	t.Helper()
	for i := range min(len(ours), len(theirs)) {
		if ours[i] != theirs[i] {
			t.Fatalf("%s %d is %v, and ffmpeg has %v", what, i, ours[i], theirs[i])
		}
	}
	if len(ours) != len(theirs) {
		t.Fatalf("%d %ss, and ffmpeg has %d", len(ours), what, len(theirs))
	}
}

// compareG711 requires only the decoder to be exact, because ffmpeg's encoder has other decision levels than G.711.
func compareG711(t *testing.T, s setup, clip []int16, format string) {
	payloads := s.encode(clip)
	theirs := speech.Samples(ffmpeg(t, slices.Concat(payloads...), "-ar 8000 -f "+format, s.raw()))
	requireEqual(t, "sample", s.decode(t, payloads), theirs)
	if snr := speech.SNR(clip, theirs); snr < 35 {
		t.Errorf("%v: SNR %.1f dB", s, snr)
	}
}

// compareBits requires the encoder and the decoder to be bit-exact. The decoder also gets random frames.
func compareBits(t *testing.T, s setup, clip []int16, format string) {
	payloads := s.encode(clip)
	requireEqual(t, "byte", slices.Concat(payloads...), ffmpeg(t, speech.Bytes(clip), s.raw(), format))
	random := rand.NewChaCha8([32]byte{})
	for range 200 {
		payload := slices.Clone(payloads[0])
		random.Read(payload[1:]) // the first byte holds the signature of GSM
		payloads = append(payloads, payload)
	}
	requireEqual(t, "sample", s.decode(t, payloads), speech.Samples(ffmpeg(t, slices.Concat(payloads...), format, s.raw())))
}

// compareILBC has no reference encoder, because Debian has none. It requires that ffmpeg's decoder makes clear speech
// of our frames, and that our decoder produces nearly the same waveform.
func compareILBC(t *testing.T, s setup, clip []int16) {
	payloads := s.encode(clip)
	file := append(fmt.Appendf(nil, "#!iLBC%d\n", s.packet/ms), slices.Concat(payloads...)...) // RFC 3952 section 4.1
	ours, theirs := s.decode(t, payloads), speech.Samples(ffmpeg(t, file, "-f ilbc", s.raw()))
	// ffmpeg does not start from the mean spectrum, so its first frame can overflow.
	skip := s.samples(120 * ms)
	clip, ours, theirs = clip[skip:], ours[skip:], theirs[skip:]
	score, snr := speech.STOI(clip, theirs, s.rate), speech.SNR(ours, theirs)
	t.Logf("%v: STOI %.3f with ffmpeg and %.3f with our decoder; SNR between them %.1f dB", s, score, speech.STOI(clip, ours, s.rate), snr)
	if score < 0.96 || snr < 32 {
		t.Errorf("%v: want STOI 0.96 and SNR 32 dB", s)
	}
}

func compareOpus(t *testing.T, s setup, clip []int16, bitrate int) {
	var file bytes.Buffer
	w, err := ogg.NewWriter(&file, uint32(s.rate), 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, payload := range s.encode(clip) {
		if err := w.WritePacket(payload, 960); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	score := func(file []byte) float64 {
		pcm := speech.Samples(ffmpeg(t, file, "-f ogg -c:a libopus", s.raw()))
		return speech.STOI(clip[s.samples(10*ms):], pcm, s.rate) // ffmpeg drops the encoder's delay, and may drop more
	}
	for i, options := range []string{
		fmt.Sprint("-application voip -b:a ", bitrate),                       // SILK, like our encoder
		"-application voip -ar 48000 -ac 2 -b:a 32000 -frame_duration 60",    // stereo, several frames in a packet
		"-application lowdelay -ar 48000 -ac 2 -b:a 96000 -frame_duration 5", // CELT
	} {
		reference := ffmpeg(t, speech.Bytes(clip), s.raw(), "-f ogg -c:a libopus "+options)
		want, got := score(reference), speech.STOI(clip, s.decode(t, oggPackets(t, reference)), s.rate)
		if t.Logf("%v: decoder: STOI %.3f, libopus %.3f (%s)", s, got, want, options); got < want-0.01 {
			t.Errorf("%v: our decoder is worse than libopus", s)
		}
		if i == 0 {
			got = score(file.Bytes())
			if t.Logf("%v: encoder: STOI %.3f, libopus %.3f", s, got, want); got < want-0.03 {
				t.Errorf("%v: our encoder is worse than libopus", s)
			}
		}
	}
}

func oggPackets(t *testing.T, file []byte) (packets [][]byte) {
	r, err := ogg.NewReader(bytes.NewReader(file))
	for err == nil {
		var packet []byte
		if packet, _, err = r.ReadPacket(); err == nil {
			packets = append(packets, slices.Clone(packet))
		}
	}
	if err != io.EOF {
		t.Fatal(err)
	}
	return packets
}
