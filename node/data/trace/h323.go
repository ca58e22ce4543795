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

// maskedH323 returns the packet of an H.323 message without its secrets.
func (m *Message) maskedH323() []byte {
	if m.Transport == H245 {
		return pdu.Packet(pdu.MaskControl(m.payload()))
	}
	return pdu.Packet(pdu.Mask(m.payload()))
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
