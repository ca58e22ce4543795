package media

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/dtmf"
	"tandem/media/sdp"
)

// joined is a conversation in one session or in two bridged sessions. Its arrays are indexed by the party's side.
type joined struct {
	*world
	sessions [2]*Session
	peers    [2]*peer

	mu   sync.Mutex
	info string // the keys of EventInfo for side B
}

// inBothJoins runs a test on a direct and on a bridged call. Each leg has agreed on a format such as "96;rtpmap:96 AMR/8000".
func inBothJoins(t *testing.T, a, b string, test func(*joined)) {
	for _, join := range []string{"direct", "bridged"} {
		t.Run(join, func(t *testing.T) {
			inBubble(t, func(w *world) {
				j := &joined{world: w, peers: [2]*peer{w.peer(phone + ":4000"), w.peer(carrier + ":5000")}}
				j.sessions[A] = w.open(SessionConfig{ID: "A", Notify: j.notify})
				if j.sessions[B] = j.sessions[A]; join == "bridged" {
					j.sessions[B] = w.open(SessionConfig{ID: "B", Notify: j.notify})
					for side, s := range j.sessions {
						s.Vacate(Side(side).Other())
						s.Bridge(Side(side).Other().String())
					}
				}
				j.negotiate(A, a)
				j.negotiate(B, b)
				test(j)
			})
		})
	}
}

func (j *joined) notify(e Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if e.Kind == EventInfo && e.Side == B {
		j.info += string(e.Digit.Key)
	}
}

func (j *joined) negotiate(side Side, format string) {
	s, addr, line := j.sessions[side], j.peers[side].addr(), "audio %d RTP/AVP "
	if format == "t38" {
		line = "image %d udptl "
	}
	body := fmt.Appendf(nil, "v=0\no=- 1 1 IN IP4 %s\nc=IN IP4 %[1]s\nm="+line+strings.ReplaceAll(format, ";", "\na="), addr.Addr(), addr.Port())
	m, err := sdp.MainStream(body)
	if err != nil {
		j.Fatal(err)
	}
	remote := RemoteOf(m, addr.Addr())
	remote.Parameters = sdp.ParametersOf(body, 0)
	j.setRemote(s, side, remote)
	s.SetLocal(side, remote.Parameters)
	s.SetTones(side, Tones{Payload: m.Events})
	codecs := s.State().Codec
	codecs[side] = m.Known[0].Codec
	s.Agree(codecs)
}

// send sends a datagram from party A, and lets 20 ms pass.
func (j *joined) send(b []byte) {
	j.peers[A].conn.WriteTo(b, net.UDPAddrFromAddrPort(j.sessions[A].Local(A)))
	time.Sleep(streamPtime)
	synctest.Wait()
}

func typed(packet []byte, payloadType uint8) []byte {
	packet[1] = payloadType
	return packet
}

func TestCompare(t *testing.T) {
	packet := func(payloadType uint8, code byte, size int) []byte {
		return append(typed(rtpPacket(7, 1, 12345), payloadType)[:rtpHeader], bytes.Repeat([]byte{code}, size)...)
	}
	const amr, ilbc = "96 97;rtpmap:96 AMR/8000;rtpmap:97 amr/8000;fmtp:", "97;rtpmap:97 iLBC/8000"
	for name, c := range map[string]struct {
		a, b       string
		want       treatment
		sent, gets []byte
	}{
		"same":            {"8", "8;ptime:30", relaying, packet(8, 1, 160), packet(8, 1, 160)},
		"law":             {"8", "0", rewriting, packet(8, 0xaa, 160), packet(0, 0x80, 160)},
		"payload type":    {"111;rtpmap:111 opus/48000/2", "96;rtpmap:96 OPUS/48000/2", rewriting, packet(111, 1, 9), packet(96, 1, 9)},
		"unknown codec":   {amr + "96 octet-align=1", amr + "97 octet-align=1", relaying, packet(96, 1, 9), packet(97, 1, 9)},
		"annex B":         {"18", "18", relaying, packet(18, 1, 12), packet(18, 1, 12)},
		"annex B refused": {"18", "18;fmtp:18 annexb=no", rewriting, packet(18, 1, 12), packet(18, 1, 10)},
		"fax":             {"t38", "t38", relaying, []byte{0, 1, 2}, []byte{0, 1, 2}},
		"iLBC mode":       {a: ilbc, b: ilbc + ";fmtp:97 mode=20", want: transcoding},
		"packet too long": {a: "8;ptime:60", b: "8;maxptime:30", want: transcoding},
		"codec":           {a: "8", b: "18", want: transcoding},
	} {
		t.Run(name, func(t *testing.T) {
			inBothJoins(t, c.a, c.b, func(j *joined) {
				if p := j.sessions[B].legs[A].plan; p.treatment != c.want || p.kernel != (c.want == relaying && name != "fax") {
					j.Errorf("plan %+v, want treatment %d", p, c.want)
				}
				if c.sent != nil {
					j.send(c.sent)
					if got := j.peers[B].next(); !bytes.Equal(got, c.gets) {
						j.Errorf("got %x, want %x", got, c.gets)
					}
				}
			})
		})
	}
}

// press sends a key from party A in the given forms, followed by a pause. It calls halfway while the key is down.
func (j *joined) press(forms string, key byte, frames int, halfway func()) {
	a, s := j.peers[A], j.sessions[A]
	info := func() {
		if d := (Digit{Key: key}); s.Signalled(A, d) && s.SendDigit(B, d) != nil {
			j.notify(Event{Kind: EventInfo, Side: B, Digit: d}) // call control forwards the request
		}
	}
	if strings.HasPrefix(forms, "info") {
		info()
	}
	start, tone := uint32(a.seq)*160, dtmf.NewGenerator(key, time.Duration(frames)*streamPtime, codec.NarrowRate)
	for i := range frames + 10 {
		switch pcm := make([]int16, 160); {
		case strings.Contains(forms, "tones"):
			tone.Play(pcm)
			j.send(codec.PCMA.NewEncoder(codec.NarrowRate, streamPtime).Encode(typed(rtpPacket(7, a.seq, uint32(a.seq)*160), 8)[:rtpHeader], pcm))
			a.seq++
		case strings.Contains(forms, "events") && i < frames+endPackets:
			j.send(eventPacket(a.seq, start, byte(strings.IndexByte(digits, key)), i >= frames, uint16(min(i+1, frames))*160))
			a.seq++
		default:
			time.Sleep(streamPtime)
		}
		if i == frames/2 {
			halfway()
		}
	}
	if strings.HasSuffix(forms, "+info") {
		info()
	}
}

// TestKeysInEveryForm checks that each key arrives once, only in the receiver's form, and while it is still pressed.
func TestKeysInEveryForm(t *testing.T) {
	const keys = "11#D5"
	methods := map[string]Tones{"tones": {Inband: true}, "events": {Payload: 96}, "info": {Info: true}}
	for _, audio := range []string{"8", "0", "9"} {
		for _, from := range []string{"tones", "events", "info", "events+info", "info+events", "tones+info"} {
			for to, method := range methods {
				t.Run(audio+"/"+from+"/"+to, func(t *testing.T) {
					inBothJoins(t, "8 101;rtpmap:101 telephone-event/8000", audio, func(j *joined) {
						if j.sessions[B].SetTones(B, method); strings.Contains(from, "tones") {
							j.sessions[A].SetTones(A, Tones{})
						}
						var packets [][]byte
						receive := func() {
							for synctest.Wait(); len(j.peers[B].conn.queue) > 0; {
								packets = append(packets, j.peers[B].next())
							}
						}
						check := func() {
							receive()
							if got := j.keys(packets); got[to] != keys || len(got["tones"]+got["events"]+got["info"]) != len(keys) {
								j.Errorf("got %q", got)
							}
						}
						for _, key := range []byte(keys[:4]) {
							j.press(from, key, 5, receive)
						}
						j.press(from, keys[4], 50, check)
						time.Sleep(time.Second)
						check()
					})
				})
			}
		}
	}
}

// The sender suppresses all silence, so nothing follows a tone.
func TestTonesWithSilenceSuppression(t *testing.T) {
	inBothJoins(t, "8", "8", func(j *joined) {
		j.sessions[B].SetTones(B, Tones{Info: true})
		for key := range 2 {
			tone, out := dtmf.NewGenerator('5', time.Second, codec.NarrowRate), newPacketizer(sdp.DefaultFormat(codec.PCMA), codec.NarrowRate)
			pcm := make([]int16, 160)
			tone.Play(make([]int16, 800))
			for i := range 5 {
				tone.Play(pcm)
				out.header = rtp.Header{SSRC: 7, SequenceNumber: uint16(5*key + i), Timestamp: uint32(15*key+i) * 160}
				j.send(out.packet(pcm))
			}
			time.Sleep(reportAfter)
		}
		if got := j.keys(nil)["info"]; got != "55" {
			j.Errorf("got %q", got)
		}
	})
}

// keys returns the keys that party B has received, by form.
func (j *joined) keys(packets [][]byte) map[string]string {
	j.mu.Lock()
	defer j.mu.Unlock()
	got, decoder := map[string]string{"info": j.info}, j.sessions[B].Format(B).Codec.NewDecoder(codec.NarrowRate)
	detector := dtmf.NewDetector(codec.NarrowRate)
	var stamps []uint32
	for _, b := range packets {
		var p rtp.Packet
		if parseRTP(&p, b); p.PayloadType != 96 {
			pcm, _ := decoder.Decode(nil, p.Payload)
			got["tones"] += strings.Trim(string(detector.Detect(pcm).Pressed), "\x00")
		} else if !slices.Contains(stamps, p.Timestamp) {
			stamps, got["events"] = append(stamps, p.Timestamp), got["events"]+string(digits[p.Payload[0]])
		}
	}
	return got
}

func TestPlaybackFollowsCodecAndYields(t *testing.T) {
	inBothJoins(t, "8", "8", func(j *joined) {
		j.sessions[B].Play(B, Playback{Sound: Tone(), Start: time.Now(), End: time.Now().Add(time.Hour), Yields: true})
		j.negotiate(B, "4")
		time.Sleep(5 * streamPtime)
		j.peers[B].got()
		j.negotiate(B, "0")
		if time.Sleep(2 * streamPtime); j.peers[B].next()[1]&0x7f != 0 {
			j.Error("the playback has kept its codec")
		}
		j.peers[B].got()
		j.send(rtpPacket(7, 1, 1))
		if time.Sleep(time.Second); j.peers[B].got() != 1 {
			j.Error("the playback has not given way to the other party")
		}
	})
}

func TestReportsDescribeTheReceivedStream(t *testing.T) {
	inBothJoins(t, "111;rtpmap:111 opus/48000/2;ptime:40", "8", func(j *joined) {
		reports, a, b := j.peer(carrier+":5001"), j.peers[A], j.peers[B]
		j.peer(phone+":4001").raw(j.sessions[A].Local(A).Port()+1, rtcpPacket(7))
		b.rtp(j.sessions[B].Local(B).Port(), 6)
		b.seq += 2
		b.rtp(j.sessions[B].Local(B).Port(), 1)
		a.speak(j.sessions[A].Local(A).Port(), j.sessions[A].Format(A), sine(450, 400*time.Millisecond), network{})
		time.Sleep(reportEvery)
		var first rtp.Packet
		parseRTP(&first, b.next())
		count := uint32(1 + b.got())
		compound, err := rtcp.Unmarshal(reports.next())
		if err != nil || rtcp.CompoundPacket(compound).Validate() != nil || reports.got() != 0 {
			j.Fatalf("want one valid report, got %v: %v", compound, err)
		}
		r := compound[0].(*rtcp.SenderReport)
		if elapsed := ticks(r.RTPTime-first.Timestamp, 8000); r.SSRC != first.SSRC || r.PacketCount != count || r.OctetCount != 160*count ||
			elapsed < reportEvery/2 || elapsed > reportEvery || r.Reports[0].SSRC != b.ssrc || r.Reports[0].TotalLost != 2 {
			j.Errorf("after %d packets and %v: %v", count, elapsed, r)
		}
	})
}

func TestContinueSkipsWhatTheFormerNodeSends(t *testing.T) {
	inBothJoins(t, "8", "8", func(j *joined) {
		j.sessions[B].Continue(B, 1000, streamPtime)
		time.Sleep(10 * streamPtime)
		j.send(rtpPacket(7, 1, 160))
		j.send(rtpPacket(7, 2, 240))
		if last, _ := j.sessions[B].Sequence(B); last != 1012 || j.sessions[B].PacketInterval(B) != 10*time.Millisecond {
			j.Errorf("number %d, interval %v", last, j.sessions[B].PacketInterval(B))
		}
	})
}
