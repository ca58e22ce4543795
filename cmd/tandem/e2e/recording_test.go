//go:build e2e

package e2e_test

import (
	"bufio"
	"bytes"
	endian "encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/media/record"
	"tandem/node/client"
)

// echoTrunk is a carrier with a single codec. It answers every call, sends all RTP back, and measures the longest pause.
type echoTrunk struct {
	mu      sync.Mutex // guards the fields below
	last    time.Time
	longest time.Duration
	packets int
}

func newEchoTrunk(t *testing.T, port int, payload byte) *echoTrunk {
	e := &echoTrunk{}
	serve := func(port int, handle func(b []byte) []byte) {
		conn, err := net.ListenPacket("udp", fmt.Sprint(carrierIP, ":", port))
		if err != nil {
			t.Fatal(err)
		}
		var serving sync.WaitGroup
		t.Cleanup(func() { conn.Close(); serving.Wait() })
		serving.Go(func() {
			b := make([]byte, 8000)
			for n, from, err := conn.ReadFrom(b); err == nil; n, from, err = conn.ReadFrom(b) {
				if reply := handle(b[:n]); reply != nil {
					_, _ = conn.WriteTo(reply, from) // a failure shows as a gap
				}
			}
		})
	}
	sdp := strings.Replace(voice(carrierIP), "40000 RTP/AVP 8", fmt.Sprint(40000+port, " RTP/AVP ", payload), 1)
	serve(port, func(b []byte) []byte {
		switch m, err := read(bufio.NewReader(bytes.NewReader(b))); {
		case err != nil || m.method() == "ACK":
			return nil
		case m.method() == "INVITE":
			return []byte(m.answer(fmt.Sprintf("Contact: <sip:%s:%d>\r\nContent-Type: application/sdp\r\n", carrierIP, port), sdp))
		default:
			return []byte(m.answer("", ""))
		}
	})
	serve(40000+port, func(b []byte) []byte {
		if len(b) <= 12 || b[1]&0x7f != payload {
			return nil
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.packets++; e.packets > 1 {
			e.longest = max(e.longest, time.Since(e.last))
		}
		e.last, b[8] = time.Now(), ^b[8] // another SSRC, so that the echo is not taken for a loop
		return b
	})
	return e
}

// gap returns the longest pause since the previous call of gap.
func (e *echoTrunk) gap() (longest time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	longest, e.longest = e.longest, 0
	return longest
}

// toneIn reports whether both channels of a stereo WAV file hold a tone somewhere in a period.
func toneIn(wav []byte, hz int, from, to time.Duration) bool {
	var found [2]bool
	for at := from; at < to && record.WAVSize(at+time.Second/10) <= int64(len(wav)); at += time.Second / 10 {
		for channel := range found {
			samples := make([]float64, toneWindow)
			for i := range samples {
				samples[i] = float64(int16(endian.LittleEndian.Uint16(wav[int(record.WAVSize(at))+4*i+2*channel:])))
			}
			found[channel] = found[channel] || holdsTone(samples, hz)
		}
	}
	return found[0] && found[1]
}

// TestRecordedTranscodedCall lets baresip with Opus call a G.729 trunk, records the call, listens to it through another
// node, and kills its owner. A relayed call on the same node is the yardstick for the gap in the voice.
func TestRecordedTranscodedCall(t *testing.T) {
	const hz = 500
	l := newLab(t, "10", fmt.Sprintf("\n[[routing_gateway]]\nid = \"g729\"\naccount = \"carrier\"\nprefixes = [\"33\"]\n"+
		"addrs = [\"%s:5062\"]\n", carrierIP))
	l.must("gateway", "set", "g729", "--codecs", "G729", "--record", "100")
	trunks, owner := []*echoTrunk{newEchoTrunk(t, 5062, 18), newEchoTrunk(t, carrierPort, 8)}, l.nodes[0]
	var phones []*baresip
	for i, callee := range []string{"33123456", "4930123456"} {
		set := l.phone(fmt.Sprint(1001+i), owner, hz)
		set.Addr, set.Control, set.Ports = fmt.Sprint("127.0.0.1:", 5071+2*i), fmt.Sprint("127.0.0.1:", 5080+i), fmt.Sprintf("4%[1]d000-4%[1]d100", i+1)
		set.Opus = i == 0
		phones = append(phones, newBaresip(t, set))
		phones[i].do("dial", "sip:"+callee+"@tandem")
		phones[i].wait("CALL_ESTABLISHED")
		phones[i].hears(hz)
	}
	token := strings.TrimSpace(l.must("user", "token", "create", "ears", "--may-listen", "--quiet"))
	ears, err := client.New(client.Config{Addrs: []string{l.nodes[2].http()}, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	call := all(t, client.CallQuery{Gateway: "g729"}, l.api.Calls)[0]
	var live bytes.Buffer
	listened := make(chan error, 1)
	go func() { listened <- ears.Listen(t.Context(), call.ID, &live) }()
	talk := func() {
		for range 4 { // two seconds, so that the node has written some of the audio
			phones[0].hears(hz)
		}
		phones[1].hears(hz)
	}
	talk()
	trunks[0].gap()
	trunks[1].gap()
	owner.proc.kill()
	talk()
	transcoded, relayed := trunks[0].gap(), trunks[1].gap()
	measured(t, "the voice gap of the transcoded and recorded call", transcoded, relayed+100*time.Millisecond)
	for _, p := range phones {
		p.do("hangup", "")
		p.wait("CALL_CLOSED")
	}
	if err := <-listened; err != nil {
		t.Error(err)
	}
	l.start(owner)
	l.ready()
	books := l.settled(10 * time.Second)
	l.balanced(books)
	r := books.byCall[call.SIPCallID][0]
	if len(books.cdrs) != 2 || !r.Recorded || r.CallerCodec != "opus" || r.Codec != "G729" || len(r.Owners) < 2 || r.Fee == 0 {
		t.Fatalf("CDRs: %+v", books.cdrs)
	}
	t.Log(l.must("cdr", "recording", "export", fmt.Sprint(r.Seq), "call.wav", "--token", token))
	wav, err := os.ReadFile(filepath.Join(l.dir, "call.wav"))
	if err != nil {
		t.Fatal(err)
	}
	for name, wav := range map[string][]byte{"recording": wav, "live stream": live.Bytes()} {
		end := time.Duration(int64(len(wav))-record.WAVSize(0)) * time.Second / (4 * toneRate)
		if !toneIn(wav, hz, 0, time.Second) || !toneIn(wav, hz, end-3*time.Second/2, end) {
			t.Errorf("the %s of %v lacks a voice before or after the failover", name, end)
		}
	}
	if about, err := ears.Recording(t.Context(), r.Seq); err != nil || about.Parts < 2 || len(about.Gaps) > 1 {
		t.Errorf("%+v, %v", about, err)
	}
	l.listenInConsole(phones[0], r.Seq)
}

// listenInConsole plays a recording in the console, and listens to a new call of a phone.
func (l *lab) listenInConsole(phone *baresip, cdr uint64) {
	l.must("user", "create", "olga", "--role", "viewer", "--may-listen", "--password", consolePassword)
	phone.do("dial", "sip:33123456@tandem")
	phone.wait("CALL_ESTABLISHED")
	b := newBrowser(l.t, "http://"+l.nodes[1].http(), "olga", consolePassword)
	b.run(`location.hash = "/cdrs?open=" + args[0]`, cdr)
	b.click("Play recording")
	b.until("the recording is loaded", `return document.querySelector("audio")?.duration > 1`)
	b.picture("job recording")

	b.run(`const start = AudioBufferSourceNode.prototype.start;
		AudioBufferSourceNode.prototype.start = function (when) {
			window.heard ||= [0, 1].every((channel) => this.buffer.getChannelData(channel).some((sample) => sample > 0.1));
			start.call(this, when);
		};
		location.hash = "/calls?open=" + args[0]`, all(l.t, client.CallQuery{}, l.api.Calls)[0].ID)
	b.click("Listen")
	b.until("both parties are heard", `return !!window.heard`)
	b.click("Stop listening")
	b.seesNo("Stop listening")
}
