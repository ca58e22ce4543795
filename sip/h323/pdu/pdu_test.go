package pdu

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"tandem/sip/h323/internal/per"
)

func diff(want, got any) string {
	return cmp.Diff(want, got, cmpopts.EquateComparable(netip.AddrPort{}), cmpopts.EquateEmpty())
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestSamplesDecodeToTheirValues(t *testing.T) {
	for _, p := range samples(t) {
		if got, err := p.decode(); err != nil {
			t.Errorf("%s: %v", p.origin, err)
		} else if d := diff(p.sent, got); d != "" {
			t.Errorf("%s (-sent +decoded):\n%s", p.origin, d)
		}
	}
}

func TestCapturesDecodeAndTheirPrefixesDoNoHarm(t *testing.T) {
	for _, p := range captured(t) {
		if _, err := p.decode(); err != nil {
			t.Errorf("%s: %v", p.origin, err)
		}
		for p.data = p.data[:len(p.data)-1]; len(p.data) > 0; p.data = p.data[:len(p.data)-1] {
			if _, err := p.decode(); err != nil && !errors.Is(err, ErrMalformed) {
				t.Fatalf("%s: %v does not wrap ErrMalformed", p.origin, err)
			}
		}
	}
}

// q931 returns a message with the elements and, unless u is nil, with H.225.0 data.
func q931(kind Type, elements string, u *uuPDU) []byte {
	b := append([]byte{protocolQ931, 2, 0, 1, byte(kind)}, elements...)
	if u == nil {
		return b
	}
	data := must(userInformationCodec.Encode(&userInformation{H323UUPDU: *u}))
	return append(append(b, elementUserUser, byte((len(data)+1)>>8), byte(len(data)+1), protocolUserASN1), data...)
}

func TestMessagesOfOtherEquipment(t *testing.T) {
	setup := func(b setupBody) *uuPDU {
		b.ProtocolIdentifier = h225Version
		return &uuPDU{H323MessageBody: messageBody{Setup: &b}}
	}
	release := func(reason per.Choice) *uuPDU {
		b := &releaseBody{ProtocolIdentifier: h225Version}
		allocate(&b.Reason).Choice = reason
		return &uuPDU{H323MessageBody: messageBody{ReleaseComplete: b}}
	}
	party := &partyNumber{}
	e164 := allocate(&party.E164Number)
	e164.PublicTypeOfNumber.Choice, e164.PublicNumberDigits = internationalNumber, "4420"
	for name, tt := range map[string]struct {
		kind     Type
		elements string
		u        *uuPDU
		want     Message
	}{
		"no H.225.0 data":  {StatusEnquiry, "", nil, Message{TunnellingUnknown: true}},
		"unknown type":     {0x20, "", nil, Message{TunnellingUnknown: true}},
		"keypad":           {Information, "\x2c\x041a\n\x00", nil, Message{Keypad: "1A", TunnellingUnknown: true}},
		"unsafe display":   {Notify, "\x28\x07\xb1A\r\nnn\x00", nil, Message{Name: "Ann", TunnellingUnknown: true}},
		"another codeset":  {Notify, "\x9e\x28\x01x\x28\x01y\x96\x08\x02\x80\x90", nil, Message{Name: "y", TunnellingUnknown: true}},
		"the first cause":  {ReleaseComplete, "\x08\x03\x00\x80\x91\x08\x02\x80\x90", release(0), Message{Cause: 17}},
		"only a reason":    {ReleaseComplete, "", release(14), Message{Cause: 20}},
		"a future reason":  {ReleaseComplete, "", release(50), Message{Cause: 31}},
		"provisional":      {Facility, "", &uuPDU{H323MessageBody: messageBody{Empty: &per.Null{}}, ProvisionalRespToH245Tunnelling: &per.Null{}}, Message{TunnellingUnknown: true}},
		"a plus":           {Setup, "\x6c\x03\x81+1\x70\x03\x81+2", setup(setupBody{}), Message{Calling: Number{"1", true, false}, Called: Number{"2", true, false}}},
		"not a number":     {Setup, "\x70\x04\x811@x", setup(setupBody{}), Message{}},
		"a number as name": {Setup, "", setup(setupBody{DestinationAddress: []alias{newAlias("+49")}}), Message{Called: Number{"49", true, false}}},
		"numbers as aliases": {Setup, "\x6c\x02\x00\xa0", setup(setupBody{
			SourceAddress: []alias{newAlias("gw"), newAlias("77")}, DestinationAddress: []alias{{PartyNumber: party}},
		}), Message{Alias: "gw", Calling: Number{"77", false, true}, Called: Number{"4420", true, false}}},
	} {
		tt.want.Type, tt.want.Reference = tt.kind, 1
		if got, err := Decode(q931(tt.kind, tt.elements, tt.u)); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if d := diff(&tt.want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}

func allocate[T any](p **T) *T {
	*p = new(T)
	return *p
}

func TestMalformedMessages(t *testing.T) {
	channels := slices.Repeat([]Channel{{Number: 1, Format: formats[0]}}, MaxFastStart+1)
	controls := slices.Repeat([]Control{{Kind: EndSession}}, MaxControl+1)
	empty := messageBody{Empty: &per.Null{}}
	for name, data := range map[string][]byte{
		"nothing":                  nil,
		"another protocol":         []byte("INVITE sip:1@x SIP/2.0"),
		"a truncated element":      q931(Status, "\x08\x05\x80", nil),
		"a Setup without data":     q931(Setup, "", nil),
		"a Setup with other data":  q931(Setup, "", &uuPDU{H323MessageBody: empty}),
		"a broken H.245 message":   q931(Facility, "", &uuPDU{H323MessageBody: empty, H245Control: [][]byte{{0x02}}}),
		"too many proposals":       must((&Message{Type: Setup, FastStart: channels}).Encode()),
		"too many H.245 messages ": must((&Message{Type: Facility, Control: controls}).Encode()),
	} {
		if _, err := Decode(data); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", name, err)
		}
	}
}

func TestUnknownCapabilitiesAndMessagesAreNoErrors(t *testing.T) {
	video := &videoCapability{}
	allocate(&video.H263VideoCapability).MaxBitRate = 3840
	set := &capabilitySet{ProtocolIdentifier: h245Version, CapabilityTable: []capabilityEntry{
		{1, &capability{ReceiveVideoCapability: video}},
		{2, &capability{ReceiveAudioCapability: &audioCapability{Choice: 40}}},
		{3, &capability{TransmitAudioCapability: &audioCapability{G729: new(uint16(2))}}},
		{4, &capability{ReceiveAudioCapability: &audioCapability{G711Alaw64k: new(uint16(20))}}},
		{5, &capability{ReceiveAndTransmitAudioCapability: &audioCapability{G729AnnexA: new(uint16(2))}}},
		{6, &capability{Choice: 60}}, {7, nil},
	}, CapabilityDescriptors: []capabilityDescriptor{{0, [][]uint16{{9, 5, 3, 4}, {1}}}}}
	for _, tt := range []struct {
		data []byte
		want Control
	}{
		{
			must(controlCodec.Encode(&controlMessage{Request: &request{TerminalCapabilitySet: set}})),
			Control{Kind: Capabilities, Formats: []Format{{Codec: G729A, Milliseconds: 20}, {Codec: PCMA, Milliseconds: 20}}},
		},
		{[]byte{0x03, 0, 0, 6, 0x04, 0x00}, Control{Kind: OpenChannel, Channel: Channel{Number: 7}}}, // over H.222
		{[]byte{0x0a, 0}, Control{Kind: UnknownRequest, Raw: []byte{0x0a, 0}}},                       // maintenanceLoopRequest
		{[]byte{0x48, 0}, Control{Kind: UnknownOther, Raw: []byte{0x48, 0}}},                         // flowControlCommand
	} {
		if got, err := DecodeControl(tt.data); err != nil || diff(tt.want, got) != "" {
			t.Errorf("%x: %v\n%s", tt.data, err, diff(tt.want, got))
		}
	}
}

func TestEncodeRejectsOrCleansUnsafeValues(t *testing.T) {
	for i, m := range []interface{ Encode() ([]byte, error) }{
		&Message{Type: Setup, Called: Number{Digits: "1+2"}}, &Message{Type: Setup, Calling: Number{Digits: strings.Repeat("1", 129)}},
		&Message{Type: Information, Keypad: "x"}, &Message{Type: Setup, Reference: 1 << 15}, &Message{Type: ConnectAcknowledge},
		&Message{Type: Setup, FastStart: []Channel{{Number: 1}}},
		&Control{Kind: UserInput}, &Control{Kind: UserInput, Digits: "12", Milliseconds: 100}, &Control{Kind: CloseChannel},
		&Control{Kind: MasterSlave, Random: 1 << 24}, &Control{Kind: Capabilities, Events: 8}, &Control{Kind: UnknownRequest},
		&RAS{Kind: UCF}, &RAS{Kind: RRJ, Sequence: 1, Reason: "notBound"}, &RAS{Kind: ACF, Sequence: 1}, &RAS{Kind: LRQ}, &RAS{Kind: 99},
	} {
		if data, err := m.Encode(); err == nil {
			t.Errorf("message %d was encoded as %x", i, data)
		}
	}
	m := Message{Type: Setup, Name: "Zoë\r\n" + strings.Repeat("x", 300)}
	if got := must(Decode(must(m.Encode()))).Name; got != "Zo"+strings.Repeat("x", 78) {
		t.Errorf("the name is %q", got)
	}
}

func TestSetupCarriesTheGrant(t *testing.T) {
	tokens := must(per.Compile[[]clearToken]().Encode(&[]clearToken{{TokenOID: "1.2.3", GeneralID: new(per.BMP("gk"))}}))
	acf := must(DecodeRAS(must((&RAS{Kind: ACF, Sequence: 1, Destination: here, Access: tokens}).Encode())))
	_, data, _ := decodeQ931(must((&Message{Type: Setup, Grant: Grant{"e1", acf.Access}}).Encode()))
	setup := must(userInformationCodec.Decode(data)).H323UUPDU.H323MessageBody.Setup
	if !bytes.Equal(setup.Tokens, tokens) || orZero(setup.EndpointIdentifier) != "e1" {
		t.Errorf("the Setup has the tokens %x and the endpoint %q", setup.Tokens, orZero(setup.EndpointIdentifier))
	}
}

func TestPackets(t *testing.T) {
	largest := make([]byte, MaxPayload)
	r := bufio.NewReader(bytes.NewReader(slices.Concat(Packet(nil), Packet([]byte("ab")), Packet(largest))))
	for _, want := range [][]byte{nil, []byte("ab"), largest} {
		if got, err := ReadPacket(r); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("got %d bytes and %v, want %d bytes", len(got), err, len(want))
		}
	}
	for stream, want := range map[string]error{
		"": io.EOF, "\x03\x00": io.ErrUnexpectedEOF, "\x03\x00\x00\x06a": io.ErrUnexpectedEOF,
		"GET /": ErrMalformed, "\x03\x00\x00\x03": ErrMalformed, "\x03\x00\x40\x05": ErrMalformed,
	} {
		if _, err := ReadPacket(bufio.NewReader(strings.NewReader(stream))); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", stream, err, want)
		}
	}
}

func TestDescription(t *testing.T) {
	m := Message{Type: Facility, Reference: 7, Tunnelling: true, Control: []Control{
		{Kind: OpenChannel, Channel: Channel{Number: 1, Session: 1, Format: formats[5], RTCP: rtp}}, {Kind: EndSession},
	}}
	const want = `Facility (OpenChannel, EndSession)
Call reference: 7
H.245 tunnelling: yes
H.245: OpenChannel
  Channel: number 1, session 1, G729A 20 ms, RTCP 192.0.2.1:20000
H.245: EndSession`
	if got := m.String(); got != want {
		t.Errorf("got:\n%s", got)
	}
}

func BenchmarkSetup(b *testing.B) {
	m := sampleMessages()[0]
	m.FastStart, m.Control = m.FastStart[:4], nil
	for b.Loop() {
		must(Decode(must(m.Encode())))
	}
}
