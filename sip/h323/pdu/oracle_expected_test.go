//go:build e2e

package pdu

import (
	"fmt"
	"net/netip"
	"strings"
	"unicode/utf16"
)

// expectation collects the pieces of JSON that Erlang must print for a flat value. It spells out the names of the
// standard, and so checks the conversion between the flat and the ASN.1 types. Erlang sorts the members of an object.
type expectation struct {
	pieces []string
	ours   bool // we have encoded the message, so the choices of our encoder are expected too
}

func expected(v any, ours bool) []string {
	e := expectation{ours: ours}
	switch v := v.(type) {
	case *Message:
		e.message(v)
	case Control:
		e.control(v)
	case *RAS:
		e.ras(v)
	}
	return e.pieces
}

// add expects a piece if the condition holds. The format has single quotes instead of double quotes.
func (e *expectation) add(condition bool, format string, args ...any) {
	if condition {
		e.pieces = append(e.pieces, strings.NewReplacer("'", `"`, " ", ",").Replace(fmt.Sprintf(format, args...)))
	}
}

func characters(text string) []uint16 { return utf16.Encode([]rune(text)) }

func (e *expectation) address(name string, a netip.AddrPort) {
	kind := map[bool]string{true: "ipAddress", false: "ip6Address"}[a.Addr().Is4()]
	e.add(a.IsValid(), "%s{'%s':{'ip':%v,'port':%d}}", name, kind, a.Addr().AsSlice(), a.Port())
}

func (e *expectation) message(m *Message) {
	body := map[Type]string{
		Setup: "setup", CallProceeding: "callProceeding", Alerting: "alerting", Progress: "progress", Connect: "connect",
		ReleaseComplete: "releaseComplete", Information: "information", Status: "status", StatusEnquiry: "statusInquiry",
		SetupAcknowledge: "setupAcknowledge", Notify: "notify", Facility: "facility",
	}[m.Type]
	if m.Type == Facility && m.CallID == (GUID{}) {
		body = "empty"
	}
	e.add(e.ours, "'h323-message-body':{'%s'", body)
	e.add(e.ours && m.Type == Setup, "'gateway':{'protocol':[{'voice'")
	e.add(m.CallID != GUID{}, "'callIdentifier':{'guid':%v}", m.CallID)
	e.add(m.ConferenceID != GUID{}, "'conferenceID':%v", m.ConferenceID)
	e.add(m.Alias != "", "'h323-ID':%v", characters(m.Alias))
	e.add(e.ours && m.Called.Digits != "", "'destinationAddress':[{'dialledDigits':%v}]", characters(m.Called.Digits))
	e.add(e.ours && m.Calling.Restricted, "'presentationRestricted'")
	e.add(!m.TunnellingUnknown, "'h245Tunnelling':%v", m.Tunnelling)
	e.add(m.Type == Setup, "'mediaWaitForConnect':%v", m.MediaWaitForConnect)
	e.add(m.FastStartRefused, "'fastConnectRefused'")
	e.add(e.ours && m.Forwarded, "'callForwarded'")
	e.add(e.ours && m.Type == Facility && m.ControlAddress.IsValid(), "'startH245'")
	e.address("'sourceCallSignalAddress':", m.Source)
	e.address("'destCallSignalAddress':", m.Destination)
	e.address("'h245Address':", m.ControlAddress)
	for _, c := range m.FastStart {
		e.channel(c)
	}
	for _, c := range m.Control {
		e.control(c)
	}
}

var controlNames = map[Kind]string{
	NotSupported: "functionNotSupported", MasterSlave: "masterSlaveDetermination", MasterSlaveAck: "masterSlaveDeterminationAck",
	MasterSlaveReject: "masterSlaveDeterminationReject", Capabilities: "terminalCapabilitySet",
	CapabilitiesAck: "terminalCapabilitySetAck", CapabilitiesReject: "terminalCapabilitySetReject",
	SendCapabilities: "sendTerminalCapabilitySet", OpenChannel: "openLogicalChannel", OpenChannelAck: "openLogicalChannelAck",
	OpenChannelReject: "openLogicalChannelReject", CloseChannel: "closeLogicalChannel", CloseChannelAck: "closeLogicalChannelAck",
	RequestCloseChannel: "requestChannelClose", RequestCloseChannelAck: "requestChannelCloseAck", RequestMode: "requestMode",
	RequestModeAck: "requestModeAck", RequestModeReject: "requestModeReject", RoundTrip: "roundTripDelayRequest",
	RoundTripResponse: "roundTripDelayResponse", UserInput: "userInput", EndSession: "endSessionCommand",
}

func (e *expectation) control(c Control) {
	e.add(c.Kind > UnknownOther, "{'%s':", controlNames[c.Kind])
	e.add(c.Sequence != 0, "'sequenceNumber':%d", c.Sequence)
	e.add(c.Kind == MasterSlave, "'statusDeterminationNumber':%d,'terminalType':%d}", c.Random, c.TerminalType)
	e.add(c.Kind == MasterSlaveAck, "'decision':{'%s'", map[bool]string{true: "master", false: "slave"}[c.Master])
	e.add(c.Empty, "'terminalCapabilitySet':{'protocolIdentifier'")
	e.add(c.Events != 0, "'dynamicRTPPayloadType':%d}", c.Events)
	e.add(c.UserInput, "UserInputCapability':{'dtmf'")
	e.add(c.Conflict, "'masterSlaveConflict'")
	e.add(e.ours && c.Kind == OpenChannelReject && !c.Conflict, "'dataTypeNotSupported'")
	e.add(e.ours && c.Kind == NotSupported, "'unknownFunction'")
	e.add(c.Digits != "", ":%v", characters(c.Digits))
	e.add(c.Milliseconds != 0, "'duration':%d", c.Milliseconds)
	for _, f := range c.Formats {
		e.format(f)
	}
	e.channel(c.Channel)
}

func (e *expectation) channel(c Channel) {
	e.add(c.Number != 0, "'forwardLogicalChannelNumber':%d", c.Number)
	e.add(c.Session != 0, "'sessionID':%d", c.Session)
	e.add(c.Reverse, "'forwardLogicalChannelParameters':{'dataType':{'nullData'")
	for name, a := range map[string]netip.AddrPort{"mediaChannel": c.RTP, "mediaControlChannel": c.RTCP} {
		kind := map[bool]string{true: "iPAddress", false: "iP6Address"}[a.Addr().Is4()]
		e.add(a.IsValid(), "'%s':{'unicastAddress':{'%s':{'network':%v,'tsapIdentifier':%d}", name, kind, a.Addr().AsSlice(), a.Port())
	}
	e.format(c.Format)
}

func (e *expectation) format(f Format) {
	ms := f.Milliseconds
	for codec, c := range map[Codec]struct {
		name  string
		value any
	}{
		PCMU: {"g711Ulaw64k", ms}, PCMA: {"g711Alaw64k", ms}, G722: {"g722-64k", ms},
		G729: {"g729", ms / 10}, G729A: {"g729AnnexA", ms / 10}, G729B: {"g729wAnnexB", ms / 10}, G729AB: {"g729AnnexAwAnnexB", ms / 10},
		G723: {"g7231", fmt.Sprintf("{'maxAl-sduAudioFrames':%d,'silenceSuppression':%v}", ms/30, f.SilenceSuppression)},
		GSM:  {"gsmFullRate", fmt.Sprintf("{'audioUnitSize':%d,'comfortNoise':false,'scrambled':false}", ms/20*33)},
	} {
		e.add(f.Codec == codec && ms == 0, "'audioMode':{'%s':", c.name)
		e.add(f.Codec == codec && ms != 0, "{'%s':%v}", c.name, c.value)
	}
	if x := f.Fax; f.Codec == T38 {
		e.add(true, "'t38FaxProtocol':{'udp'")
		e.add(true, "itRate':%d}", x.MaxBitRate/100)
		e.add(true, "'version':%d}", x.Version)
		e.add(true, "{'%sTCF'", map[bool]string{true: "local", false: "transferred"}[x.LocalTCF])
		e.add(true, "{'t38UDP%s'", map[bool]string{true: "FEC", false: "Redundancy"}[x.FEC])
		e.add(x.MaxBuffer != 0, "'t38FaxMaxBuffer':%d,'t38FaxMaxDatagram':%d,", x.MaxBuffer, x.MaxDatagram)
	}
}

func (e *expectation) ras(r *RAS) {
	e.add(r.Sequence != 0, "'requestSeqNum':%d", r.Sequence)
	e.add(r.Reason != "", "'rejectReason':{'%s'", r.Reason)
	e.add(r.Gatekeeper != "", "'gatekeeperIdentifier':%v", characters(r.Gatekeeper))
	e.add(r.Endpoint != "", "'endpointIdentifier':%v", characters(r.Endpoint))
	e.add(r.Lifetime != 0, "'timeToLive':%d", r.Lifetime)
	e.add(r.KeepAlive, "'keepAlive':true")
	e.add(r.CallID != GUID{}, "'callIdentifier':{'guid':%v}", r.CallID)
	e.add(r.ConferenceID != GUID{}, "'conferenceID':%v", r.ConferenceID)
	e.add(r.Reference != 0, "'callReferenceValue':%d", r.Reference)
	e.add(r.Kind == ARQ, "'answerCall':%v", r.Answering)
	e.add(r.Kind == DRQ && r.Answering, "'answeredCall':true")
	e.add(r.Bandwidth != 0, "'bandWidth':%d", r.Bandwidth)
	e.add(r.Called != "", "{'dialledDigits':%v}", characters(r.Called))
	e.add(r.Delay != 0, "'delay':%d", r.Delay)
	e.add(r.NeedResponse, "'needResponse':true")
	e.add(e.ours && r.Kind == ACF, "'gatekeeperRouted'")
	e.add(e.ours && r.Kind == DRQ, "'normalDrop'")
	e.address("'srcCallSignalAddress':", r.Source)
	e.address("'destCallSignalAddress':", r.Destination)
	for _, a := range append(append([]netip.AddrPort{r.Address}, r.Signalling...), r.Alternates...) {
		e.address("", a)
	}
	for _, alias := range r.Aliases {
		e.add(true, ":%v}", characters(alias))
	}
	for _, m := range r.Methods {
		e.add(e.ours && m == CAT, "{'authenticationBES':{'radius'")
		e.add(e.ours && m != CAT, "{'pwdHash'")
	}
	for _, t := range r.Tokens {
		e.add(true, "'timeStamp':%d", t.Time)
		e.add(true, "'%s':%v", map[bool]string{true: "challenge", false: "hash"}[t.Method == CAT], t.Hash)
		e.add(t.Method != SimpleMD5, "'random':%d", t.Random)
	}
}
