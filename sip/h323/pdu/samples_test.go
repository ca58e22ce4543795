package pdu

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// payload is one message on the wire.
type payload struct {
	origin string
	kind   string // "q931", "h245" or "ras"
	data   []byte
	sent   any // the value from which a sample was encoded; nil for a captured message
}

// decode returns a *Message, a Control or a *RAS.
func (p payload) decode() (any, error) {
	switch p.kind {
	case "q931":
		return Decode(p.data)
	case "h245":
		return DecodeControl(p.data)
	}
	return DecodeRAS(p.data)
}

// captured returns the messages in testdata/captures. Each file holds one real call, with one message on each line: its
// kind, a space, and its payload in hexadecimal without the TPKT header. In the calls that went through the switch, a
// third field names the direction. Lines that start with # are comments.
func captured(t testing.TB) (all []payload) {
	names, _ := filepath.Glob("testdata/captures/*.txt")
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(text), "\n") {
			if line == "" || line[0] == '#' {
				continue
			}
			kind, digits, _ := strings.Cut(line, " ")
			digits, _, _ = strings.Cut(digits, " ")
			data, err := hex.DecodeString(digits)
			if err != nil || kind != "q931" && kind != "h245" && kind != "ras" {
				t.Fatalf("%s:%d: the line must be q931, h245 or ras, and hexadecimal digits", name, i+1)
			}
			all = append(all, payload{origin: fmt.Sprintf("%s:%d", name, i+1), kind: kind, data: data})
		}
	}
	if len(all) == 0 {
		t.Fatal("testdata/captures holds no message")
	}
	return all
}

// samples returns every kind of message that can be sent, with every field in use at least once.
func samples(t testing.TB) (all []payload) {
	add := func(kind string, name fmt.Stringer, sent any, encode func() ([]byte, error)) {
		data, err := encode()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, payload{fmt.Sprintf("sample %d (%v)", len(all), name), kind, data, sent})
	}
	for _, m := range sampleMessages() {
		add("q931", m.Type, m, m.Encode)
	}
	for _, c := range sampleControls() {
		add("h245", c.Kind, c, c.Encode)
	}
	for _, r := range sampleRAS() {
		add("ras", r.Kind, r, r.Encode)
	}
	return all
}

var (
	callID, conferenceID = GUID{1, 2, 3, 15: 4}, GUID{5, 6, 7, 15: 8}

	here  = netip.MustParseAddrPort("192.0.2.1:1720")
	there = netip.MustParseAddrPort("[2001:db8::2]:1721")
	rtp   = netip.MustParseAddrPort("192.0.2.1:20000")
	rtcp  = netip.MustParseAddrPort("[2001:db8::1]:20001")

	formats = []Format{
		{Codec: PCMU, Milliseconds: 20}, {Codec: PCMA, Milliseconds: 256}, {Codec: G722, Milliseconds: 30},
		{Codec: G723, Milliseconds: 60, SilenceSuppression: true}, {Codec: G729, Milliseconds: 10}, {Codec: G729A, Milliseconds: 20},
		{Codec: G729B, Milliseconds: 40}, {Codec: G729AB, Milliseconds: 60}, {Codec: GSM, Milliseconds: 40},
		{Codec: T38, Fax: Fax{Version: 1, MaxBitRate: 14400, MaxBuffer: 200, MaxDatagram: 72}},
	}
)

func sampleMessages() (all []*Message) {
	var proposals []Channel
	for i, f := range formats {
		proposals = append(proposals,
			Channel{Number: uint16(2*i + 1), Session: 1, Format: f, RTCP: rtcp},
			Channel{Number: uint16(2*i + 2), Session: 1, Format: f, Reverse: true, RTP: rtp, RTCP: rtcp})
	}
	all = []*Message{
		{
			Type: Setup, CallID: callID, ConferenceID: conferenceID, Name: "Ann Lee", Alias: "网关 1", Source: here, Destination: there,
			Called: Number{Digits: "8613800138000", International: true}, Calling: Number{Digits: "*21#"},
			FastStart: proposals, MediaWaitForConnect: true, Hops: 31, Tunnelling: true, Control: sampleControls()[:3], Progress: 3,
		},
		{Type: Setup, CallID: callID, Calling: Number{Digits: "442079460001", International: true, Restricted: true}, ControlAddress: here},
		{Type: Setup, CallID: callID, Called: Number{Digits: strings.Repeat("9", 128)}, Calling: Number{Restricted: true}},
		{Type: Connect, CallID: callID, ConferenceID: conferenceID, Name: "Bob"},
		{Type: ReleaseComplete, CallID: callID, Cause: 17, Tunnelling: true, Control: []Control{{Kind: EndSession}}},
		{Type: Facility, CallID: callID, Forwarded: true},
		{Type: Information, CallID: callID, Keypad: "1*#A!"},
		{Type: Status, CallID: callID, Cause: 30, State: 10},
		{Type: StatusEnquiry, CallID: callID}, {Type: SetupAcknowledge, CallID: callID}, {Type: Notify, CallID: callID},
	}
	for _, kind := range []Type{CallProceeding, Alerting, Progress, Connect, Facility} {
		all = append(all,
			&Message{Type: kind, CallID: callID, FastStart: proposals[:2], Tunnelling: true, Progress: 8},
			&Message{Type: kind, CallID: callID, FastStartRefused: true, ControlAddress: there})
	}
	for _, c := range sampleControls() {
		all = append(all, &Message{Type: Facility, Tunnelling: true, Control: []Control{c}})
	}
	for i, m := range all {
		m.Reference, m.FromCallee = uint16(32767-i), m.Type != Setup
	}
	return all
}

func sampleControls() []Control {
	number := Channel{Number: 65535}
	all := []Control{
		{Kind: Capabilities, Sequence: 1, Formats: formats, Events: 101, UserInput: true},
		{Kind: MasterSlave, TerminalType: 60, Random: 1<<24 - 1}, {Kind: MasterSlave, TerminalType: 60, Random: 5},
		{Kind: Capabilities, Sequence: 2, Formats: formats[:1], UserInput: true}, {Kind: Capabilities, Sequence: 255, Empty: true},
		{Kind: MasterSlaveAck, Master: true}, {Kind: MasterSlaveAck}, {Kind: MasterSlaveReject},
		{Kind: CapabilitiesAck, Sequence: 3}, {Kind: CapabilitiesReject, Sequence: 4}, {Kind: SendCapabilities},
		{Kind: OpenChannel, Channel: Channel{Number: 1, Session: 3, Format: Format{Codec: T38, Fax: Fax{LocalTCF: true, FEC: true}}}},
		{Kind: OpenChannelAck, Channel: Channel{Number: 1, Session: 1, RTP: rtp, RTCP: rtcp}}, {Kind: OpenChannelAck, Channel: number},
		{Kind: OpenChannelReject, Channel: number}, {Kind: OpenChannelReject, Channel: number, Conflict: true},
		{Kind: CloseChannel, Channel: number}, {Kind: CloseChannelAck, Channel: number},
		{Kind: RequestCloseChannel, Channel: number}, {Kind: RequestCloseChannelAck, Channel: number},
		{Kind: RequestMode, Sequence: 5, Formats: formats[6:]},
		{Kind: RequestMode, Formats: []Format{{Codec: PCMU}, {Codec: PCMA}, {Codec: G722}, {Codec: G723}, {Codec: G729}, {Codec: G729A}}},
		{Kind: RequestMode, Formats: []Format{{Codec: G723, SilenceSuppression: true}}},
		{Kind: RequestModeAck, Sequence: 6}, {Kind: RequestModeReject, Sequence: 7},
		{Kind: RoundTrip, Sequence: 8}, {Kind: RoundTripResponse, Sequence: 9},
		{Kind: UserInput, Digits: "12#"}, {Kind: UserInput, Digits: "D", Milliseconds: 160}, {Kind: EndSession},
		{Kind: NotSupported, Raw: []byte{0x0a, 0x00}}, // returns a maintenanceLoopRequest
	}
	for i, f := range formats {
		all = append(all, Control{Kind: OpenChannel, Channel: Channel{Number: uint16(i + 1), Session: 1, Format: f, RTCP: rtcp}})
	}
	return all
}

func sampleRAS() []*RAS {
	hash := bytes.Repeat([]byte{0xa5}, 16)
	tokens := []Token{
		{Method: CAT, Sender: "gw1", Time: 1800000000, Random: 200, Hash: hash},
		{Method: HMAC, Sender: "gw1", Receiver: "gk", Time: 1800000000, Random: 1 << 30, Hash: hash[:12]},
		{Method: SimpleMD5, Sender: "gw1", Time: 1800000000, Hash: hash},
	}
	signed, aliases, both := tokens[1:2], []string{"gw1", "4420"}, []netip.AddrPort{here, there}
	all := []*RAS{
		{Kind: GRQ, Gatekeeper: "gk", Aliases: aliases, Address: here, Methods: []Method{HMAC, CAT, SimpleMD5}},
		{Kind: GCF, Gatekeeper: "gk", Address: there, Methods: []Method{CAT}}, {Kind: GCF, Address: here},
		{Kind: GRJ, Reason: "terminalExcluded"},
		{Kind: RRQ, Gatekeeper: "gk", Aliases: aliases, Address: here, Signalling: both, Lifetime: 3600, Tokens: tokens, Product: "Tandem"},
		{Kind: RRQ, Endpoint: "e1", Address: here, KeepAlive: true, Product: "Tandem"},
		{Kind: RCF, Gatekeeper: "gk", Endpoint: "e1", Signalling: both[:1], Alternates: both, Lifetime: 60, Tokens: signed},
		{Kind: URQ, Gatekeeper: "gk", Endpoint: "e1", Aliases: aliases, Signalling: both, Tokens: tokens},
		{Kind: UCF, Tokens: signed}, {Kind: DCF, Tokens: signed}, {Kind: IACK, Tokens: signed}, {Kind: RAC, Tokens: signed},
		{
			Kind: ARQ, Gatekeeper: "gk", Endpoint: "e1", Aliases: aliases, Called: "8613800138000", Source: here, Destination: there,
			CallID: callID, ConferenceID: conferenceID, Reference: 7, Answering: true, Bandwidth: 1280, Tokens: tokens,
		},
		{Kind: ACF, Destination: here, Bandwidth: 1280, Tokens: signed},
		{Kind: BRQ, Endpoint: "e1", CallID: callID, ConferenceID: conferenceID, Reference: 7, Bandwidth: 160, Tokens: tokens},
		{Kind: BCF, Bandwidth: 160, Tokens: signed},
		{Kind: DRQ, Gatekeeper: "gk", Endpoint: "e1", CallID: callID, ConferenceID: conferenceID, Reference: 7, Answering: true, Tokens: tokens},
		{Kind: IRQ, CallID: callID, Reference: 7},
		{Kind: IRR, Endpoint: "e1", Address: here, Signalling: both, Aliases: aliases, NeedResponse: true, Tokens: tokens},
		{Kind: IRR, Endpoint: "e1", Address: here, CallID: callID, Reference: 7},
		{Kind: RIP, Delay: 2000}, {Kind: RAI, Endpoint: "e1"},
	}
	for kind, reasons := range [][]string{
		RRJ: {"securityDenial", "fullRegistrationRequired", "invalidCallSignalAddress", "resourceUnavailable"},
		URJ: {"securityDenial", "notCurrentlyRegistered"}, ARJ: {"securityDenial", "callerNotRegistered"},
		BRJ: {"securityDenial", "notBound"}, DRJ: {"securityDenial", "notRegistered"},
	} {
		for _, reason := range reasons {
			all = append(all, &RAS{Kind: RASKind(kind), Reason: reason, Tokens: signed})
		}
	}
	for i, r := range all {
		r.Sequence = uint16(65535 - i)
	}
	return all
}
