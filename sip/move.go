package sip

import (
	"net"
	"time"

	"tandem/chaos/contain"
)

// Connections do not move with a service address. This file has the operations with which the old and the new owner of
// an address keep the peers' transactions alive nevertheless.

// MaxMessage is the size in bytes of the longest message that an endpoint receives.
const MaxMessage = maxMessage

// Message is a received message that has not been parsed yet.
type Message struct {
	Source Peer
	Conn   Conn // the connection or additional port on which the message arrived
	Raw    []byte
}

// Deliver handles a message that [Config.Intercept] has taken, on this node or on the former owner of the address. The
// endpoint trusts m.Source. Deliver does not block, and does not keep m.Raw.
func (e *Endpoint) Deliver(m Message) {
	from := arrival{peer: m.Source, port: m.Conn}
	if c := e.streams.byFlow(packet{dest: m.Source, flow: flow{m.Source.Addr, m.Conn}}); c != nil && c.id == m.Conn {
		from.conn = c
	}
	_ = contain.Do(e.log, "SIP message", func() { e.process(from, m.Raw, e.known(m.Source.Addr.Addr())) })
}

// Unanswered calls pass for each request that arrived over a connection and whose sender still waits for the response.
// Over UDP, the sender would retransmit such a request to the next owner of the address. Call Unanswered when
// [Config.Permit] rejects all messages. It does not block; pass runs on the shards' goroutines.
func (e *Endpoint) Unanswered(pass func(Message)) {
	for _, s := range e.shards {
		_ = s.command(func(time.Time) { // an overloaded shard counts the loss
			for _, m := range s.held {
				if m.request != nil && m.status >= 200 {
					pass(*m.request)
				}
			}
			for _, tx := range s.servers {
				if tx.out.request != nil {
					pass(*tx.out.request)
				}
			}
		})
	}
}

// Retire asks all peers to close their connections, so that they reconnect to the next owner of the address. It closes
// only our direction of each connection, and the messages in transit are still received. A connection that is accepted
// later is treated in the same way after its first message.
func (e *Endpoint) Retire() { e.streams.retire() }

// closeWrite closes the sending direction of a connection, including the TCP connection below TLS.
func closeWrite(nc net.Conn) {
	if half, ok := nc.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // the reader notices a broken connection
	}
	if outer, ok := nc.(interface{ NetConn() net.Conn }); ok {
		closeWrite(outer.NetConn())
	}
}

// Reconnect opens a connection to a peer that had a connection to the former owner of the address, unless one is open.
// After a power loss, the peer does not know that its connection is dead, and would lose the next message that it writes.
// A connection attempt between the same two ports resets the dead connection, even if the peer then refuses the new one
// (RFC 9293 section 3.5.1). Reconnect does not block, and does nothing for transports other than TCP and TLS.
func (e *Endpoint) Reconnect(peer Peer) {
	if e.dials(peer.Transport) && peer.Addr.IsValid() {
		e.streams.lost.push(peer, commandBound)
	}
}

// Replace records that the connection of an authenticated request succeeds an earlier connection of the same device.
// Messages for the earlier connection are then sent over the new one.
func (e *Endpoint) Replace(earlier Conn, req *Request) {
	t := &e.streams
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.conns[req.Source]; c != nil && c.id == req.Conn && earlier != 0 && c.replaces == 0 {
		c.replaces, t.successors[earlier] = earlier, c
	}
}
