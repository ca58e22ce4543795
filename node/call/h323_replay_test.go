package call

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/sip/h323/pdu"
)

// recordedDevice plays the part of one real H.323 stack in a captured call.
type recordedDevice struct {
	w         *world
	host      netip.Addr
	conns     map[string]*streamConn // by kind of message, "q931" or "h245"
	listeners map[string]*streamListener
	reference uint16
	control   netip.AddrPort  // the node's H.245 address
	got       map[string]bool // the names of the messages from the node
}

// decode returns the names of the messages in a payload, and the payload itself if it is a call signalling message.
func (d *recordedDevice) decode(kind string, payload []byte) (names []string, m *pdu.Message) {
	if kind == "h245" {
		control, err := pdu.DecodeControl(payload)
		d.w.check(err)
		return []string{control.Kind.String()}, nil
	}
	m, err := pdu.Decode(payload)
	d.w.check(err)
	for _, control := range m.Control {
		names = append(names, control.Kind.String())
	}
	return append(names, m.Type.String()), m
}

// listen reads everything that the node has sent so far.
func (d *recordedDevice) listen() {
	settle()
	for _, kind := range []string{"q931", "h245"} {
		if l := d.listeners[kind]; l != nil && len(l.conns) > 0 {
			d.conns[kind] = (<-l.conns).(*streamConn)
		}
		for c := d.conns[kind]; c != nil && len(c.in) > 0; {
			payload, err := pdu.ReadPacket(bufio.NewReader(c)) // each write is one packet
			d.w.check(err)
			names, m := d.decode(kind, payload)
			for _, name := range names {
				d.got[name] = true
			}
			if m != nil {
				if d.reference = m.Reference; m.ControlAddress.IsValid() {
					d.control = m.ControlAddress
				}
			}
		}
	}
	if d.conns["h245"] == nil && d.control.IsValid() {
		d.dial("h245", d.control)
	}
}

func (d *recordedDevice) dial(kind string, to netip.AddrPort) {
	conn, err := d.w.tcp.dial(d.host, to)
	d.w.check(err)
	d.conns[kind] = conn.(*streamConn)
}

// say sends a recorded message. A callee's messages get the call reference that the node has chosen this time.
func (d *recordedDevice) say(kind string, payload []byte) {
	_, m := d.decode(kind, payload)
	switch {
	case m == nil:
	case m.Type == pdu.Setup:
		d.dial(kind, nodePort)
	case m.FromCallee:
		binary.BigEndian.PutUint16(payload[2:], d.reference|0x8000)
	}
	if m != nil && m.ControlAddress.IsValid() && d.listeners["h245"] == nil {
		d.listeners["h245"] = d.w.tcp.listen(netip.AddrPortFrom(d.host, m.ControlAddress.Port()))
	}
	if d.conns[kind] == nil {
		d.w.t.Fatalf("there is no %s connection with %s", kind, d.host)
	}
	_, err := d.conns[kind].Write(pdu.Packet(payload))
	d.w.check(err)
}

// TestH323Replay repeats calls that H323Plus ("plus") and ooh323c ("oo") have made through the switch. It sends the
// devices' recorded messages in order, and requires each message of the switch no later than in the capture. The file
// names give the caller, the callee, the way of starting, and the way of carrying H.245.
func TestH323Replay(t *testing.T) {
	files, _ := filepath.Glob("../../sip/h323/pdu/testdata/captures/via-*.txt")
	if len(files) == 0 {
		t.Fatal("no captures found")
	}
	for _, file := range files {
		bubble(t, filepath.Base(file), "10", func(t *testing.T, w *world) {
			text, err := os.ReadFile(file)
			w.check(err)
			w.replay(string(text))
			if cdr := w.ledger.lastCDR(t); cdr.Reason != core.EndNormal || cdr.Answered == 0 {
				t.Errorf("CDR: %+v", cdr)
			}
			w.over()
		})
	}
}

func (w *world) replay(capture string) {
	devices := map[string]*recordedDevice{}
	for name, host := range map[string]netip.Addr{"caller": callerRTP.Addr(), "callee": calleeRTP.Addr()} {
		devices[name] = &recordedDevice{
			w: w, host: host, conns: map[string]*streamConn{}, listeners: map[string]*streamListener{}, got: map[string]bool{},
		}
	}
	in, _ := w.ledger.state.Directory.MappingGateway("in")
	in.Rules.CalleePlan = []directory.Transform{{From: "86", To: "44"}} // the captured calls go to China, but the test has rates only for the United Kingdom
	w.ledger.must(w.t, &fsm.Put{Record: &in})
	sipParty := w.one
	w.one.accepts()
	if strings.Contains(capture, " callee\n") {
		w.speakH323("gw1")
		devices["callee"].listeners["q931"], sipParty = w.tcp.listen(calleePort), w.caller
	}
	if strings.Contains(capture, " caller\n") {
		w.speakH323("")
	} else {
		w.caller.sdp = strings.Replace(w.caller.sdp, "AVP 8", "AVP 8 0", 1)
		w.caller.call("8613800138000")
	}
	for line := range strings.Lines(capture) {
		fields := strings.Fields(line)
		payload, err := hex.DecodeString(fields[1])
		w.check(err)
		name, fromNode := strings.CutPrefix(fields[2], "to-")
		d := devices[name]
		if d.listen(); !fromNode {
			d.say(fields[0], payload)
			continue
		}
		names, _ := d.decode(fields[0], payload)
		for _, want := range names {
			if !d.got[want] {
				w.prompt(sipParty, want)
			}
			if d.listen(); !d.got[want] && want != pdu.Facility.String() {
				w.t.Fatalf("the %s has not received %s, only %v", name, want, d.got)
			}
		}
	}
	settle()
}

// prompt makes the SIP party of a call take the step that leads to an H.323 message.
func (w *world) prompt(p *phone, message string) {
	switch {
	case message == pdu.EndSession.String(), message == pdu.ReleaseComplete.String():
		p.hangUp()
	case p != w.one:
	case message == pdu.Alerting.String():
		p.says(180, false)
	case message == pdu.Connect.String():
		if !strings.Contains(lastOffer(p), "PCMA") {
			p.sdp = strings.NewReplacer("AVP 8", "AVP 0", "8 PCMA", "0 PCMU").Replace(p.sdp)
		}
		p.says(200, true)
	}
}
