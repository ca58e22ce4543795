package call

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media/sdp"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// stage simulates a call between two parties that follow their SDP. The call's owner dies once.
type stage struct {
	*world
	late, reliable bool
	ringsFirst     bool   // a 180 comes before the early media
	pracks         bool   // the caller requires reliable responses
	rseq           uint32 // RSeq that the caller acknowledged last
	first          int    // status with which the first gateway rejects the call, if it does

	mu      sync.Mutex // guards the next five fields
	at, n   int        // the event after which the owner dies, and the number of events so far
	died    string     // the event after which the owner died
	ears    map[netip.Addr]*ear
	lost    []string
	dead    atomic.Bool
	changes int
}

// ear is the media state of one party.
type ear struct {
	version string         // o= line of the newest SDP that the party accepted
	body    string         // the rest of that SDP
	to      netip.AddrPort // where the party sends RTP
	port    int            // where the party receives RTP
	heard   int
	newest  uint16          // newest sequence number received
	voices  map[[4]byte]int // packets received per speaker; the zero key is a sound that we play
	seen    map[string]bool // INVITEs received, by branch
	conns   map[int]net.PacketConn
}

func perform(t *testing.T, at int, story func(*stage)) *stage {
	s := &stage{world: newWorld(t, "10"), at: at, ears: map[netip.Addr]*ear{}}
	for _, p := range []*phone{s.caller, s.one, s.two} {
		s.ears[p.addr.Addr()] = &ear{port: 40000, voices: map[[4]byte]int{}, seen: map[string]bool{}, conns: map[int]net.PacketConn{}}
	}
	s.takeOrders()
	s.cast()
	s.lose(s.pass)
	s.ledger.watch(s.dead.Load, func(kind core.Kind) { s.event(fmt.Sprint("commit of ", kind)) })
	stop := s.speak()
	story(s)
	stop()
	s.over()
	if t.Failed() {
		t.Logf("died behind %s\n%s", s.died, s.net.transcript())
	}
	return s
}

// miss notes something that was lost.
func (s *stage) miss(format string, args ...any) {
	s.t.Helper()
	text := fmt.Sprintf(format, args...)
	s.mu.Lock()
	s.lost = append(s.lost, text)
	s.mu.Unlock()
	s.t.Error(text)
}

// event counts one moment of the call, and kills the owner if this is the moment chosen for its death.
func (s *stage) event(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dead.Load() {
		return
	}
	if s.n++; s.n == s.at {
		s.died = what
		s.dead.Store(true)
	}
}

// pass decides whether the network delivers a packet. A dead node neither sends nor receives.
func (s *stage) pass(from, to netip.AddrPort, raw []byte) bool {
	if s.dead.Load() {
		return true
	}
	if raw[0] >= 0x80 {
		return false
	}
	line, _, _ := strings.Cut(string(raw), "\r\n")
	line = strings.TrimPrefix(strings.TrimSuffix(line, " SIP/2.0"), "SIP/2.0 ")
	line, _, _ = strings.Cut(line, " sip:")
	_, cseq, _ := strings.Cut(string(raw), "CSeq: ")
	cseq, _, _ = strings.Cut(cseq, "\r\n")
	who := map[string]string{callerAddr: "caller", gwOneAddr: "gw1", gwTwoAddr: "gw2"}
	if s.ears[to.Addr()] != nil {
		s.hear(to.Addr(), raw)
		s.event(fmt.Sprintf("%s (%s) to %s", line, cseq, who[to.String()]))
	} else {
		s.event(fmt.Sprintf("%s (%s) from %s", line, cseq, who[from.String()]))
	}
	return false
}

// hear reads the SDP of a message like a strict peer. It ignores the SDP in a retransmitted request, and an SDP that
// has changed without a new version (RFC 3264 section 8).
func (s *stage) hear(who netip.Addr, raw []byte) {
	head, body, _ := strings.Cut(string(raw), "\r\n\r\n")
	if body == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.ears[who]
	if _, branch, _ := strings.Cut(head, ";branch="); !strings.HasPrefix(head, "SIP/2.0") {
		branch, _, _ = strings.Cut(branch, "\r\n")
		if e.seen[branch] {
			return
		}
		e.seen[branch] = true
	}
	version := strings.Fields(body[strings.Index(body, "o="):])[2]
	rest := strings.Replace(body, " "+version+" ", " ", 1)
	if version == e.version && rest != e.body {
		s.lost = append(s.lost, fmt.Sprintf("SDP for %s changed without a new version:\n%s\n%s", who, e.body, rest))
		return
	}
	d, err := sdp.Parse([]byte(body))
	if err != nil {
		s.lost = append(s.lost, err.Error())
		return
	}
	audio, _ := d.Audio()
	e.version, e.body, e.to = version, rest, audio.RTP
}

// mediaAt returns a party's media address. Some gateways use a different media server for each call, and switch to yet
// another during the call.
func mediaAt(party netip.Addr, port int) netip.AddrPort {
	ip := party.As4()
	public := [4]byte{198, 51, 10*ip[1] + ip[3], byte(port / 1000)}
	return netip.AddrPortFrom(netip.AddrFrom4(public), uint16(port))
}

// speak makes each party send RTP from its own media address to the address in the SDP that it received.
func (s *stage) speak() (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	for who, e := range s.ears {
		for _, port := range []int{40000, 41000, 42000} {
			conn, err := s.net.listen(mediaAt(who, port))
			s.check(err)
			e.conns[port] = conn
			wg.Go(func() {
				b := make([]byte, 2000)
				for {
					if _, _, err := conn.ReadFrom(b); err != nil {
						return
					}
					s.mu.Lock()
					if e.port == port {
						e.heard++
						e.take(b)
					}
					s.mu.Unlock()
				}
			})
		}
		wg.Go(func() {
			for n := 20000 / uint16(who.As4()[1]*who.As4()[3]); ; n++ { // each party starts lower than the one before
				packet := append([]byte{0x80, 8, byte(n >> 8), byte(n), 0, 0, 0, 0, 0, 0, 0, 7}, make([]byte, 160)...)
				copy(packet[12:], who.AsSlice())
				s.mu.Lock()
				conn, to := e.conns[e.port], e.to
				s.mu.Unlock()
				if to.IsValid() && !to.Addr().IsUnspecified() {
					_, _ = conn.WriteTo(packet, net.UDPAddrFromAddrPort(to))
				}
				select {
				case <-done:
					return
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
	}
	return func() {
		close(done)
		for _, e := range s.ears {
			for _, conn := range e.conns {
				s.noError(conn.Close())
			}
		}
		wg.Wait()
	}
}

// take counts a received packet under the party that sent it. Like some phones, it drops a packet with an earlier
// sequence number, whatever its SSRC.
func (e *ear) take(packet []byte) {
	sequence, who := uint16(packet[2])<<8|uint16(packet[3]), [4]byte{}
	if [4]byte(packet[8:]) == [4]byte{0, 0, 0, 7} {
		who = [4]byte(packet[12:])
	}
	if e.newest == 0 || int16(sequence-e.newest) > 0 {
		e.newest = sequence
		e.voices[who]++
	}
}

// wait lets time pass. If the owner dies meanwhile, a new owner takes over shortly afterwards.
func (s *stage) wait(d time.Duration) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		pause(5 * time.Millisecond)
		if s.dead.Load() {
			s.inherit()
		}
	}
}

// inherit performs the node failover.
func (s *stage) inherit() {
	s.node.stop()
	s.ledger.must(s.t, &calls.Beat{}) // a real node sends one every second, so the time before its death is not an outage
	pause(150 * time.Millisecond)
	s.ledger.forget()
	s.dead.Store(false)
	s.mu.Lock()
	s.at = 0
	s.mu.Unlock()
	s.start()
	s.t.Cleanup(s.node.stop)
	s.adoptAll()
	s.ledger.mu.Lock()
	incarnation, _ := s.ledger.state.Members.Member("n1")
	left := s.ledger.state.Calls.Orphans("n1", incarnation.Incarnation)
	s.ledger.mu.Unlock()
	for _, o := range left {
		s.node.control.Orphan(o, logTime())
	}
}

// until waits for a condition that must become true within the time of a node failover and a retransmission.
func (s *stage) until(what string, happened func() bool) {
	s.t.Helper()
	for range 1200 {
		if happened() {
			return
		}
		s.wait(5 * time.Millisecond)
	}
	s.miss("%s did not happen", what)
}

// callee is the party that answers.
func (s *stage) callee() *phone {
	if s.first != 0 {
		return s.two
	}
	return s.one
}

// cast sets up the parties' media and makes them accept session changes.
func (s *stage) cast() {
	for _, p := range []*phone{s.caller, s.one, s.two} {
		p.mu.Lock()
		p.sdp = sdpAt(mediaAt(p.addr.Addr(), 40000).String(), 40000, 1)
		p.invite = s.answerer(p)
		p.refreshes = func(req *sip.Request) *sip.Response {
			res := req.Response(200, "")
			res.Headers.Add("Contact", "<"+p.Contact("party", sip.UDP)+">")
			if len(req.Body) > 0 {
				res.SetBody(sipbody.SDP, []byte(p.sdp))
			}
			return res
		}
		p.mu.Unlock()
	}
}

// ring sets up the call.
func (s *stage) ring(status int, early bool) {
	s.t.Helper()
	var change []func(*sip.InviteSpec)
	if s.late {
		s.caller.ackBody = s.caller.sdp
		change = append(change, func(spec *sip.InviteSpec) { spec.Body, spec.ContentType = nil, "" })
	}
	if s.reliable {
		change = append(change, inviteHeader("Supported", "100rel"))
	}
	if s.pracks {
		change = append(change, inviteHeader("Require", "100rel"))
	}
	s.caller.call("4420", change...)
	if s.first != 0 {
		s.until("INVITE to the first gateway", func() bool { return s.one.count(sip.INVITE) > 0 })
		s.one.says(s.first, false)
	}
	callee := s.callee()
	s.until("INVITE", func() bool { return callee.count(sip.INVITE) > 0 })
	if s.ringsFirst {
		callee.says(180, false)
		s.wait(time.Second)
	}
	if !s.reliable {
		callee.says(status, early)
	}
	for range 5 {
		if s.reliable && callee.count(sip.PRACK) == 0 {
			callee.says(status, early, reliably("1"))
		}
		s.wait(t1)
		s.acknowledge()
	}
	callee.says(200, !s.reliable)
	s.until("200", func() bool { return slices.Contains(s.caller.statuses(), 200) })
	s.voice("after the answer")
}

// acknowledge makes the caller send its PRACKs. If the first PRACK answers an offer, the ACK carries no answer.
func (s *stage) acknowledge() {
	p := s.caller
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, res := range p.gotten {
		rseq, _ := res.Reliable()
		if rseq <= s.rseq {
			continue
		}
		if s.rseq = rseq; rseq == 1 {
			var err error
			p.dialog, err = sip.NewClientDialog(p.out, res)
			s.check(err)
		}
		req, err := p.dialog.Prack(res)
		s.check(err)
		if p.ackBody != "" {
			req.SetBody(sipbody.SDP, []byte(p.ackBody))
			p.ackBody = ""
		}
		_, err = p.Endpoint.Request(req, sip.Options{}, nil)
		s.check(err)
	}
}

// answerer answers re-INVITEs.
func (s *stage) answerer(p *phone) func(*sip.Request, *sip.ServerTx) {
	return func(req *sip.Request, tx *sip.ServerTx) {
		if req.ToTag == "" {
			return
		}
		res := p.state(req).response(200)
		res.SetBody(sipbody.SDP, []byte(p.sdp))
		p.reply(tx, res)
	}
}

// voice checks that both parties hear each other, some time after the last node failover.
func (s *stage) voice(when string) {
	s.t.Helper()
	s.wait(time.Second)
	ends := [2]*ear{s.ears[s.caller.addr.Addr()], s.ears[s.callee().addr.Addr()]}
	s.mu.Lock()
	ends[0].heard, ends[1].heard = 0, 0
	s.mu.Unlock()
	pause(time.Second)
	s.mu.Lock()
	a, b := ends[0].heard, ends[1].heard
	s.mu.Unlock()
	if a < 48 || b < 48 {
		s.miss("voice %s: the caller hears %d of 50 packets, the callee %d", when, a, b)
	}
}

// change makes a party move its media to another port.
func (s *stage) change(p *phone, by sip.Method, port int) {
	s.t.Helper()
	s.changes++
	body := sdpAt(mediaAt(p.addr.Addr(), port).String(), port, 1+s.changes)
	s.asks(p, by, body)
	s.listensAt(p, port)
	s.voice(fmt.Sprintf("after the %s", by))
}

// asks sends an offer, and expects an answer.
func (s *stage) asks(p *phone, by sip.Method, body string) {
	s.t.Helper()
	p.mu.Lock()
	if body != "" {
		p.sdp = body
	}
	p.mu.Unlock()
	before := len(p.answers())
	p.asks(by, body)
	s.until(fmt.Sprintf("answer to the %s", by), func() bool { return len(p.answers()) > before })
	if got := p.answers(); len(got) > 0 && got[len(got)-1].Status != 200 {
		s.miss("the %s got %d", by, got[len(got)-1].Status)
	}
}

// hold has a party put the other one on hold for a while.
func (s *stage) hold(p *phone) {
	s.t.Helper()
	s.changes++
	s.asks(p, sip.INVITE, strings.Replace(sdpAt(mediaAt(p.addr.Addr(), 40000).String(), 40000, 1+s.changes), "sendrecv", "inactive", 1))
	s.wait(time.Second)
}

// bye ends the call.
func (s *stage) bye(p *phone) {
	s.t.Helper()
	if s.caller.byes+s.callee().byes > 0 {
		s.miss("the call was dropped")
		return
	}
	other := s.caller
	if p == s.caller {
		other = s.callee()
	}
	p.sendBye()
	s.until("200 to the BYE", func() bool { return p.byeStatus() == 200 })
	s.until("BYE to the other side", func() bool { return other.count(sip.BYE) > 0 })
	s.wait(time.Second)
	s.nothingLost()
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	if n := len(s.ledger.cdrs); n != 1 {
		s.t.Errorf("%d CDRs", n)
	}
}

func (s *stage) listensAt(p *phone, port int) {
	s.mu.Lock()
	s.ears[p.addr.Addr()].port = port
	s.mu.Unlock()
}

func (s *stage) nothingLost() {
	s.mu.Lock()
	lost := s.lost
	s.mu.Unlock()
	if len(lost) > 0 {
		s.t.Error(lost)
	}
}
