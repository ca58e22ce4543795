package codec

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"tandem/media/codec/speech"
)

const ms = time.Millisecond

// setup is one way to run a codec.
type setup struct {
	id     ID
	rate   int
	packet time.Duration
}

// setups lists every codec at every rate with packets of 20 ms, and the 30 ms mode of iLBC.
func setups() (all []setup) {
	for id := PCMA; id < End; id++ {
		all = append(all, setup{id, NarrowRate, 20 * ms})
		if id.Wide() {
			all = append(all, setup{id, WideRate, 20 * ms})
		}
	}
	return append(all, setup{ILBC, NarrowRate, 30 * ms})
}

func (s setup) String() string { return fmt.Sprintf("%v-%dkHz-%v", s.id, s.rate/1000, s.packet) }

func (s setup) samples(d time.Duration) int { return s.rate * int(d/ms) / 1000 }

func (s setup) encode(pcm []int16) (payloads [][]byte) {
	encoder := s.id.NewEncoder(s.rate, s.packet)
	for packet := range slices.Chunk(pcm, s.samples(s.packet)) {
		payloads = append(payloads, encoder.Encode(nil, packet))
	}
	return payloads
}

// decode conceals the payloads that are nil.
func (s setup) decode(t *testing.T, payloads [][]byte) (pcm []int16) {
	t.Helper()
	decoder := s.id.NewDecoder(s.rate)
	for i, payload := range payloads {
		var err error
		if payload != nil {
			pcm, err = decoder.Decode(pcm, payload)
		}
		for payload == nil && len(pcm) < (i+1)*s.samples(s.packet) {
			pcm = decoder.Conceal(pcm)
		}
		if err != nil {
			t.Fatalf("%v: packet %d: %v", s, i, err)
		}
	}
	return pcm
}

func level(pcm []int16) float64 {
	sum := 0
	for _, sample := range pcm {
		sum += int(sample) * int(sample)
	}
	return math.Sqrt(float64(sum) / float64(len(pcm)))
}

func tone(hz float64, rate, samples int) []int16 {
	pcm := make([]int16, samples)
	for i := range pcm {
		pcm[i] = int16(10000 * math.Sin(2*math.Pi*hz*float64(i)/float64(rate)))
	}
	return pcm
}

// extremes returns 1.2 s of signals that drive a codec to its limits: silence, noise, a square wave and an offset.
func extremes(rate int) []int16 {
	random, pcm := rand.New(rand.NewPCG(1, 1)), make([]int16, rate*12/10)
	for i := range pcm {
		pcm[i] = [...]int16{
			0, int16(random.Int()), int16(32767 + i/20%2), 0, -32768, int16(random.IntN(40)),
		}[i/(rate/5)]
	}
	return pcm
}

func TestRoundTrip(t *testing.T) {
	for _, s := range setups() {
		clean := speech.Synthetic(s.rate, 1200*ms)
		pcm := s.decode(t, s.encode(clean))
		score, gain := speech.STOI(clean, pcm, s.rate), level(pcm)/level(clean)
		t.Logf("%v: STOI %.3f, gain %.2f", s, score, gain)
		if len(pcm) != len(clean) || score < 0.8 || gain < 0.8 || gain > 1.2 {
			t.Errorf("%v: %d of %d samples came back with STOI %.3f and gain %.2f", s, len(pcm), len(clean), score, gain)
		}
		// The codec recovers from overload.
		pcm = s.decode(t, s.encode(append(extremes(s.rate), clean...)))
		if after := speech.STOI(clean, pcm[len(pcm)-len(clean):], s.rate); after < score-0.05 {
			t.Errorf("%v: STOI falls from %.3f to %.3f after extreme signals", s, score, after)
		}
	}
}

func TestPacketTimes(t *testing.T) {
	for _, s := range setups() {
		clean := speech.Synthetic(s.rate, 600*ms)
		for wanted := 10 * ms; wanted <= 60*ms; wanted += 10 * ms {
			if s.packet = s.id.PacketTime(wanted); s.id == ILBC && wanted%(30*ms) == 0 {
				s.packet = wanted
			}
			if s.packet != wanted {
				continue
			}
			if pcm := s.decode(t, s.encode(clean)); len(pcm) != len(clean) || level(pcm) < 0.7*level(clean) {
				t.Errorf("%v: %d of %d samples came back at level %.0f", s, len(pcm), len(clean), level(pcm))
			}
		}
	}
}

// integerSignal is a sawtooth with noise that grows louder. It needs no floating point, so it is the same on every CPU.
func integerSignal() []int16 {
	random, pcm := rand.NewPCG(1, 1), make([]int16, 9600)
	for i := range pcm {
		pcm[i] = int16((i%67*256 - 8448 + int(random.Uint64()>>52) - 2048) * i / len(pcm))
	}
	return pcm
}

// The checksums are independent of our code: TestOracles confirms that ffmpeg and libgsm give the same results.
func TestKnownAnswers(t *testing.T) {
	for s, want := range map[setup][2]uint32{
		{G722, WideRate, 20 * ms}:  {0x29f4ed31, 0x9b76ad16},
		{GSM, NarrowRate, 20 * ms}: {0xfc25c498, 0xbeeb0755},
	} {
		payloads := s.encode(integerSignal())
		got := [2]uint32{crc32.ChecksumIEEE(slices.Concat(payloads...)), crc32.ChecksumIEEE(speech.Bytes(s.decode(t, payloads)))}
		if got != want {
			t.Errorf("%v: the checksums of the payloads and the audio are %#x, want %#x", s, got, want)
		}
	}
}

func TestNoAllocation(t *testing.T) {
	for _, s := range setups() {
		clean := speech.Synthetic(s.rate, 480*ms)
		encoder, decoder := s.id.NewEncoder(s.rate, s.packet), s.id.NewDecoder(s.rate)
		payload, pcm, n := make([]byte, 0, 1500), make([]int16, 0, 2000), s.samples(s.packet)
		allocations := testing.AllocsPerRun(8, func() { // the average is rounded down, which hides rare allocations by the runtime
			for i := 0; i < len(clean); i += n {
				decoder.Decode(pcm, encoder.Encode(payload, clean[i:i+n]))
				if i/n%8 == 7 && s.id != Opus { // the concealment of gopus allocates
					decoder.Conceal(decoder.Conceal(pcm))
				}
			}
		})
		if allocations > 0 {
			t.Errorf("%v: %v allocations in %d packets", s, allocations, len(clean)/n)
		}
	}
}

func TestLossFadesOut(t *testing.T) {
	for _, s := range setups() {
		if pcm := s.decode(t, make([][]byte, 3)); level(pcm) > 1 {
			t.Errorf("%v: the level before the first packet is %.0f", s, level(pcm))
		}
		payloads := s.encode(speech.Synthetic(s.rate, 600*ms))[:300*ms/s.packet] // ends in the middle of a vowel
		pcm := s.decode(t, append(payloads, make([][]byte, 50)...))
		loss, block := s.samples(300*ms), s.samples(10*ms)
		before, first, last := level(pcm[loss-block:loss]), level(pcm[loss:loss+block]), level(pcm[len(pcm)-block:])
		if first < before/2 || first > before*1.5 || last > before/20 {
			t.Errorf("%v: the level is %.0f before a loss, %.0f at its start and %.0f at its end", s, before, first, last)
		}
	}
}

func TestLossEndsASteadyTone(t *testing.T) {
	s := setup{Opus, NarrowRate, 20 * ms}
	pcm := s.decode(t, append(s.encode(tone(440, s.rate, s.rate)), make([][]byte, 5)...))
	if last := level(pcm[s.samples(1080*ms):]); last > 0 {
		t.Errorf("the level is %.0f after a loss of 80 ms", last)
	}
}

func TestConcealmentContinuesTheWaveform(t *testing.T) {
	for _, s := range []setup{{PCMU, NarrowRate, 10 * ms}, {G722, WideRate, 10 * ms}} {
		payloads := s.encode(tone(137, s.rate, s.samples(300*ms)))
		whole := s.decode(t, payloads)
		clear(payloads[20:24])
		pcm := s.decode(t, payloads)
		from, to := s.samples(200*ms), s.samples(210*ms)
		if snr := speech.SNR(whole[from:to], pcm[from:to]); snr < 20 {
			t.Errorf("%v: the first 10 ms of the loss have an SNR of %.1f dB", s, snr)
		}
		for i := from; i < s.samples(250*ms); i++ { // the tone itself moves by up to 1,100
			if step := int(pcm[i]) - int(pcm[i-1]); max(step, -step) > 1500 {
				t.Fatalf("%v: a click of %d at sample %d", s, step, i)
			}
		}
	}
}

func TestResampling(t *testing.T) {
	narrow, wide := setup{G722, NarrowRate, 20 * ms}, setup{G722, WideRate, 20 * ms}
	for hz, want := range map[float64]float64{300: 1, 3400: 1, 4700: 0, 7000: 0} {
		pcm := narrow.decode(t, wide.encode(tone(hz, WideRate, 3200)))[800:]
		if gain := level(pcm) / 7071; math.Abs(gain-want) > 0.02 {
			t.Errorf("downsampling %v Hz has the gain %.3f, want %v", hz, gain, want)
		}
	}
	clean, pcm := speech.Align(tone(1000, WideRate, 3200)[1600:], wide.decode(t, narrow.encode(tone(1000, NarrowRate, 1600)))[1600:], 100)
	if snr := speech.SNR(clean, pcm); snr < 30 {
		t.Errorf("upsampling has an SNR of %.1f dB", snr)
	}
}

func TestMalformedPayloads(t *testing.T) {
	frames := func(size, count int) []byte { return bytes.Repeat([]byte{0xd2}, size*count) }
	malformed := map[ID][][]byte{
		G729: {frames(1, 1), frames(2, 2), frames(11, 1), frames(10, 13), frames(122, 1)},
		GSM:  {frames(32, 1), frames(34, 1), frames(33, 7), append(frames(33, 1), make([]byte, 33)...)},
		ILBC: {frames(37, 1), frames(88, 1), frames(38, 7), frames(50, 5)},
		Opus: {{0x0b}, {0x0b, 0}, {0x0b, 7}, {0x09, 1, 2, 3}, {0x0a, 200, 1}}, // RFC 6716 section 3.4
	}
	for _, s := range setups() {
		payloads := s.encode(speech.Synthetic(s.rate, 120*ms))
		want := s.decode(t, payloads)
		decoder, pcm := s.id.NewDecoder(s.rate), []int16(nil)
		for _, payload := range payloads {
			for _, bad := range append(malformed[s.id], nil, make([]byte, 1501)) {
				if got, err := decoder.Decode(pcm, bad); !errors.Is(err, ErrPayload) || len(got) != len(pcm) {
					t.Fatalf("%v: payload %.8x of %d bytes gives %d samples and error %v", s, bad, len(bad), len(got)-len(pcm), err)
				}
			}
			pcm, _ = decoder.Decode(pcm, payload)
		}
		if !slices.Equal(pcm, want) {
			t.Errorf("%v: malformed payloads changed the audio of the valid payloads", s)
		}
	}
}

// FuzzDecode passes a stream of packets to a decoder. Each packet starts with its length, and an empty packet is lost.
func FuzzDecode(f *testing.F) {
	all := setups()
	for i, s := range all {
		var stream []byte
		for _, payload := range s.encode(speech.Synthetic(s.rate, 60*ms)) {
			stream = slices.Concat(stream, []byte{byte(len(payload))}, payload, []byte{0})
		}
		f.Add(uint8(i), stream)
	}
	f.Fuzz(func(t *testing.T, choice uint8, stream []byte) {
		s := all[int(choice)%len(all)]
		decoder := s.id.NewDecoder(s.rate)
		for len(stream) > 0 {
			payload := stream[1:min(1+int(stream[0]), len(stream))]
			stream = stream[1+len(payload):]
			pcm, err := decoder.Decode(nil, payload)
			if len(pcm) > s.samples(LongestPacket) || err != nil && len(pcm) > 0 {
				t.Fatalf("%v: %d samples and error %v", s, len(pcm), err)
			}
			if err == nil {
				continue
			}
			if n := len(decoder.Conceal(nil)); n < s.samples(10*ms) || n > s.samples(30*ms) {
				t.Fatalf("%v: concealed %d samples", s, n)
			}
		}
	})
}

// BenchmarkCodecs encodes and decodes one packet. ID.Cost is about the metric ms/s plus 1 ms for sending and timers.
func BenchmarkCodecs(b *testing.B) {
	for _, s := range setups() {
		b.Run(s.String(), func(b *testing.B) {
			packets := slices.Collect(slices.Chunk(speech.Synthetic(s.rate, 2400*ms), s.samples(s.packet)))
			encoder, decoder := s.id.NewEncoder(s.rate, s.packet), s.id.NewDecoder(s.rate)
			payload, pcm := make([]byte, 0, 1500), make([]int16, 0, 2000)
			b.ReportAllocs()
			start := cpuTime()
			for i := 0; b.Loop(); i++ {
				decoder.Decode(pcm, encoder.Encode(payload, packets[i%len(packets)]))
			}
			b.ReportMetric(1000*float64(cpuTime()-start)/float64(b.N)/float64(s.packet), "ms/s")
		})
	}
}

// cpuTime returns the CPU time of the process, which does not depend on what else the machine is doing.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
