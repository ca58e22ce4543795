package media

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/thesyncim/gopus"

	"tandem/media/codec"
	"tandem/media/codec/speech"
	"tandem/media/sdp"
)

// agree gives the two sides of a session from world.call their codecs, with telephone events.
func (w *world) agree(s *Session, a, b codec.ID) {
	w.Helper()
	for side, id := range [2]codec.ID{a, b} {
		remote := at([]string{phone + ":4000", carrier + ":5000"}[side])
		remote.Formats, remote.ClockRate = sdp.Formats{sdp.DefaultFormat(id)}, id.Clock()
		w.setRemote(s, Side(side), remote)
		s.SetTones(Side(side), Tones{Payload: remote.Formats[0].Events})
	}
	s.Agree([2]codec.ID{a, b})
}

// network delays and loses packets.
type network struct {
	jitter time.Duration
	loss   float64
}

// speak sends audio at 8 kHz to a port in real time, and returns when the last packet has arrived.
func (p *peer) speak(port uint16, f sdp.Format, pcm []int16, over network) {
	out, random := newPacketizer(f, codec.NarrowRate), rand.New(rand.NewPCG(1, 2))
	to := net.UDPAddrFromAddrPort(netip.AddrPortFrom(p.w.relay.cfg.IP, port))
	out.header.SSRC, out.header.Timestamp = 7, math.MaxUint32-8000
	var flying sync.WaitGroup
	for ; len(pcm) >= out.samples; pcm = pcm[out.samples:] {
		b, delay := slices.Clone(out.packet(pcm[:out.samples])), time.Duration(random.Float64()*float64(over.jitter))
		if random.Float64() >= over.loss {
			flying.Go(func() {
				time.Sleep(delay)
				p.conn.WriteTo(b, to)
			})
		}
		out.header.SequenceNumber, out.header.Timestamp = out.header.SequenceNumber+1, out.header.Timestamp+out.ticks
		time.Sleep(f.PacketTime())
	}
	flying.Wait()
}

// listen collects what a peer receives during the function talk and the next second. It returns the decoded audio and
// the keys of the telephone events, and checks that the packets are numbered without gaps.
func (p *peer) listen(f sdp.Format, talk func()) (pcm []int16, keys string) {
	p.w.Helper()
	done := make(chan struct{})
	go func() { talk(); time.Sleep(time.Second); close(done) }()
	decoder, events := f.Codec.NewDecoder(codec.NarrowRate), map[uint32]bool{}
	var last, packet rtp.Packet
	for over := false; !over; {
		select {
		case <-done:
			over = true
		case <-time.After(20 * time.Millisecond):
		}
		for len(p.conn.queue) > 0 {
			err := packet.Unmarshal(p.next())
			if last.Version != 0 && packet.SequenceNumber != last.SequenceNumber+1 {
				p.w.Errorf("packet %d follows %d", packet.SequenceNumber, last.SequenceNumber)
			}
			if last = packet; err == nil && f.Events != 0 && packet.PayloadType == f.Events {
				if !events[packet.Timestamp] {
					events[packet.Timestamp], keys = true, keys+string(digits[packet.Payload[0]])
				}
			} else if err == nil {
				before := len(pcm)
				pcm, err = decoder.Decode(pcm, packet.Payload)
				if n := len(pcm) - before; packet.PayloadType != f.Payload || n != 8*int(f.Millis) {
					p.w.Errorf("%d samples of payload type %d, want %+v", n, packet.PayloadType, f)
				}
			}
			if err != nil {
				p.w.Error(err)
			}
		}
	}
	return pcm, keys
}

// sine returns a tone at 8 kHz.
func sine(hz float64, length time.Duration) []int16 {
	pcm := make([]int16, length/(time.Second/codec.NarrowRate))
	for i := range pcm {
		pcm[i] = int16(8000 * math.Sin(2*math.Pi*hz*float64(i)/codec.NarrowRate))
	}
	return pcm
}

// toneTime returns for how long a tone dominates the audio.
func toneTime(pcm []int16, hz float64) (sum time.Duration) {
	for block := range slices.Chunk(pcm, 160) {
		var re, im, energy float64
		for i, x := range block {
			sin, cos := math.Sincos(2 * math.Pi * hz * float64(i) / codec.NarrowRate)
			re, im, energy = re+cos*float64(x), im+sin*float64(x), energy+float64(x)*float64(x)
		}
		if power := 2 * (re*re + im*im) / 160; power > 0.6*energy && energy > 160*1000*1000 {
			sum += 20 * time.Millisecond
		}
	}
	return sum
}

func TestTranscodeEveryPair(t *testing.T) {
	for from := codec.PCMA; from < codec.End; from++ {
		for to := codec.PCMA; to < codec.End; to++ {
			inBubble(t, func(w *world) {
				s, a, b := w.call()
				w.agree(s, from, to)
				heard, _ := b.listen(s.Format(B), func() { a.speak(s.Local(A).Port(), s.Format(A), sine(450, time.Second), network{}) })
				if got := toneTime(heard, 450); got < 900*time.Millisecond || got > 1100*time.Millisecond || s.Transcodes() != (from != to) {
					w.Errorf("%s to %s: heard the tone for %v of 1s; transcodes: %v", from, to, got, s.Transcodes())
				}
			})
		}
	}
}

func TestTranscodePacketTimes(t *testing.T) {
	for _, millis := range [][2]uint8{{10, 60}, {60, 10}, {30, 20}, {20, 30}} {
		inBubble(t, func(w *world) {
			s, a, b := w.call()
			w.agree(s, codec.PCMU, codec.G722)
			for side := range millis {
				remote := s.State().Remote[side]
				remote.Formats[0].Millis = millis[side]
				w.setRemote(s, Side(side), remote)
			}
			heard, _ := b.listen(s.Format(B), func() { a.speak(s.Local(A).Port(), s.Format(A), sine(450, 3*time.Second), network{}) })
			if got := toneTime(heard, 450); got < 2940*time.Millisecond || got > 3100*time.Millisecond {
				w.Errorf("packets of %v ms: heard the tone for %v of 3s", millis, got)
			}
		})
	}
}

func TestJitterBufferAdapts(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		w.agree(s, codec.PCMU, codec.G722)
		var waiting [2]int
		b.listen(s.Format(B), func() {
			out, random := newPacketizer(s.Format(A), codec.NarrowRate), rand.New(rand.NewPCG(3, 4))
			for phase, jitter := range []time.Duration{120 * time.Millisecond, 1} {
				for range 500 {
					out.header.SequenceNumber, out.header.Timestamp = out.header.SequenceNumber+1, out.header.Timestamp+out.ticks
					packet := slices.Clone(out.packet(make([]int16, out.samples)))
					time.AfterFunc(time.Duration(random.Int64N(int64(jitter))), func() {
						a.conn.WriteTo(packet, net.UDPAddrFromAddrPort(s.Local(A)))
					})
					time.Sleep(20 * time.Millisecond)
				}
				s.mu.Lock()
				waiting[phase] = int(int32(out.header.Timestamp-s.legs[A].converter.buffer.next)) / 8
				s.mu.Unlock()
			}
		})
		if late := w.relay.Totals().Dropped[DropLate]; late > 15 || waiting[0] < 80 || waiting[0] > 160 || waiting[1] > 40 {
			w.Errorf("%d of 1000 packets were late; the delay was %v ms with and without jitter", late, waiting)
		}
	})
}

// TestOpusErrorCorrection loses every tenth packet of a stream with and without in-band FEC.
func TestOpusErrorCorrection(t *testing.T) {
	said := speech.Synthetic(codec.NarrowRate, 6*time.Second)
	var scores [2]float64
	for i := range scores {
		inBubble(t, func(w *world) {
			s, a, b := w.call()
			w.agree(s, codec.Opus, codec.PCMA)
			e, err := gopus.NewEncoder(gopus.EncoderConfig{SampleRate: codec.NarrowRate, Channels: 1, Application: gopus.ApplicationVoIP})
			if err != nil || e.SetFrameSize(160) != nil || e.SetBitrate(24000) != nil || e.SetPacketLoss(20) != nil || e.SetSignal(gopus.SignalVoice) != nil {
				w.Fatal("cannot configure the encoder: ", err)
			}
			e.SetFEC(i == 1)
			heard, _ := b.listen(s.Format(B), func() {
				for n := range len(said) / 160 {
					packet := append(typed(rtpPacket(7, uint16(n), uint32(n)*960), 111), make([]byte, 400)...)
					if size, _ := e.EncodeInt16(said[n*160:][:160], packet[rtpHeader:]); n%10 != 5 {
						a.conn.WriteTo(packet[:rtpHeader+size], net.UDPAddrFromAddrPort(s.Local(A)))
					}
					time.Sleep(20 * time.Millisecond)
				}
			})
			scores[i] = speech.ScoreCall(said, heard)
		})
	}
	if t.Logf("STOI %.3f without FEC, %.3f with FEC", scores[0], scores[1]); scores[1] < scores[0]+0.015 {
		t.Error("FEC does not improve the audio")
	}
}

func TestComfortNoiseAndSilence(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		w.agree(s, codec.G722, codec.PCMA)
		noise, _ := (&rtp.Packet{Header: rtp.Header{Version: 2, PayloadType: noisePayload}, Payload: []byte{40}}).Marshal()
		heard, _ := b.listen(s.Format(B), func() { a.raw(s.Local(A).Port(), noise); time.Sleep(time.Minute) })
		var energy float64
		for _, x := range heard {
			energy += float64(x) * float64(x)
		}
		level := 10 * math.Log10(energy/float64(len(heard))/(1<<30))
		if seconds := len(heard) / codec.NarrowRate; math.Abs(level+40) > 1 || seconds != int(idleInPause.Seconds()) {
			w.Errorf("%d s of noise at %.1f dBov, want %v at -40", seconds, level, idleInPause)
		}
	})
}

func TestBudget(t *testing.T) {
	inBubble(t, func(w *world) {
		cost := codec.G729.Cost() + codec.PCMA.Cost()
		budget := &Budget{Limit: cost}
		w.relay.cfg.Budget = budget
		first, second := w.open(SessionConfig{}), w.open(SessionConfig{})
		for i, s := range []*Session{first, first, second} {
			if s.Admit(codec.G729, codec.PCMA) != (s == first) {
				w.Errorf("request %d: a budget for one call must admit exactly one call", i)
			}
		}
		if w.relay.AdmitsBridge(codec.G729, codec.PCMA) || !w.relay.AdmitsBridge(codec.G729, codec.G729) {
			w.Errorf("a full budget must reject exactly the bridges that need transcoding")
		}
		if w.agree(first, codec.PCMA, codec.PCMA); budget.Used() != 0 || !second.Admit(codec.G729, codec.PCMA) {
			w.Errorf("a relayed call uses %v", budget.Used())
		}
		w.agree(first, codec.G729, codec.PCMA)
		state := first.State()
		first.Close()
		moved, err := w.relay.Relocate(SessionConfig{}, state)
		if err != nil || !moved.Transcodes() || budget.Used() != 2*cost || budget.Calls() != 2 {
			w.Fatalf("a call that is taken over must exceed the budget: %v used, %v", budget.Used(), err)
		}
		moved.Close()
		second.Close()
		if budget.Used() != 0 || budget.Calls() != 0 || budget.Rejected() != 2 {
			w.Errorf("%v used by %d calls, %d rejected", budget.Used(), budget.Calls(), budget.Rejected())
		}
	})
}

// TestSpeechSurvivesJitterAndLoss sends speech with 60 ms of jitter and 3 % loss.
func TestSpeechSurvivesJitterAndLoss(t *testing.T) {
	said := speech.Synthetic(codec.NarrowRate, 6*time.Second)
	for _, from := range []codec.ID{codec.G722, codec.G729, codec.Opus} {
		var scores [2]float64
		for i, over := range []network{{}, {jitter: 60 * time.Millisecond, loss: 0.03}} {
			inBubble(t, func(w *world) {
				s, a, b := w.call()
				w.agree(s, from, codec.PCMA)
				heard, _ := b.listen(s.Format(B), func() { a.speak(s.Local(A).Port(), s.Format(A), said, over) })
				scores[i] = speech.ScoreCall(said, heard)
			})
		}
		if t.Logf("%s: STOI %.3f on a perfect network, %.3f on a poor one", from, scores[0], scores[1]); scores[1] < max(scores[0]-0.1, 0.75) {
			t.Errorf("%s is no longer intelligible", from)
		}
	}
}

// FuzzJitterBuffer checks that packets with any timestamps come out in order, and that the buffer stays bounded.
func FuzzJitterBuffer(f *testing.F) {
	f.Add([]byte{1, 2, 0, 4, 3, 0, 0, 40, 41, 0, 0, 200, 0})
	f.Fuzz(func(t *testing.T, steps []byte) {
		j := jitterBuffer{clock: 8000}
		var out buffered
		for _, step := range steps {
			if step != 0 {
				stamp := j.next + uint32(160*int32(int8(step)))
				j.push(&rtp.Packet{Header: rtp.Header{Timestamp: stamp}, Payload: binary.BigEndian.AppendUint32(nil, stamp)})
			} else if played := j.played; j.pop(&out) && (int32(out.stamp-played) <= 0 || binary.BigEndian.Uint32(out.payload) != out.stamp) {
				t.Fatalf("packet %d with payload %x follows %d", out.stamp, out.payload, played)
			} else {
				j.advance(160)
			}
			if len(j.packets) > maxBuffered {
				t.Fatalf("%d packets are buffered", len(j.packets))
			}
		}
	})
}

// discardLink is a link that sends nothing.
type discardLink struct{}

func (discardLink) send(component, []byte, netip.AddrPort) error { return nil }
func (discardLink) close() error                                 { return nil }

// manualCall returns a function that passes 20 ms of speech through a transcoded call in both directions. It runs the
// converters itself, without their goroutines and without sockets.
func manualCall(codecs [2]codec.ID) (step func()) {
	s := &Session{relay: &Relay{start: time.Now()}}
	s.link.Store(new(link(discardLink{})))
	var packets [2][][]byte
	for side, id := range codecs {
		l, remote := &s.legs[side], at(phone+":4000").normal()
		remote.Formats, remote.ClockRate = sdp.Formats{sdp.DefaultFormat(id)}, id.Clock()
		l.known, l.remote, l.format = true, remote, remote.Formats[0]
		l.rtp, l.rtcp = remote.latches()
		out := newPacketizer(l.format, codec.NarrowRate)
		for pcm := range slices.Chunk(speech.Synthetic(codec.NarrowRate, time.Second), out.samples) {
			packets[side] = append(packets[side], slices.Clone(out.packet(pcm)))
		}
	}
	s.replan()
	for side := range s.legs {
		c := newConverter(s.legs[side].format, s.legs[1-side].format)
		c.running, s.legs[side].converter = true, c
		c.prepare()
	}
	var n uint32
	return func() {
		for side := range s.legs {
			b := packets[side][n%50]
			binary.BigEndian.PutUint32(b[4:], n*codecs[side].Clock()/50)
			s.route(componentOf(Side(side), false), b, s.legs[side].remote.RTP, s.relay.now())
			if c := s.legs[side].converter; c != nil {
				c.step(s, Side(side))
			}
		}
		n = (n + 1) % 50_000
	}
}

func TestTranscodingDoesNotAllocate(t *testing.T) {
	if n := testing.AllocsPerRun(200, manualCall([2]codec.ID{codec.G729, codec.PCMA})); n > 0 {
		t.Errorf("%v allocations per packet", n)
	}
}

// BenchmarkTranscode reports how many calls one core can transcode, without the cost of sockets and timers.
func BenchmarkTranscode(b *testing.B) {
	for from := codec.PCMA; from < codec.End; from++ {
		for to := from + 1; to < codec.End; to++ {
			b.Run(from.String()+"-"+to.String(), func(b *testing.B) {
				step := manualCall([2]codec.ID{from, to})
				for b.Loop() {
					step()
				}
				b.ReportMetric(float64(b.N)*0.02/b.Elapsed().Seconds(), "calls/core")
			})
		}
	}
}
