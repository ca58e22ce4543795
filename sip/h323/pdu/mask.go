package pdu

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// Mask returns a copy of a call signalling message without its secrets, for traces. Each DTMF digit becomes "*". H.235
// tokens and keys, user data and unknown extensions are left out. An element that cannot be decoded is left out too.
func Mask(payload []byte) []byte {
	const header = 5 // protocol discriminator, call reference and message type
	masked := bytes.Clone(payload[:min(len(payload), header)])
	if _, _, err := decodeQ931(payload); err != nil {
		return masked
	}
	for rest := payload[header:]; len(rest) > 0; {
		id := rest[0]
		if id > 127 { // an element of one byte
			masked, rest = append(masked, id), rest[1:]
			continue
		}
		var content []byte
		switch content, rest = cutElement(rest); {
		case id == elementKeypad:
			masked = append(append(masked, id, byte(len(content))), strings.Repeat("*", len(content))...)
		case id != elementUserUser:
			masked = append(append(masked, id, byte(len(content))), content...)
		case len(content) > 0:
			if data, err := maskUserInformation(content[1:]); err == nil {
				masked = append(append(masked, id, byte((len(data)+1)>>8), byte(len(data)+1), content[0]), data...)
			}
		}
	}
	return masked
}

// maskUserInformation encodes H.225.0 data again. That drops all fields that are declared as per.Skipped, which
// include most tokens.
func maskUserInformation(data []byte) ([]byte, error) {
	info, err := userInformationCodec.Decode(data)
	if err != nil {
		return nil, err
	}
	u := info.H323UUPDU
	u.NonStandardData, u.H245Control = nil, maskEach(u.H245Control, maskControl)
	switch body := &u.H323MessageBody; {
	case body.Setup != nil:
		b := body.Setup
		b.Tokens, b.FastStart, b.ParallelH245Control = nil, maskEach(b.FastStart, maskChannel), maskEach(b.ParallelH245Control, maskControl)
	case body.Progress != nil:
		b := body.Progress
		b.Tokens, b.CryptoTokens, b.FastStart = nil, nil, maskEach(b.FastStart, maskChannel)
	case body.CallProceeding != nil:
		body.CallProceeding.FastStart = maskEach(body.CallProceeding.FastStart, maskChannel)
	case body.Alerting != nil:
		body.Alerting.FastStart = maskEach(body.Alerting.FastStart, maskChannel)
	case body.Connect != nil:
		body.Connect.FastStart = maskEach(body.Connect.FastStart, maskChannel)
	case body.Facility != nil:
		body.Facility.FastStart = maskEach(body.Facility.FastStart, maskChannel)
	default:
		if b := cmp.Or(body.Status, body.StatusInquiry, body.SetupAcknowledge, body.Notify); b != nil {
			b.Tokens, b.CryptoTokens = nil, nil
		}
	}
	return userInformationCodec.Encode(&userInformation{H323UUPDU: u})
}

// maskEach masks nested messages, and leaves out those that cannot be masked.
func maskEach(messages [][]byte, mask func([]byte) ([]byte, error)) (masked [][]byte) {
	for _, m := range messages {
		if data, err := mask(m); err == nil {
			masked = append(masked, data)
		}
	}
	return masked
}

// maskChannel encodes a Fast Connect element again, without the extension that holds its media key.
func maskChannel(data []byte) ([]byte, error) {
	open, err := channelCodec.Decode(data)
	if err != nil {
		return nil, err
	}
	return channelCodec.Encode(open)
}

// MaskControl is like [Mask] for an H.245 message. Of an unknown or invalid message, only the type remains.
func MaskControl(payload []byte) []byte {
	if masked, err := maskControl(payload); err == nil {
		return masked
	}
	return bytes.Clone(payload[:min(len(payload), 1)])
}

func maskControl(payload []byte) ([]byte, error) {
	c, err := DecodeControl(payload)
	if err != nil {
		return nil, err
	}
	if slices.Contains([]Kind{Capabilities, OpenChannel, RequestMode}, c.Kind) { // a Control lacks the formats that we do not support
		m, _ := controlCodec.Decode(payload) // DecodeControl has succeeded
		if masked, err := controlCodec.Encode(m); err == nil {
			return masked, nil
		}
	}
	c.Digits, c.Raw = strings.Repeat("*", len(c.Digits)), slices.Clip(c.Raw[:min(len(c.Raw), 1)])
	masked, err := c.Encode()
	if err == nil {
		_, err = DecodeControl(masked) // the type alone may be invalid, which would spoil a message that tunnels it
	}
	return masked, err
}
