package pdu

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"tandem/sip/h323/internal/per"
)

// Limits on the number of nested elements in one call signalling message.
const (
	MaxFastStart = 128 // Fast Connect elements
	MaxControl   = 32  // tunnelled H.245 messages
)

// maxAlias is the maximum length of an H.323 ID, in characters.
const maxAlias = 256

// reasonCauses holds the Q.850 cause for each alternative of ReleaseCompleteReason (H.225.0 section 7.2.2.8).
var reasonCauses = [...]uint8{34, 47, 3, 16, 88, 111, 38, 42, 28, 41, 17, 31, 16, 31, 20, 31, 47, 127, 31, 31, 31, 127, 3}

// causeUnspecified is the Q.850 cause "normal, unspecified".
const causeUnspecified = 31

// commonFields holds the fields that the bodies of several messages have.
type commonFields struct {
	id        callIdentifier
	control   *transportAddress
	fastStart [][]byte
	refused   *per.Null
}

// readUserInformation adds the H.225.0 data to a message whose Q.931 elements have been read.
func (m *Message) readUserInformation(data []byte) error {
	info, err := userInformationCodec.Decode(data)
	if err != nil {
		return malformed("H.225.0 data of %v: %v", m.Type, err)
	}
	u := &info.H323UUPDU
	setup := u.H323MessageBody.Setup
	if (m.Type == Setup) != (setup != nil) {
		return malformed("the H.225.0 data does not belong to a %v", m.Type)
	}
	c := m.readBody(&u.H323MessageBody)
	m.CallID, m.ControlAddress, m.FastStartRefused = c.id.GUID, c.control.addrPort(), c.refused != nil
	m.Tunnelling, m.TunnellingUnknown = u.H245Tunnelling, u.ProvisionalRespToH245Tunnelling != nil
	tunnelled := u.H245Control
	if setup != nil {
		tunnelled = slices.Concat(setup.ParallelH245Control, tunnelled)
	}
	if len(c.fastStart) > MaxFastStart || len(tunnelled) > MaxControl {
		return malformed("%v has more than %d Fast Connect elements or %d H.245 messages", m.Type, MaxFastStart, MaxControl)
	}
	for _, data := range c.fastStart {
		open, err := channelCodec.Decode(data)
		if err != nil {
			return malformed("Fast Connect element of %v: %v", m.Type, err)
		}
		m.FastStart = append(m.FastStart, open.channel())
	}
	for _, data := range tunnelled {
		control, err := DecodeControl(data)
		if err != nil {
			return err
		}
		m.Control = append(m.Control, control)
	}
	return nil
}

// readBody stores the fields that only one type of body has, and returns the other fields.
func (m *Message) readBody(body *messageBody) commonFields {
	if b := body.Setup; b != nil {
		m.readSetup(b)
		return commonFields{b.CallIdentifier, b.H245Address, b.FastStart, nil}
	}
	if b := body.CallProceeding; b != nil {
		return commonFields{b.CallIdentifier, b.H245Address, b.FastStart, b.FastConnectRefused}
	}
	if b := body.Alerting; b != nil {
		return commonFields{b.CallIdentifier, b.H245Address, b.FastStart, b.FastConnectRefused}
	}
	if b := body.Progress; b != nil {
		return commonFields{b.CallIdentifier, b.H245Address, b.FastStart, b.FastConnectRefused}
	}
	if b := body.Connect; b != nil {
		m.ConferenceID = b.ConferenceID
		return commonFields{b.CallIdentifier, b.H245Address, b.FastStart, b.FastConnectRefused}
	}
	if b := body.Facility; b != nil {
		m.Forwarded = b.Reason.Choice < facilityUndefined
		return commonFields{b.CallIdentifier, b.H245Address, b.FastStart, b.FastConnectRefused}
	}
	if b := body.ReleaseComplete; b != nil {
		if m.Cause == 0 && b.Reason != nil {
			if m.Cause = causeUnspecified; int(b.Reason.Choice) < len(reasonCauses) {
				m.Cause = reasonCauses[b.Reason.Choice]
			}
		}
		return commonFields{id: b.CallIdentifier}
	}
	if b := body.Information; b != nil {
		return commonFields{id: b.CallIdentifier}
	}
	if b := cmp.Or(body.Status, body.StatusInquiry, body.SetupAcknowledge, body.Notify); b != nil {
		return commonFields{id: b.CallIdentifier}
	}
	return commonFields{}
}

func (m *Message) readSetup(b *setupBody) {
	m.ConferenceID, m.MediaWaitForConnect = b.ConferenceID, b.MediaWaitForConnect
	m.Source, m.Destination = b.SourceCallSignalAddress.addrPort(), b.DestCallSignalAddress.addrPort()
	m.Alias = firstName(b.SourceAddress)
	if b.HopCount != nil {
		m.Hops = *b.HopCount
	}
	restricted := m.Calling.Restricted ||
		b.PresentationIndicator != nil && b.PresentationIndicator.Choice == presentationRestricted
	if m.Calling.Digits == "" {
		m.Calling = firstNumber(b.SourceAddress)
	}
	m.Calling.Restricted = restricted
	if m.Called.Digits == "" {
		// Some endpoints send a number with a plus as an H.323 ID, because dialledDigits cannot hold it.
		m.Called = cmp.Or(firstNumber(b.DestinationAddress), parseNumber(firstName(b.DestinationAddress), false))
	}
}

// firstNumber returns the first alias that is a telephone number.
func firstNumber(aliases []alias) Number {
	for _, a := range aliases {
		var n Number
		switch p := a.PartyNumber; {
		case a.DialledDigits != nil:
			n = parseNumber(string(*a.DialledDigits), false)
		case p != nil && p.E164Number != nil:
			n = parseNumber(string(p.E164Number.PublicNumberDigits), p.E164Number.PublicTypeOfNumber.Choice == internationalNumber)
		case p != nil && p.PrivateNumber != nil:
			n = parseNumber(string(p.PrivateNumber.PrivateNumberDigits), false)
		}
		if n.Digits != "" {
			return n
		}
	}
	return Number{}
}

// firstName returns the printable characters of the first H.323 ID.
func firstName(aliases []alias) string {
	for _, a := range aliases {
		if a.H323ID != nil {
			return printable(string(*a.H323ID), maxAlias)
		}
	}
	return ""
}

// userInformation returns the encoded H.225.0 data of the message.
func (m *Message) userInformation() ([]byte, error) {
	c := commonFields{id: callIdentifier{GUID: m.CallID}, control: newTransportAddress(m.ControlAddress)}
	if m.FastStartRefused {
		c.refused = &per.Null{}
	}
	for _, channel := range m.FastStart {
		open, err := newOpenChannel(channel)
		if err != nil {
			return nil, err
		}
		data, err := channelCodec.Encode(open)
		if err != nil {
			return nil, err
		}
		c.fastStart = append(c.fastStart, data)
	}
	u := uuPDU{H245Tunnelling: m.Tunnelling}
	for i := range m.Control {
		data, err := m.Control[i].Encode()
		if err != nil {
			return nil, err
		}
		u.H245Control = append(u.H245Control, data)
	}
	if !m.writeBody(&u.H323MessageBody, c) {
		return nil, errors.New("H.225.0 does not allow this type of message")
	}
	// H.245 messages that accompany Fast Connect proposals go into a separate field (H.323 section 8.2.4).
	if setup := u.H323MessageBody.Setup; setup != nil && c.fastStart != nil {
		setup.ParallelH245Control, u.H245Control = u.H245Control, nil
	}
	return userInformationCodec.Encode(&userInformation{H323UUPDU: u})
}

// writeBody selects and fills the body for the type of the message. It reports whether the type has a body.
func (m *Message) writeBody(b *messageBody, c commonFields) bool {
	switch m.Type {
	case Setup:
		b.Setup = m.setupBody(c)
	case CallProceeding:
		b.CallProceeding = &proceedingBody{
			ProtocolIdentifier: h225Version, DestinationInfo: ownEndpoint(),
			CallIdentifier: c.id, H245Address: c.control, FastStart: c.fastStart, FastConnectRefused: c.refused,
		}
	case Alerting:
		b.Alerting = &alertingBody{
			ProtocolIdentifier: h225Version, DestinationInfo: ownEndpoint(),
			CallIdentifier: c.id, H245Address: c.control, FastStart: c.fastStart, FastConnectRefused: c.refused,
		}
	case Progress:
		b.Progress = &progressBody{
			ProtocolIdentifier: h225Version, DestinationInfo: ownEndpoint(),
			CallIdentifier: c.id, H245Address: c.control, FastStart: c.fastStart, FastConnectRefused: c.refused,
		}
	case Connect:
		b.Connect = &connectBody{
			ProtocolIdentifier: h225Version, DestinationInfo: ownEndpoint(), ConferenceID: m.ConferenceID,
			CallIdentifier: c.id, H245Address: c.control, FastStart: c.fastStart, FastConnectRefused: c.refused,
		}
	case Facility:
		if b.Facility = m.facilityBody(c); b.Facility == nil {
			b.Empty = &per.Null{}
		}
	case ReleaseComplete:
		b.ReleaseComplete = &releaseBody{ProtocolIdentifier: h225Version, CallIdentifier: c.id}
	case Information:
		b.Information = &informationBody{ProtocolIdentifier: h225Version, CallIdentifier: c.id}
	case Status:
		b.Status = &statusBody{ProtocolIdentifier: h225Version, CallIdentifier: c.id}
	case StatusEnquiry:
		b.StatusInquiry = &statusBody{ProtocolIdentifier: h225Version, CallIdentifier: c.id}
	case SetupAcknowledge:
		b.SetupAcknowledge = &statusBody{ProtocolIdentifier: h225Version, CallIdentifier: c.id}
	case Notify:
		b.Notify = &statusBody{ProtocolIdentifier: h225Version, CallIdentifier: c.id}
	default:
		return false
	}
	return true
}

func (m *Message) setupBody(c commonFields) *setupBody {
	b := &setupBody{
		ProtocolIdentifier: h225Version, SourceInfo: ownEndpoint(), ConferenceID: m.ConferenceID,
		CallIdentifier: c.id, H245Address: c.control, FastStart: c.fastStart, MediaWaitForConnect: m.MediaWaitForConnect,
		SourceAddress: newAliases(m.Alias, m.Calling), DestinationAddress: newAliases("", m.Called),
		SourceCallSignalAddress: newTransportAddress(m.Source), DestCallSignalAddress: newTransportAddress(m.Destination),
		EndpointIdentifier: orNil(per.BMP(m.Grant.Endpoint)), Tokens: m.Grant.Tokens, HopCount: orNil(min(m.Hops, 31)),
	}
	if m.Calling.Restricted {
		b.PresentationIndicator = &oneOf3{Choice: presentationRestricted}
	}
	return b
}

// facilityBody returns nil if the message only tunnels H.245.
func (m *Message) facilityBody(c commonFields) *facilityBody {
	reason := per.Choice(facilityUndefined)
	switch {
	case m.Forwarded:
		reason = facilityForwarded
	case c.control != nil:
		reason = facilityStartH245
	case c.fastStart == nil && c.refused == nil:
		return nil
	}
	return &facilityBody{
		ProtocolIdentifier: h225Version, Reason: oneOf4{Choice: reason},
		CallIdentifier: c.id, H245Address: c.control, FastStart: c.fastStart, FastConnectRefused: c.refused,
	}
}

// newAliases returns an H.323 ID and a number as aliases. It leaves out a restricted number, because many endpoints
// display aliases regardless of the presentation indicator.
func newAliases(name string, n Number) (aliases []alias) {
	if name != "" {
		aliases = append(aliases, alias{H323ID: new(per.BMP(name))})
	}
	if n.Digits != "" && !n.Restricted {
		aliases = append(aliases, alias{DialledDigits: new(per.Digits(n.Digits))})
	}
	return aliases
}

// ownEndpoint describes this switch as a voice gateway.
func ownEndpoint() endpointType {
	return endpointType{Vendor: new(ownVendor()), Gateway: &gatewayInfo{Protocol: []supportedProtocol{{Voice: &voiceCaps{}}}}}
}

// ownVendor names the product. The project has no T.35 manufacturer code, so all codes are zero.
func ownVendor() vendor { return vendor{ProductID: []byte("Tandem")} }

// newTransportAddress returns nil if a is not valid.
func newTransportAddress(a netip.AddrPort) *transportAddress {
	switch ip := a.Addr().Unmap(); {
	case ip.Is4():
		return &transportAddress{IPAddress: &ip4Address{IP: ip.As4(), Port: a.Port()}}
	case ip.Is6():
		return &transportAddress{IP6Address: &ip6Address{IP: ip.As16(), Port: a.Port()}}
	}
	return nil
}

// addrPort returns the zero value if a is nil or not an IP address.
func (a *transportAddress) addrPort() netip.AddrPort {
	switch {
	case a != nil && a.IPAddress != nil:
		return netip.AddrPortFrom(netip.AddrFrom4(a.IPAddress.IP), a.IPAddress.Port)
	case a != nil && a.IP6Address != nil:
		return netip.AddrPortFrom(netip.AddrFrom16(a.IP6Address.IP).Unmap(), a.IP6Address.Port)
	}
	return netip.AddrPort{}
}
