//go:build e2e

package e2e_test

import (
	"bufio"
	"bytes"
	endian "encoding/binary"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/media/codec"
)

const (
	agentURL, agentSecret = "wss://127.0.0.1:9443", "correct-horse-battery"
	agentTone             = 900
	recorderPort          = 5064
)

// newAgentLab starts a cluster whose calls to 33 go to the voice agent in testdata/agent. The token may listen to calls.
func newAgentLab(t *testing.T) (l *lab, agent *process, token string) {
	cert, key, _ := authority(t, "127.0.0.1")
	t.Setenv("SSL_CERT_FILE", cert)
	l = newLab(t, "1000", "")
	token = strings.TrimSpace(l.must("user", "token", "create", "agent", "--role", "admin", "--may-listen", "--quiet"))
	script, err := filepath.Abs("testdata/agent/agent.js")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("node", script)
	cmd.Env = append(os.Environ(), "CERT="+cert, "KEY="+key, "SECRET="+agentSecret, "PORT=9443", "API=http://"+l.nodes[2].http(), "TOKEN="+token,
		"COLLEAGUE=4930123456", fmt.Sprint("TONE=", agentTone), "TIMED="+timedNumber)
	agent = launch(t, l.dir, "agent", cmd)
	agent.prints("listening")
	l.must("gateway", "create", "bot", "--role", "routing", "--account", "carrier", "--prefixes", "33", "--url", agentURL+"/agent",
		"--password", agentSecret, "--invite-timeout", "20")
	return l, agent, token
}

// prints waits until the output of a process matches a pattern, and returns the first submatch or the whole match.
func (p *process) prints(pattern string) (match string) {
	p.t.Helper()
	within(p.t, 10*time.Second, p.name+" prints "+pattern, func() (bool, string) {
		out, _ := os.ReadFile(p.log) // a missing file has no match
		found := regexp.MustCompile(pattern).FindSubmatch(out)
		if found != nil {
			match = string(found[len(found)-1])
		}
		return found != nil, string(out)
	})
	return match
}

// TestVoiceAgent lets baresip talk to an agent that is written with the npm package ws, and kills the call's node. The call is
// also copied to that program and to a SIPREC recorder, whose packets tshark decodes. Further calls measure the delays.
func TestVoiceAgent(t *testing.T) {
	const hz = 500
	l, agent, token := newAgentLab(t)
	srs, owner := newSIPRECServer(t), l.nodes[0]
	newEchoTrunk(t, carrierPort, 0)
	receiver := []string{"--role", "routing", "--account", "carrier", "--receives-copies", "--token", token}
	l.must(append([]string{"gateway", "create", "notes", "--url", agentURL + "/copy", "--password", agentSecret}, receiver...)...)
	l.must(append([]string{"gateway", "create", "srs", "--addrs", fmt.Sprint(carrierIP, ":", recorderPort)}, receiver...)...)
	if out, errs, code := l.command("account", "set", "acme", "--copy-to", "notes"); code == 0 || !strings.Contains(errs, "may_listen") {
		t.Errorf("copy_to was set without the right to listen: %s%s", out, errs)
	}
	l.must("gateway", "set", "bot", "--copy-to", "srs", "--token", token)
	set := l.phone("1001", owner, hz)
	l.must("phone", "set", "1001", "--copy-to", "notes", "--token", token)
	set.Addr, set.Control, set.Ports = "127.0.0.1:5071", "127.0.0.1:5080", "41000-41100"
	phone := newBaresip(t, set)
	phone.do("dial", "sip:33123456@tandem")
	phone.wait("CALL_ESTABLISHED")
	talk := func(resumed bool) {
		phone.hears(hz)
		phone.do("sndcode", "1")
		phone.hears(agentTone)
		phone.do("sndcode", "2")
		phone.hears(hz) // the agent echoes again once its mark has returned
		agent.prints(fmt.Sprint("/copy hears inbound resumed=", resumed))
		agent.prints(fmt.Sprint("/copy hears outbound resumed=", resumed))
	}
	talk(false)
	id := agent.prints(`/agent start (\w+) resumed=false`)
	owner.proc.kill()
	killed := time.Now()
	agent.prints("/agent start " + id + " resumed=true")
	measured(t, "the time until the agent resumes", time.Since(killed), time.Second)
	talk(true)
	within(t, 10*time.Second, "the recorder has a second session", func() (bool, string) { return srs.sessions() == 2, "" })
	phone.do("sndcode", "0")
	agent.prints("/agent transfer 200")
	phone.hears(hz)
	agent.prints("/copy stop")
	phone.do("hangup", "")
	phone.wait("CALL_CLOSED")

	l.start(owner)
	l.ready()
	books := l.settled(10 * time.Second)
	l.balanced(books)
	if r := books.cdrs; len(r) != 2 || r[0].RoutingGateway != "bot" || r[0].ProtocolB != "websocket" || r[0].Reason != "transferred" || r[0].Fee == 0 ||
		r[0].Recorded || len(r[0].Owners) != 2 || r[1].Fee == 0 {
		t.Errorf("CDRs: %+v", r)
	}
	srs.check(filepath.Join(l.dir, "siprec.pcap"), hz)
	l.measureAgentDelays(agent)
}

// siprecServer accepts every recording session, and keeps its packets in the format pcap.
type siprecServer struct {
	t *testing.T

	mu      sync.Mutex // guards the fields below
	pcap    []byte
	invites map[string]bool
	packets int
}

func newSIPRECServer(t *testing.T) *siprecServer {
	s := &siprecServer{t: t, invites: map[string]bool{}}
	const magic, version, snapLength, rawIP = 0xa1b2c3d4, 4<<16 | 2, 1 << 16, 101
	s.pcap, _ = endian.Append(nil, endian.LittleEndian, []uint32{magic, version, 0, 0, snapLength, rawIP}) // numbers cannot fail
	sdp := fmt.Sprintf("v=0\r\no=- 1 1 IN IP4 %[1]s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\nm=audio 46000 RTP/AVP 0\r\na=recvonly\r\na=label:1\r\n"+
		"m=audio 46002 RTP/AVP 0\r\na=recvonly\r\na=label:2\r\n", carrierIP)
	for _, port := range []uint16{recorderPort, 46000, 46002} {
		at := netip.AddrPortFrom(netip.MustParseAddr(carrierIP), port)
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
		if err != nil {
			t.Fatal(err)
		}
		var serving sync.WaitGroup
		t.Cleanup(func() { conn.Close(); serving.Wait() })
		serving.Go(func() {
			b := make([]byte, 8000)
			for n, from, err := conn.ReadFromUDPAddrPort(b); err == nil; n, from, err = conn.ReadFromUDPAddrPort(b) {
				s.capture(from, at, b[:n])
				if m, err := read(bufio.NewReader(bytes.NewReader(b[:n]))); port == recorderPort && err == nil && m.method() != "ACK" {
					reply := []byte(s.answer(m, sdp))
					s.capture(at, from, reply)
					_, _ = conn.WriteToUDPAddrPort(reply, from) // a failure shows as a lack of audio
				}
			}
		})
	}
	return s
}

func (s *siprecServer) answer(m streamed, sdp string) string {
	if m.method() != "INVITE" {
		return m.answer("", "")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.invites[m.get("Call-ID")] = true
	return m.answer(fmt.Sprintf("Contact: <sip:%s:%d>;+sip.srs\r\nContent-Type: application/sdp\r\n", carrierIP, recorderPort), sdp)
}

func (s *siprecServer) sessions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.invites)
}

func (s *siprecServer) captured() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.packets
}

// capture adds a datagram with IP and UDP headers that lack their checksums.
func (s *siprecServer) capture(from, to netip.AddrPort, payload []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.packets++
	now, size := time.Now(), uint32(28+len(payload))
	b, _ := endian.Append(s.pcap, endian.LittleEndian, []uint32{uint32(now.Unix()), uint32(now.Nanosecond() / 1000), size, size}) // as above
	b = append(b, 0x45, 0, byte(size>>8), byte(size), 0, 0, 0, 0, 64, 17, 0, 0)
	b = append(append(b, from.Addr().Unmap().AsSlice()...), to.Addr().Unmap().AsSlice()...)
	b, _ = endian.Append(b, endian.BigEndian, []uint16{from.Port(), to.Port(), uint16(size - 20), 0})
	s.pcap = append(b, payload...)
}

// check lets tshark decode the packets. It finds the RTP only through the SDP.
func (s *siprecServer) check(file string, callerTone int) {
	t := s.t
	s.mu.Lock()
	err := os.WriteFile(file, s.pcap, 0o600)
	s.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("tshark", "-r", file, "-d", fmt.Sprint("udp.port==", recorderPort, ",sip"), "-T", "fields", "-e", "udp.dstport", "-e", "rtp.ssrc",
		"-e", "rtp.payload", "-e", "_ws.malformed", "-e", "sip.Method", "-e", "sip.Require", "-e", "sdp.media_attr", "-e", "xml.attribute").Output()
	if err != nil {
		t.Fatal(err)
	}
	audio, metadata, byes := map[[2]string][]float64{}, map[string]bool{}, 0
	for line := range strings.Lines(string(out)) {
		f := strings.Split(line, "\t")
		payload, _ := hex.DecodeString(strings.ReplaceAll(f[2], ":", "")) // other packets have none
		for _, code := range payload {
			audio[[2]string(f)] = append(audio[[2]string(f)], float64(codec.FromMuLaw(code)))
		}
		switch method, require, attributes, xml := f[4], f[5], f[6], f[7]; {
		case f[3] != "":
			t.Errorf("malformed: %s", line)
		case method == "BYE":
			byes++
		case method == "INVITE":
			if metadata[xml] = true; require != "siprec" || !strings.Contains(attributes, "sendonly,label:2") || !strings.Contains(xml, "sip:33123456@") {
				t.Errorf("INVITE: %s", line)
			}
		}
	}
	if len(audio) != 4 || len(metadata) != 1 || byes == 0 {
		t.Errorf("two sessions have %d streams, %d versions of the metadata and %d BYEs", len(audio), len(metadata), byes)
	}
	for stream, samples := range audio {
		var caller, agent bool
		for ; len(samples) >= toneWindow; samples = samples[toneWindow:] {
			caller, agent = caller || holdsTone(samples[:toneWindow], callerTone), agent || holdsTone(samples[:toneWindow], agentTone)
		}
		if !caller || agent != (stream[0] == "46002") { // the agent echoes the caller too
			t.Errorf("stream %v has the caller: %t, and the agent: %t", stream, caller, agent)
		}
	}
}
