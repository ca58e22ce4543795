package pdu

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"tandem/sip/h323/internal/per"
)

// maxReturned is the size of the largest request that NotSupported returns to its sender, in bytes.
const maxReturned = 1024

// DecodeControl decodes an H.245 message, without a TPKT header. Unknown messages, capabilities and channel types are
// not errors. Every error wraps [ErrMalformed].
func DecodeControl(payload []byte) (Control, error) {
	m, err := controlCodec.Decode(payload)
	if err != nil {
		return Control{}, malformed("H.245: %v", err)
	}
	c := Control{Kind: UnknownOther}
	switch {
	case m.Request != nil:
		c = m.Request.control()
	case m.Response != nil:
		c = m.Response.control()
	case m.Indication != nil:
		c = m.Indication.control()
	case m.Command != nil && m.Command.SendTerminalCapabilitySet != nil:
		c.Kind = SendCapabilities
	case m.Command != nil && m.Command.EndSessionCommand != nil:
		c.Kind = EndSession
	}
	if c.Kind == UnknownRequest || c.Kind == UnknownOther {
		c.Raw = bytes.Clone(payload)
	}
	return c, nil
}

func (r *request) control() Control {
	switch {
	case r.MasterSlaveDetermination != nil:
		m := r.MasterSlaveDetermination
		return Control{Kind: MasterSlave, TerminalType: m.TerminalType, Random: m.StatusDeterminationNumber}
	case r.TerminalCapabilitySet != nil:
		return r.TerminalCapabilitySet.control()
	case r.OpenLogicalChannel != nil:
		return Control{Kind: OpenChannel, Channel: r.OpenLogicalChannel.channel()}
	case r.CloseLogicalChannel != nil:
		return aboutChannel(CloseChannel, r.CloseLogicalChannel.ForwardLogicalChannelNumber)
	case r.RequestChannelClose != nil:
		return aboutChannel(RequestCloseChannel, r.RequestChannelClose.ForwardLogicalChannelNumber)
	case r.RequestMode != nil:
		return Control{Kind: RequestMode, Sequence: r.RequestMode.SequenceNumber, Formats: r.RequestMode.formats()}
	case r.RoundTripDelayRequest != nil:
		return Control{Kind: RoundTrip, Sequence: r.RoundTripDelayRequest.SequenceNumber}
	}
	return Control{Kind: UnknownRequest}
}

func (r *response) control() Control {
	switch {
	case r.MasterSlaveDeterminationAck != nil:
		return Control{Kind: MasterSlaveAck, Master: r.MasterSlaveDeterminationAck.Decision.Master != nil}
	case r.MasterSlaveDeterminationReject != nil:
		return Control{Kind: MasterSlaveReject}
	case r.TerminalCapabilitySetAck != nil:
		return Control{Kind: CapabilitiesAck, Sequence: r.TerminalCapabilitySetAck.SequenceNumber}
	case r.TerminalCapabilitySetReject != nil:
		return Control{Kind: CapabilitiesReject, Sequence: r.TerminalCapabilitySetReject.SequenceNumber}
	case r.OpenLogicalChannelAck != nil:
		return Control{Kind: OpenChannelAck, Channel: r.OpenLogicalChannelAck.channel()}
	case r.OpenLogicalChannelReject != nil:
		c := aboutChannel(OpenChannelReject, r.OpenLogicalChannelReject.ForwardLogicalChannelNumber)
		c.Conflict = r.OpenLogicalChannelReject.Cause.Choice == masterSlaveConflict
		return c
	case r.CloseLogicalChannelAck != nil:
		return aboutChannel(CloseChannelAck, r.CloseLogicalChannelAck.ForwardLogicalChannelNumber)
	case r.RequestChannelCloseAck != nil:
		return aboutChannel(RequestCloseChannelAck, r.RequestChannelCloseAck.ForwardLogicalChannelNumber)
	case r.RequestModeAck != nil:
		return Control{Kind: RequestModeAck, Sequence: r.RequestModeAck.SequenceNumber}
	case r.RequestModeReject != nil:
		return Control{Kind: RequestModeReject, Sequence: r.RequestModeReject.SequenceNumber}
	case r.RoundTripDelayResponse != nil:
		return Control{Kind: RoundTripResponse, Sequence: r.RoundTripDelayResponse.SequenceNumber}
	}
	return Control{Kind: UnknownOther}
}

func (n *indication) control() Control {
	c := Control{Kind: UserInput}
	switch input := n.UserInput; {
	case n.FunctionNotUnderstood != nil:
		return Control{Kind: NotSupported}
	case n.FunctionNotSupported != nil:
		return Control{Kind: NotSupported, Raw: bytes.Clone(n.FunctionNotSupported.ReturnedFunction)}
	case input == nil:
	case input.Alphanumeric != nil:
		c.Digits = dtmfDigits(*input.Alphanumeric)
	case input.ExtendedAlphanumeric != nil:
		c.Digits = dtmfDigits(input.ExtendedAlphanumeric.Alphanumeric)
	case input.Signal != nil:
		c.Digits, c.Milliseconds = dtmfDigits([]byte(input.Signal.SignalType)), orZero(input.Signal.Duration)
	}
	if c.Digits == "" {
		return Control{Kind: UnknownOther}
	}
	return c
}

func aboutChannel(kind Kind, number uint16) Control {
	return Control{Kind: kind, Channel: Channel{Number: number}}
}

// Encode returns the message without a TPKT header. For an unknown message, it returns Raw unchanged. Encode returns an
// error if a value is out of range, a codec is unknown, or Digits contains a character that is not a DTMF digit. A
// userInput signal carries exactly one digit.
func (c *Control) Encode() ([]byte, error) {
	if (c.Kind == UnknownRequest || c.Kind == UnknownOther) && len(c.Raw) > 0 && len(c.Raw) <= MaxPayload {
		return c.Raw, nil
	}
	var m controlMessage
	var data []byte
	err := c.write(&m)
	if err == nil {
		data, err = controlCodec.Encode(&m)
	}
	if err != nil {
		return nil, fmt.Errorf("encode %v: %w", c.Kind, err)
	}
	return data, nil
}

func (c *Control) write(m *controlMessage) (err error) {
	switch number := c.Channel.Number; c.Kind {
	case MasterSlave:
		m.Request = &request{MasterSlaveDetermination: &masterSlave{TerminalType: c.TerminalType, StatusDeterminationNumber: c.Random}}
	case Capabilities:
		m.Request = &request{}
		m.Request.TerminalCapabilitySet, err = newCapabilitySet(c)
	case OpenChannel:
		m.Request = &request{}
		m.Request.OpenLogicalChannel, err = newOpenChannel(c.Channel)
	case CloseChannel:
		m.Request = &request{CloseLogicalChannel: &closeChannel{ForwardLogicalChannelNumber: number}}
	case RequestCloseChannel:
		m.Request = &request{RequestChannelClose: &requestClose{ForwardLogicalChannelNumber: number}}
	case RequestMode:
		m.Request = &request{}
		m.Request.RequestMode, err = newRequestMode(c)
	case RoundTrip:
		m.Request = &request{RoundTripDelayRequest: &sequenced{SequenceNumber: c.Sequence}}
	case SendCapabilities:
		m.Command = &command{SendTerminalCapabilitySet: &sendCapabilities{GenericRequest: &per.Null{}}}
	case EndSession:
		m.Command = &command{EndSessionCommand: &endSession{Disconnect: &per.Null{}}}
	case NotSupported:
		m.Indication = &indication{FunctionNotSupported: &notSupported{Cause: oneOf3{Choice: unknownFunction}}}
		if len(c.Raw) <= maxReturned {
			m.Indication.FunctionNotSupported.ReturnedFunction = c.Raw
		}
	case UserInput:
		if c.Digits == "" || len(c.Digits) > maxKeypad || !consistsOf(c.Digits, dtmfAlphabet) {
			return fmt.Errorf("%q must consist of 1 to %d DTMF digits", c.Digits, maxKeypad)
		}
		input := &userInput{Signal: &userSignal{SignalType: c.Digits, Duration: &c.Milliseconds}}
		if c.Milliseconds == 0 {
			input = &userInput{Alphanumeric: new([]byte(c.Digits))}
		}
		m.Indication = &indication{UserInput: input}
	default:
		m.Response = &response{}
		return c.writeResponse(m.Response)
	}
	return err
}

func (c *Control) writeResponse(r *response) error {
	switch number := c.Channel.Number; c.Kind {
	case MasterSlaveAck:
		if r.MasterSlaveDeterminationAck = new(masterSlaveAck); !c.Master {
			r.MasterSlaveDeterminationAck.Decision.Slave = &per.Null{}
		}
	case MasterSlaveReject:
		r.MasterSlaveDeterminationReject = &masterSlaveReject{}
	case CapabilitiesAck:
		r.TerminalCapabilitySetAck = &sequenced{SequenceNumber: c.Sequence}
	case CapabilitiesReject:
		r.TerminalCapabilitySetReject = &capabilitiesReject{SequenceNumber: c.Sequence}
	case OpenChannelAck:
		r.OpenLogicalChannelAck = &openChannelAck{
			ForwardLogicalChannelNumber: number,
			ForwardMultiplexAckParameters: &ackMultiplex{H2250LogicalChannelAckParameters: &ackParameters{
				SessionID:    orNil(c.Channel.Session),
				MediaChannel: newMediaAddress(c.Channel.RTP), MediaControlChannel: newMediaAddress(c.Channel.RTCP),
			}},
		}
	case OpenChannelReject:
		cause := oneOf6{Choice: dataTypeNotSupported}
		if c.Conflict {
			cause.Choice = masterSlaveConflict
		}
		r.OpenLogicalChannelReject = &openChannelReject{ForwardLogicalChannelNumber: number, Cause: cause}
	case CloseChannelAck:
		r.CloseLogicalChannelAck = &numbered{ForwardLogicalChannelNumber: number}
	case RequestCloseChannelAck:
		r.RequestChannelCloseAck = &numbered{ForwardLogicalChannelNumber: number}
	case RequestModeAck:
		r.RequestModeAck = &requestModeAck{SequenceNumber: c.Sequence}
	case RequestModeReject:
		r.RequestModeReject = &requestModeReject{SequenceNumber: c.Sequence}
	case RoundTripResponse:
		r.RoundTripDelayResponse = &sequenced{SequenceNumber: c.Sequence}
	default:
		return errors.New("this kind of message cannot be sent")
	}
	return nil
}

// channel returns the forward direction of the channel or, if that carries no data, the reverse direction.
func (o *openChannel) channel() Channel {
	c := Channel{Number: o.ForwardLogicalChannelNumber}
	forward := &o.ForwardLogicalChannelParameters
	data, p := &forward.DataType, forward.MultiplexParameters.H2250LogicalChannelParameters
	if reverse := o.ReverseLogicalChannelParameters; reverse != nil && data.NullData != nil {
		c.Reverse, data = true, &reverse.DataType
		p = orZero(reverse.MultiplexParameters).H2250LogicalChannelParameters
	}
	if p != nil {
		c.Session, c.RTP, c.RTCP = p.SessionID, p.MediaChannel.addrPort(), p.MediaControlChannel.addrPort()
		c.Format = cmp.Or(data.AudioData.format(), data.Data.format())
	}
	return c
}

func (a *openChannelAck) channel() Channel {
	c := Channel{Number: a.ForwardLogicalChannelNumber}
	if p := orZero(a.ForwardMultiplexAckParameters).H2250LogicalChannelAckParameters; p != nil {
		c.Session, c.RTP, c.RTCP = orZero(p.SessionID), p.MediaChannel.addrPort(), p.MediaControlChannel.addrPort()
	}
	return c
}

func newOpenChannel(c Channel) (*openChannel, error) {
	data, err := newDataType(c.Format)
	if err != nil {
		return nil, err
	}
	p := &channelParameters{SessionID: c.Session, MediaChannel: newMediaAddress(c.RTP), MediaControlChannel: newMediaAddress(c.RTCP)}
	o := &openChannel{ForwardLogicalChannelNumber: c.Number}
	forward := &o.ForwardLogicalChannelParameters
	if !c.Reverse {
		forward.DataType, forward.MultiplexParameters.H2250LogicalChannelParameters = data, p
		return o, nil
	}
	forward.DataType.NullData, forward.MultiplexParameters.None = &per.Null{}, &per.Null{}
	o.ReverseLogicalChannelParameters = &reverseParameters{
		DataType: data, MultiplexParameters: &reverseMultiplex{H2250LogicalChannelParameters: p},
	}
	return o, nil
}

// newMediaAddress returns nil if a is not valid.
func newMediaAddress(a netip.AddrPort) *mediaAddress {
	switch ip := a.Addr().Unmap(); {
	case ip.Is4():
		return &mediaAddress{UnicastAddress: &unicastAddress{IPAddress: &mediaIP4{Network: ip.As4(), TSAPIdentifier: a.Port()}}}
	case ip.Is6():
		return &mediaAddress{UnicastAddress: &unicastAddress{IP6Address: &mediaIP6{Network: ip.As16(), TSAPIdentifier: a.Port()}}}
	}
	return nil
}

// addrPort returns the zero value if a is nil or not a unicast IP address.
func (a *mediaAddress) addrPort() netip.AddrPort {
	switch u := orZero(orZero(a).UnicastAddress); {
	case u.IPAddress != nil:
		return netip.AddrPortFrom(netip.AddrFrom4(u.IPAddress.Network), u.IPAddress.TSAPIdentifier)
	case u.IP6Address != nil:
		return netip.AddrPortFrom(netip.AddrFrom16(u.IP6Address.Network).Unmap(), u.IP6Address.TSAPIdentifier)
	}
	return netip.AddrPort{}
}

// orZero returns the value of an optional field, or the zero value if the field is absent.
func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// orNil returns an optional field that is absent if v is the zero value.
func orNil[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}
