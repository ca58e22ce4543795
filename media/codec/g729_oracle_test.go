//go:build e2e

package codec_test

import (
	"bytes"
	"math"
	"math/cmplx"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"tandem/media/codec"
	"tandem/media/codec/internal/g729"
	"tandem/media/codec/speech"
)

func TestG729Encoder(t *testing.T) {
	oracle, clean := newBCG729(t), g729Speech(t)
	ours, theirs := encodeG729(clean), oracle.encode("encode", clean)
	for name, pair := range map[string][2][]int16{
		"libbcg729": {oracle.decode(ours), oracle.decode(theirs)},
		"ffmpeg":    {ours.ffmpeg(t), theirs.ffmpeg(t)},
	} {
		got, want := speech.STOI(clean, pair[0], 8000), speech.STOI(clean, pair[1], 8000)
		t.Logf("decoded by %s: STOI %.3f, and %.3f for the encoder of libbcg729", name, got, want)
		if got < want-0.03 || want < 0.85 {
			t.Error("the score is too low")
		}
	}
}

func TestG729Decoder(t *testing.T) {
	oracle := newBCG729(t)
	stream := oracle.encode("encode", g729Speech(t))
	lossy := slices.Clone(stream)
	for i := 25; i < len(lossy); i += 25 {
		clear(lossy[i : i+1+i%3])
	}
	for name, pair := range map[string][2][]int16{
		"libbcg729":                 {oracle.decode(stream), stream.decode(t)},
		"ffmpeg":                    {stream.ffmpeg(t), stream.decode(t)},
		"libbcg729 with 8% of loss": {oracle.decode(lossy), lossy.decode(t)},
	} {
		snr := speech.SNR(pair[0], pair[1])
		t.Logf("SNR against %s: %.1f dB", name, snr)
		if snr < 20 {
			t.Error("the SNR is too low")
		}
	}
}

// Each decoder draws its own random numbers, so comfort noise can only be compared by its spectrum.
func TestG729ComfortNoise(t *testing.T) {
	oracle, voice := newBCG729(t), g729Speech(t)
	for _, loudness := range []float64{10, 200} {
		pause := make([]int16, 4*8000)
		noisy := slices.Concat(voice[:3*8000], pause, voice[3*8000:6*8000], pause)
		random, rumble := rand.New(rand.NewPCG(1, 2)), 0.0
		for n := range noisy {
			rumble = 0.6*rumble + loudness*random.NormFloat64()
			noisy[n] += int16(rumble)
		}
		stream := oracle.encode("encode-vad", noisy)
		ourSpeech, ourNoise := stream.separate(stream.decode(t))
		theirSpeech, theirNoise := stream.separate(oracle.decode(stream))
		if len(theirNoise) < len(pause) {
			t.Fatalf("the stream has only %d samples of comfort noise", len(theirNoise))
		}
		if snr := speech.SNR(theirSpeech, ourSpeech); snr < 20 {
			t.Errorf("loudness %g: the speech between the pauses has an SNR of %.1f dB", loudness, snr)
		}
		for hertz := 200.0; hertz < 4000; hertz += 400 {
			if got, want := bandLevel(ourNoise, hertz), bandLevel(theirNoise, hertz); math.Abs(got-want) > 1.5 {
				t.Errorf("loudness %g: the noise at %g Hz has %.1f dB, want %.1f dB", loudness, hertz, got, want)
			}
		}
	}
}

// BenchmarkG729SideBySide encodes and decodes a minute of speech with our codec and with libbcg729 in turn. It reports
// the CPU time that each takes for 20 ms of speech. Our time should be at most twice that of libbcg729.
func BenchmarkG729SideBySide(b *testing.B) {
	oracle, pcm := newBCG729(b), slices.Repeat(g729Speech(b), 5)
	cpu := func(who int) time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(who, &usage); err != nil {
			b.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	var ours, theirs time.Duration
	for b.Loop() {
		start := cpu(syscall.RUSAGE_SELF)
		encodeG729(pcm).decode(b)
		ours += cpu(syscall.RUSAGE_SELF) - start

		start = cpu(syscall.RUSAGE_CHILDREN)
		oracle.decode(oracle.encode("encode", pcm))
		theirs += cpu(syscall.RUSAGE_CHILDREN) - start
	}
	packets := float64(b.N * len(pcm) / 160)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(ours.Microseconds())/packets, "µs/20ms")
	b.ReportMetric(float64(theirs.Microseconds())/packets, "libbcg729-µs/20ms")
	b.ReportMetric(float64(ours)/float64(theirs), "ratio")
}

func g729Speech(tb testing.TB) []int16 {
	pcm, err := speech.Recorded(codec.NarrowRate)
	if err != nil {
		tb.Fatal(err)
	}
	return pcm
}

// g729Stream holds one frame for every 10 ms. A frame that was lost or not sent is empty.
type g729Stream [][]byte

func encodeG729(pcm []int16) g729Stream {
	payload := g729.NewEncoder().Encode(nil, pcm)
	return slices.Collect(slices.Chunk(payload, g729.FrameBytes))
}

func (s g729Stream) decode(tb testing.TB) []int16 {
	decoder, pcm := codec.G729.NewDecoder(codec.NarrowRate), make([]int16, 0, len(s)*g729.FrameSamples)
	for _, frame := range s {
		var err error
		if len(frame) == 0 {
			pcm = decoder.Conceal(pcm)
		} else if pcm, err = decoder.Decode(pcm, frame); err != nil {
			tb.Fatal(err)
		}
	}
	return pcm
}

// ffmpeg decodes a stream of speech frames with ffmpeg.
func (s g729Stream) ffmpeg(tb testing.TB) []int16 {
	raw, err := speech.FFmpeg(slices.Concat(s...), "-f g729", "-f s16le")
	if err != nil {
		tb.Fatal(err)
	}
	return speech.Samples(raw)
}

// separate splits the decoded audio of the stream into its speech frames and the rest.
func (s g729Stream) separate(pcm []int16) (active, noise []int16) {
	for i, frame := range s {
		if audio := pcm[i*g729.FrameSamples:][:g729.FrameSamples]; len(frame) == g729.FrameBytes {
			active = append(active, audio...)
		} else {
			noise = append(noise, audio...)
		}
	}
	return active, noise
}

// bandLevel returns the energy of audio in dB, in a band of about 400 Hz around a frequency.
func bandLevel(pcm []int16, hertz float64) float64 {
	const length = 32
	var energy float64
	for block := range slices.Chunk(pcm, length) {
		var sum complex128
		for n, x := range block {
			window := math.Sin(math.Pi * float64(n) / length)
			sum += cmplx.Rect(float64(x)*window*window, 2*math.Pi*hertz*float64(n)/8000)
		}
		energy += real(sum * cmplx.Conj(sum))
	}
	return 10 * math.Log10(energy)
}

// bcg729 runs the program in testdata/bcg729.c.
type bcg729 struct {
	tb      testing.TB
	program string
}

func newBCG729(tb testing.TB) bcg729 {
	program := filepath.Join(tb.TempDir(), "bcg729")
	if out, err := exec.Command("gcc", "-O2", "-o", program, "testdata/bcg729.c", "-lbcg729").CombinedOutput(); err != nil {
		tb.Fatalf("%v: install gcc and libbcg729-dev\n%s", err, out)
	}
	return bcg729{tb, program}
}

func (o bcg729) run(mode string, input []byte) []byte {
	cmd := exec.Command(o.program, mode)
	cmd.Stdin = bytes.NewReader(input)
	out, err := cmd.Output()
	if err != nil {
		o.tb.Fatalf("%v: %v", cmd, err)
	}
	return out
}

func (o bcg729) encode(mode string, pcm []int16) (s g729Stream) {
	for out := o.run(mode, speech.Bytes(pcm)); len(out) > 0; out = out[1+out[0]:] {
		s = append(s, out[1:1+out[0]])
	}
	return s
}

func (o bcg729) decode(s g729Stream) []int16 {
	var input []byte
	for _, frame := range s {
		input = append(append(input, byte(len(frame))), frame...)
	}
	return speech.Samples(o.run("decode", input))
}
