package sip

import (
	"net/netip"
	"strings"
)

// Transport is the protocol that carries SIP, such as UDP.
type Transport uint8

// The transports of an endpoint. The values are part of stored records.
const (
	UDP Transport = 0
	TCP Transport = 1
	TLS Transport = 2
	WS  Transport = 3 // WebSocket (RFC 7118); inbound connections only
	WSS Transport = 4 // WebSocket over TLS; inbound connections only
	// H323 is an in-process transport that carries SIP between the switch's SIP call logic and package h323. The peer
	// address is the address of the H.323 device for which the messages are translated. See Config.H323.
	H323 Transport = 5
)

// lastTransport is the highest valid Transport value in stored data.
const lastTransport = H323

// Name returns the name in lower case, as in the transport parameter of a URI (RFC 3261 section 19.1.1).
func (t Transport) Name() string {
	if t > lastTransport {
		t = UDP
	}
	return [...]string{UDP: "udp", TCP: "tcp", TLS: "tls", WS: "ws", WSS: "wss", H323: "h323"}[t]
}

// String returns the name that the transport has in a Via header.
func (t Transport) String() string {
	switch t {
	case TCP:
		return "TCP"
	case TLS:
		return "TLS"
	case WS:
		return "WS"
	case WSS:
		return "WSS"
	case H323:
		return "H323"
	}
	return "UDP"
}

// Stream reports whether the transport uses connections. Such a transport is reliable and needs no retransmissions.
// H323 is not a stream, because an endpoint drops its messages like datagrams when it is overloaded or out of service.
func (t Transport) Stream() bool { return t != UDP && t != H323 }

// defaultPort returns the port of a Via that names none (RFC 3261 section 18.1.1).
func (t Transport) defaultPort() int {
	if t == TLS {
		return 5061
	}
	return 5060
}

// ParseTransport parses a transport name from a Via or a URI's transport parameter, ignoring case.
func ParseTransport(name string) (Transport, bool) {
	for t := UDP; t <= lastTransport; t++ {
		if strings.EqualFold(name, t.String()) {
			return t, true
		}
	}
	return UDP, false
}

// Peer is the far end of a message: its transport and address.
type Peer struct {
	Transport Transport
	Addr      netip.AddrPort
}

// String formats the peer, for example as "udp:192.0.2.1:5060".
func (p Peer) String() string {
	return p.Transport.Name() + ":" + p.Addr.String()
}

// Conn is the ID of one connection of an endpoint, or 0 for none. Messages in a dialog select their connection by this
// ID, because an address can be reassigned to another peer (within a minute, behind NAT). IDs are random, so a node
// that takes over a dialog finds no connection with the stored ID, and connects to the peer's Contact instead.
type Conn uint64
