package trace

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/sip/h323/pdu"
)

// h323Call returns the recorded messages of a call that arrives by H.323, with H.245 on its own connection, and leaves
// by SIP.
func h323Call(t *testing.T) []Message {
	ring, at := New(Config{Dir: t.TempDir()}), time.Now()
	record := func(way Direction, transport, local, peer string, raw []byte) {
		at = at.Add(time.Second)
		ring.Record(Message{
			At: at, Direction: way, Transport: transport, Dialog: "a", Raw: raw,
			Local: netip.MustParseAddrPort(local), Peer: netip.MustParseAddrPort(peer),
		})
	}
	packet := func(m interface{ Encode() ([]byte, error) }) []byte {
		payload, err := m.Encode()
		if err != nil {
			t.Fatal(err)
		}
		return pdu.Packet(payload)
	}
	signal := func(way Direction, m *pdu.Message) {
		m.Reference, m.FromCallee = 1, way == Out
		record(way, H323, "192.0.2.1:1720", "192.0.2.7:40000", packet(m))
	}
	signal(In, &pdu.Message{Type: pdu.Setup, Called: pdu.Number{Digits: "4420"}})
	record(Out, "udp", "192.0.2.1:5060", "192.0.2.9:5060", []byte("INVITE sip:4420@x SIP/2.0\r\nCall-ID: b\r\n\r\n"))
	signal(Out, &pdu.Message{Type: pdu.Connect, ControlAddress: netip.MustParseAddrPort("192.0.2.1:33000")})
	record(In, H245, "192.0.2.1:33000", "192.0.2.7:40001", packet(&pdu.Control{Kind: pdu.UserInput, Digits: "987"}))
	signal(In, &pdu.Message{Type: pdu.Information, Keypad: "987"})
	signal(In, &pdu.Message{Type: pdu.Facility, Tunnelling: true, Control: []pdu.Control{{Kind: pdu.UserInput, Digits: "987"}}})
	record(In, H323, "192.0.2.1:1720", "192.0.2.7:40000", pdu.Packet([]byte("junk 987")))
	ring.Save(roomy)
	return find(t, New(ring.cfg), Query{CallIDs: []string{"a", "b"}})
}

func TestH323Ladder(t *testing.T) {
	var got strings.Builder
	if err := Ladder(&got, h323Call(t)); err != nil {
		t.Fatal(err)
	}
	const want = `         192.0.2.7:40000             192.0.2.1:1720              192.0.2.9:5060
   0.000 |-- Setup ----------------->|                           |
   1.000 |                           |-- INVITE ---------------->|
   2.000 |<- Connect ----------------|                           |
   3.000 |-- UserInput ------------->|                           |
   4.000 |-- Information ----------->|                           |
   5.000 |-- Facility (UserInput) -->|                           |
   6.000 |-- malformed ------------->|                           |
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}

func TestH323DigitsAreMasked(t *testing.T) {
	messages := h323Call(t)
	var text, capture strings.Builder
	if err := errors.Join(Text(&text, messages), PCAP(&capture, messages)); err != nil {
		t.Fatal(err)
	}
	if strings.Count(text.String(), "***") != 3 || strings.Contains(capture.String(), "987") {
		t.Errorf("the messages were masked as\n%s", &text)
	}
}

// The segments of one direction follow each other without a gap, or an analyser would not decode them.
func TestH323Segments(t *testing.T) {
	messages, sent := h323Call(t), map[flow]uint32{}
	setup, connect, information := segment(&messages[0], sent), segment(&messages[2], sent), segment(&messages[4], sent)
	const ipHeader, seqAt, ackAt, headers = 20, 24, 28, 40
	next := uint32(1 + len(messages[0].Raw))
	if ack, seq := binary.BigEndian.Uint32(connect[ackAt:]), binary.BigEndian.Uint32(information[seqAt:]); ack != next || seq != next {
		t.Errorf("after the Setup, the acknowledgement is %d and the next segment begins at %d, want %d", ack, seq, next)
	}
	pseudo := sum(uint32(len(setup)-ipHeader+protocolTCP), setup[12:ipHeader])
	if !bytes.Equal(setup[headers:], messages[0].Raw) || sum(uint32(pseudo), setup[ipHeader:]) != 0xffff {
		t.Errorf("the segment %x has a wrong payload or checksum", setup)
	}
}
