package cluster

import (
	"context"
	"net"
)

// Proto identifies the protocol of a connection. In production, it is part of the TLS ALPN name, so that one port
// serves all protocols.
type Proto string

// The stream protocols.
const (
	ProtoRaft   Proto = "raft"
	ProtoRPC    Proto = "rpc"
	ProtoGossip Proto = "gossip"
	// ProtoMeet connects nodes of any generation. This package does not use it.
	ProtoMeet Proto = "meet"
)

// Network provides connections between members that have proven that they belong to this cluster. Package transport
// implements it for production, and tests use an in-memory network.
//
// A connection may have a method Peer() string, which returns the name in the certificate of the other end. If it does,
// messages that claim to come from another node are rejected.
type Network interface {
	// Dial connects to a member's advertised address.
	Dial(ctx context.Context, addr string, proto Proto) (net.Conn, error)
	// Listen returns the listener for one protocol. It is called once per protocol.
	Listen(proto Proto) (net.Listener, error)
	// Packets returns the datagram socket of gossip, bound to the same port. It is
	// called once.
	Packets() (net.PacketConn, error)
}
