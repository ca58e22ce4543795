package trace

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"tandem/sip/h323/pdu"
)

// The transports of H.323 messages. The Raw field of such a message is a whole packet, including its TPKT header.
const (
	H323 = "h323" // call signalling: Q.931 with H.225.0, and any tunnelled H.245 messages
	H245 = "h245" // one message on a separate H.245 connection
)

// tpktHeader is the length of the header in front of each H.323 message, in bytes (RFC 1006 section 6).
const tpktHeader = 4

func (m *Message) isH323() bool { return m.Transport == H323 || m.Transport == H245 }

// payload returns an H.323 message without its TPKT header.
func (m *Message) payload() []byte { return m.Raw[min(len(m.Raw), tpktHeader):] }

// decodeH323 returns the summary of an H.323 message, and its contents with one value on each line.
func (m *Message) decodeH323() (summary, text string) {
	var decoded fmt.Stringer
	var err error
	if m.Transport == H245 {
		decoded, err = pdu.DecodeControl(m.payload())
	} else {
		decoded, err = pdu.Decode(m.payload())
	}
	if err != nil {
		return "malformed", err.Error() + "\n" + hex.Dump(m.Raw)
	}
	text = decoded.String()
	summary, _, _ = strings.Cut(text, "\n")
	return summary, text
}

// q931Header is the length of the protocol discriminator, call reference and message type (H.225.0 section 7.2.1).
const q931Header = 5

// maskedH323 returns the packet of an H.323 message without its secrets. Each DTMF digit becomes "*", because the digits
// may be a PIN. The message is encoded again, which drops H.235 tokens, keys and all other fields that package pdu does
// not know. If that fails, only the first bytes remain, which give the type of the message.
func (m *Message) maskedH323() []byte {
	payload := m.payload()
	if m.Transport == H245 {
		if control, err := pdu.DecodeControl(payload); err == nil {
			if masked, err := maskControl(&control); err == nil {
				return pdu.Packet(masked)
			}
		}
		return pdu.Packet(payload[:min(len(payload), 1)])
	}
	if message, err := pdu.Decode(payload); err == nil {
		message.Keypad = strings.Repeat("*", len(message.Keypad))
		tunnelled := message.Control
		message.Control = nil
		for _, control := range tunnelled {
			if _, err := maskControl(&control); err == nil {
				message.Control = append(message.Control, control)
			}
		}
		if masked, err := message.Encode(); err == nil {
			return pdu.Packet(masked)
		}
	}
	return pdu.Packet(payload[:min(len(payload), q931Header)])
}

// maskControl removes the digits and the undecoded content from an H.245 message, and encodes the message.
func maskControl(c *pdu.Control) ([]byte, error) {
	c.Digits, c.Raw = strings.Repeat("*", len(c.Digits)), c.Raw[:min(len(c.Raw), 1)]
	return c.Encode()
}

// inColumns returns the messages with their addresses normalised for a ladder diagram. H.323 connections use ephemeral
// ports. Without this step, each connection would add a column for the node, and each H.245 connection would add a
// column for the peer.
func inColumns(messages []Message) []Message {
	if !slices.ContainsFunc(messages, func(m Message) bool { return m.isH323() }) {
		return messages
	}
	out := slices.Clone(messages)
	locals, peers := map[netip.Addr]netip.AddrPort{}, map[netip.Addr]netip.AddrPort{}
	for i := range out {
		m := &out[i]
		if _, seen := locals[m.Local.Addr()]; !seen {
			locals[m.Local.Addr()] = m.Local
		}
		m.Local = locals[m.Local.Addr()]
		if m.Transport == H323 {
			peers[m.Peer.Addr()] = m.Peer
		} else if peer, seen := peers[m.Peer.Addr()]; seen && m.Transport == H245 {
			m.Peer = peer
		}
	}
	return out
}
