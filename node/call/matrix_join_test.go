package call

import (
	"bytes"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/fsm/sounds"
	"tandem/media/codec"
	"tandem/media/record"
	"tandem/sip/h323"
	"tandem/sip/siptest"
)

// The numbers at which the parties of the matrix are called.
const numberA, numberB = "4421", "4420"

// noticeTones has the frequency that replaces the words of the recording announcement in each language.
var noticeTones = map[string]int{"recorded": 1000, "de.recorded": 1250, "fr.recorded": 1500}

const noticeLength = 200 * time.Millisecond

// matrixCall runs one cell of the matrix.
type matrixCall struct {
	*world
	matrixCell
	a, b    *matrixParty
	address netip.AddrPort // of the node
	step    string

	recorder  *recorder
	restarted time.Time // copies from before this time need not continue

	mu         sync.Mutex
	transcript []string
	taps       []*matrixTap
}

// matrixTap is a recording with the decoders of its two channels.
type matrixTap struct {
	*record.Tap
	decoders [2][codec.End]codec.Decoder
}

func newMatrixCall(t *testing.T, c matrixCell) *matrixCall {
	m := &matrixCall{world: newEmptyWorld(t, "10"), matrixCell: c, address: netipAddr(nodeAddr)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("signalling:\n" + strings.Join(m.transcript, "\n"))
		}
	})
	m.lose(func(from, to netip.AddrPort, raw []byte) bool {
		if to.Port() == 5060 {
			line, _, _ := bytes.Cut(raw, []byte("\r\n"))
			_, body, _ := bytes.Cut(raw, []byte("\r\n\r\n"))
			m.log("%s>%s %s  %s", from.Addr(), to.Addr(), line, bytes.ReplaceAll(body, []byte("\r\n"), []byte(" | ")))
		}
		return false
	})
	m.tcp.lookUp = func(peer netip.AddrPort, _ bool) (o h323.Options) {
		if isB := peer.Addr() == calleePort.Addr(); isB && m.has("b-rtp") || !isB && m.has("a-rtp") {
			o.DTMF = h323.DTMFEvents
		}
		return o
	}
	m.net.queue = 64 // allocating long queues would take much of the time of a cell
	m.open(m.configure)
	m.takeOrders()
	for id, number := range map[string]string{"gw1": numberB, "gw2": numberA} {
		g, _ := m.ledger.state.Directory.RoutingGateway(id)
		g.Prefixes = []string{number}
		m.put(&g)
	}
	if m.has("recorded language") {
		m.set("RECORDING_PERCENT", "100")
		m.set("RECORDING_ANNOUNCEMENT", "both")
	}
	if m.has("recorded language notices") {
		for id, hz := range noticeTones {
			audio := codec.PCMA.NewEncoder(codec.NarrowRate, noticeLength).Encode(nil, siptest.Tone(hz, noticeLength))
			m.put(&sounds.Sound{ID: id, Audio: string(audio)})
		}
	}
	m.addReceiver()
	if m.has("callback blind attended") {
		m.a = m.newParty("a", "b", "gw2", gwTwoAddr)
	} else {
		m.a = m.newParty("a", "b", "", callerAddr)
	}
	m.b = m.newParty("b", "a", "gw1", gwOneAddr)
	return m
}

// configure completes the configuration of each node that serves the call.
func (m *matrixCall) configure(c *Config) {
	c.Recorder, c.Shards = m, 1
	addresses := map[string]string{"a-browser": callerAddr, "b-browser": gwOneAddr}
	if m.has("callback blind attended") {
		addresses["a-browser"] = gwTwoAddr
	}
	for feature, address := range addresses {
		if m.has(feature) {
			fakeOf(c).browsers = append(fakeOf(c).browsers, netipAddr(address).Addr())
		}
	}
	if ip := m.address.Addr(); ip != nodePort.Addr() {
		fakeOf(c).standIn = func(old netip.Addr) (netip.Addr, bool) { return ip, old != ip }
	}
}

// Start implements Recorder.
func (m *matrixCall) Start(_ core.CallID, _ core.Time, origin time.Time) *record.Tap {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.taps = append(m.taps, &matrixTap{Tap: record.NewTap(origin)})
	return m.taps[len(m.taps)-1].Tap
}

func (m *matrixCall) log(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.transcript = append(m.transcript, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

func (m *matrixCall) put(r core.Record) { m.ledger.must(m.t, &fsm.Put{Record: r}) }

func (m *matrixCall) dial(s signaller, number string) { s.Call("sip:"+number+"@"+nodeAddr, m.address) }

// join connects A and B in the cell's way.
func (m *matrixCall) join() {
	switch m.matrixCell[0] {
	case "direct":
		m.dial(m.a, numberB)
	case "forwarding":
		m.put(&directory.Phone{Number: "4477", Account: "c2", PhoneServices: directory.PhoneServices{ForwardAlways: []string{numberB}}})
		m.dial(m.a, "4477")
	case "forwarded-to-menu":
		m.forwardToMenu()
	case "did":
		g, _ := m.ledger.state.Directory.MappingGateway("in")
		g.Account, g.DeliversDIDs = "v1", true
		m.put(&g)
		m.put(&dids.DID{Number: "4488", Supplier: "v1", Account: "c2", Target: dids.Target{Gateway: "gw1"}})
		m.dial(m.a, "4488")
	case "menu":
		m.put(&menu.Menu{ID: "m", Account: "c2", Steps: []menu.Step{
			{Name: "number", Action: menu.Collect, Say: "enter-number", Digits: 2}, {Name: "dial", Action: menu.Dial, Value: "44{number}"},
		}})
		m.enter(ivr.AccessNumber{Service: ivr.ServiceMenu, Menu: "m"}, numberB[2:])
	case "card":
		m.put(&cards.Batch{ID: "b", Value: 5 * billing.Unit, Currency: "EUR", RateTable: "retail"})
		m.ledger.must(m.t, &cards.Generate{Batch: "b", PINs: []core.Hash{m.ledger.state.Cards.HashPIN(testPIN)}})
		m.ledger.must(m.t, &cards.SetStatus{Batch: "b", Status: cards.Active})
		m.enter(ivr.AccessNumber{Service: ivr.ServiceCards}, testPIN+"#"+numberB+"#")
	case "callback":
		m.ledger.must(m.t, &calls.Originate{
			First: calls.Dial{Account: "c1", Caller: "4930123", Callee: numberA}, Second: calls.Dial{Account: "c2", Caller: "4930123", Callee: numberB},
		})
		m.pickUp(m.a)
	case "blind":
		line := m.consult(m.a, numberA, callerAddr)
		m.refer(line, "sip:"+numberB+"@"+nodeAddr)
		if m.has("early") { // otherwise A stays with the PBX until B answers
			line.HangUp()
		}
	case "replaces":
		m.a.Call(m.consult(m.b, numberB, "10.1.0.2:5060").ReplacesURI(), m.address)
		m.result(m.a, 200)
		return
	case "attended":
		first := m.consult(m.a, numberA, callerAddr)
		m.refer(first, m.consult(m.b, numberB, "10.1.0.2:5060").ReplacesURI())
		return
	}
	m.pickUp(m.b)
}

// enter lets A call an access number and press keys.
func (m *matrixCall) enter(number ivr.AccessNumber, keys string) {
	number.Number, number.Free = "800", true
	m.put(&number)
	m.dial(m.a, number.Number)
	m.await("the access number does not answer", func() bool { return m.a.Status().Connected })
	m.afterAnswer()
	for _, key := range []byte(keys) {
		m.a.press(key, 60*time.Millisecond)
		pause(60 * time.Millisecond)
	}
}

// pickUp lets a party ring and answer.
func (m *matrixCall) pickUp(p *matrixParty) {
	m.await(p.name+" gets no acceptable call", func() bool { return p.Status().Invited })
	early := p == m.b && m.has("early")
	p.Alert(early)
	settle()
	if early {
		m.begin("early media")
		m.hears(m.a, m.b, m.listen())
		m.begin("answer")
	}
	p.Answer()
	m.afterAnswer()
}

// afterAnswer waits until the media has started and any recording announcement is over.
func (m *matrixCall) afterAnswer() {
	pause(140 * time.Millisecond)
	if m.has("recorded language") || m.has("notices") && !m.b.Status().Connected {
		pause(500*time.Millisecond + noticeLength)
	}
}

// consult lets one line of a PBX call a party with that party's codecs and payload types. A is then put on hold.
func (m *matrixCall) consult(p *matrixParty, number, address string) *siptest.Agent {
	g, _ := m.ledger.state.Directory.MappingGateway("in")
	g.AllowTransfer = true
	m.put(&g)
	d := siptest.Device{
		RTP: netip.AddrPortFrom(netipAddr(address).Addr(), 40000), Codecs: p.device.Codecs, FirstDynamic: p.device.FirstDynamic,
		SRTP: m.has("srtp-pass"), NoOffer: m.has(noOffer),
	}
	line := m.newAgent(address, d)
	m.newMedia(d.RTP, 300, line.Stream)
	m.dial(line, number)
	m.pickUp(p)
	m.result(line, 200)
	if p == m.a {
		line.Hold(true)
		m.result(line, 200)
	}
	return line
}

func (m *matrixCall) refer(line *siptest.Agent, uri string) {
	m.begin("transfer")
	line.Refer(uri)
	m.result(line, 202)
}
