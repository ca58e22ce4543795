//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/thesyncim/gopus/container/ogg"

	"tandem/media/codec"
	"tandem/media/codec/speech"
	"tandem/media/sdp"
)

// speaker is one party of a call that knows only one codec.
type speaker struct {
	format  sdp.Format
	conn    *net.UDPConn
	relay   netip.AddrPort
	packets [][]byte // what it says
	heard   [][]byte // the payloads that it has received
	poor    bool     // its packets have 60 ms of jitter and 3 % loss
}

func openSocket(t *testing.T, ip string, port int) *net.UDPConn {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip), Port: port})
	succeeds(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func (p *speaker) sdp(t *testing.T) string {
	at := p.conn.LocalAddr().(*net.UDPAddr).AddrPort()
	body, err := sdp.WithFormats(sdp.PlayableOffer(at.Addr().Unmap()), sdp.Formats{p.format})
	succeeds(t, err)
	return strings.Replace(string(body), "m=audio 9 ", fmt.Sprintf("m=audio %d ", at.Port()), 1)
}

// accepts reads the relay's address from the SDP in a message, and reports whether the SDP has the party's codec.
func (p *speaker) accepts(message string) bool {
	_, body, _ := strings.Cut(message, "\r\n\r\n")
	d, _ := sdp.Parse([]byte(body)) // a malformed SDP has no audio
	audio, _ := d.Audio()
	p.relay = audio.RTP
	return audio.Known.Has(p.format.Codec)
}

// packetsOf encodes speech in advance, so that the test leaves the CPU to the nodes during the calls.
func packetsOf(f sdp.Format, said []int16) (packets [][]byte) {
	encoder := f.Codec.NewEncoder(codec.NarrowRate, 20*time.Millisecond)
	for n := range len(said) / 160 {
		header, _ := rtp.Header{Version: 2, PayloadType: f.Payload, SequenceNumber: uint16(n), Timestamp: uint32(n) * f.Codec.Clock() / 50, SSRC: 7}.Marshal()
		packets = append(packets, encoder.Encode(header, said[n*160:][:160]))
	}
	return packets
}

// talk sends the party's packets in real time, and collects the payloads that arrive meanwhile.
func (p *speaker) talk() {
	var done sync.WaitGroup
	defer done.Wait()
	done.Go(func() {
		var packet rtp.Packet
		for b := make([]byte, 2000); ; {
			n, err := p.conn.Read(b)
			if err != nil {
				return
			}
			if packet.Unmarshal(b[:n]) == nil && packet.PayloadType == p.format.Payload {
				p.heard = append(p.heard, slices.Clone(packet.Payload))
			}
		}
	})
	random, start := rand.New(rand.NewPCG(1, 2)), time.Now()
	for n, packet := range p.packets {
		var delay time.Duration
		if p.poor {
			delay = time.Duration(random.Int64N(int64(60 * time.Millisecond)))
		}
		if time.Sleep(time.Until(start.Add(time.Duration(n) * 20 * time.Millisecond))); !p.poor || random.Float64() >= 0.03 {
			time.AfterFunc(delay, func() { p.conn.WriteToUDPAddrPort(packet, p.relay) })
		}
	}
	p.conn.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
}

// decode decodes what the party has received with ffmpeg, which shares no code with our codecs.
func (p *speaker) decode(t *testing.T) []int16 {
	var file bytes.Buffer
	switch p.format.Codec {
	case codec.Opus:
		w, err := ogg.NewWriter(&file, 48000, 1)
		succeeds(t, err)
		for _, payload := range p.heard {
			succeeds(t, w.WritePacket(payload, 960))
		}
		succeeds(t, w.Close())
	case codec.ILBC:
		file.WriteString("#!iLBC20\n")
		fallthrough
	default:
		file.Write(slices.Concat(p.heard...))
	}
	raw, err := speech.FFmpeg(file.Bytes(), map[codec.ID]string{
		codec.PCMA: "-ar 8000 -f alaw", codec.PCMU: "-ar 8000 -f mulaw", codec.G722: "-f g722", codec.Opus: "-f ogg -c:a libopus",
		codec.G729: "-f g729", codec.GSM: "-f gsm", codec.ILBC: "-f ilbc",
	}[p.format.Codec], "-f s16le -ac 1 -ar 8000")
	succeeds(t, err)
	return speech.Samples(raw)
}

// headerLines returns the lines of a SIP message that have one of the given header names, such as "From|To".
func headerLines(message, names string) string {
	return strings.Join(regexp.MustCompile(`(?m)^(`+names+`):.*\n`).FindAllString(message, -1), "")
}

func withBody(head, sdp string) []byte {
	return fmt.Appendf(nil, "%sContent-Type: application/sdp\r\nContent-Length: %d\r\n\r\n%s", head, len(sdp), sdp)
}

// connectSpeakers connects two parties through a node. The callee rejects every offer that lacks its codec. The result is a
// function that hangs up.
func connectSpeakers(t *testing.T, customer, carrier *net.UDPConn, node netip.AddrPort, n int, caller, callee *speaker) (hangUp func()) {
	await := func(conn *net.UDPConn, pattern string) string {
		succeeds(t, conn.SetReadDeadline(time.Now().Add(10*time.Second)))
		for b := make([]byte, 4000); ; {
			size, err := conn.Read(b)
			if succeeds(t, err); regexp.MustCompile(pattern).Match(b[:size]) {
				return string(b[:size])
			}
		}
	}
	reply := func(request, status, sdp string) {
		head := "SIP/2.0 " + status + "\r\n" + headerLines(request, "Via|From|Call-ID|CSeq") +
			strings.TrimSuffix(strings.TrimSpace(headerLines(request, "To")), ";tag=b") + ";tag=b\r\nContact: <sip:" + carrierIP + ">\r\n"
		carrier.WriteToUDPAddrPort(withBody(head, sdp), node)
	}
	number := fmt.Sprint(4930000+n, "@")
	uri, to := "sip:"+number+node.String(), "To: <sip:"+number+"tandem>\r\n"
	request := func(method string, sequence int, sdp string) {
		customer.WriteToUDPAddrPort(withBody(fmt.Sprintf("%[1]s %[2]s SIP/2.0\r\nVia: SIP/2.0/UDP %[3]s;branch=z9hG4bK%[1]s%[4]d\r\n"+
			"From: <sip:4420@%[3]s>;tag=a\r\n%[5]sCall-ID: %[4]d\r\nCSeq: %[6]d %[1]s\r\nMax-Forwards: 70\r\nContact: <sip:%[3]s>\r\n",
			method, uri, customerIP, n, to, sequence), sdp), node)
	}
	request("INVITE", 1, caller.sdp(t))
	invite := await(carrier, "^INVITE sip:"+number)
	for ; !callee.accepts(invite); invite = await(carrier, "^INVITE sip:"+number) {
		reply(invite, "488 Not Acceptable Here", "")
	}
	reply(invite, "200 OK", callee.sdp(t))
	answer := await(customer, `(?s)^SIP/2.0 200.*`+number)
	if !caller.accepts(answer) {
		t.Fatalf("the answer lacks %s:\n%s", caller.format.Codec, answer)
	}
	uri, to = regexp.MustCompile(`Contact: <(.*?)>`).FindStringSubmatch(answer)[1], headerLines(answer, "To")
	request("ACK", 1, "")
	return func() {
		request("BYE", 2, "")
		reply(await(carrier, "(?s)^BYE .*"+number), "200 OK", "")
		await(customer, `(?s)^SIP/2.0 200.*`+number+`.*BYE`)
	}
}

// TestEveryPairOfCodecs passes recorded speech in both directions between every two codecs. The last call has a poor
// network.
func TestEveryPairOfCodecs(t *testing.T) {
	said, err := speech.Recorded(codec.NarrowRate)
	succeeds(t, err)
	said = said[:15*codec.NarrowRate/2]
	var pairs [][2]codec.ID
	var packets [codec.End][][]byte
	for a := codec.PCMA; a < codec.End; a++ {
		packets[a] = packetsOf(sdp.DefaultFormat(a), said)
		for b := a + 1; b < codec.End; b++ {
			pairs = append(pairs, [2]codec.ID{a, b})
		}
	}
	pairs = append(pairs, [2]codec.ID{codec.G729, codec.PCMA})

	l := newLab(t, "100", "")
	customer, carrier := openSocket(t, customerIP, 5060), openSocket(t, carrierIP, carrierPort)
	var parties []*speaker
	var hangUps []func()
	for n, pair := range pairs {
		caller := &speaker{format: sdp.DefaultFormat(pair[0]), packets: packets[pair[0]], conn: openSocket(t, customerIP, 0), poor: n == len(pairs)-1}
		callee := &speaker{format: sdp.DefaultFormat(pair[1]), packets: packets[pair[1]], conn: openSocket(t, carrierIP, 0), poor: caller.poor}
		node := netip.AddrPortFrom(netip.MustParseAddr(l.nodes[n%len(l.nodes)].ip), 5060)
		parties, hangUps = append(parties, caller, callee), append(hangUps, connectSpeakers(t, customer, carrier, node, n, caller, callee))
	}
	var talking sync.WaitGroup
	for _, p := range parties {
		talking.Go(p.talk)
	}
	talking.Wait()
	for _, hangUp := range hangUps {
		hangUp()
	}
	for i, p := range parties {
		score := speech.ScoreCall(said, p.decode(t))
		if t.Logf("%s to %s: STOI %.2f, %d packets", parties[i^1].format.Codec, p.format.Codec, score, len(p.heard)); score < 0.75 {
			t.Errorf("%s to %s is not intelligible", parties[i^1].format.Codec, p.format.Codec)
		}
	}
	within(t, 10*time.Second, "the CDRs name both codecs", func() (bool, string) {
		out := l.must("cdr", "search", "--output", "json")
		return strings.Count(out, `"caller_codec"`) == len(pairs), out
	})
}
