package sip

import (
	"context"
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
	Since  time.Time // when the first node received the message
}

// Deliver handles a message that [Config.Intercept] has taken, on this node or on the former owner of the address. The
// endpoint trusts m.Source. Deliver does not block, and does not keep m.Raw.
func (e *Endpoint) Deliver(m Message) {
	from := arrival{peer: m.Source, port: m.Conn, since: m.Since, waited: time.Since(m.Since)}
	if c := e.streams.byFlow(packet{dest: m.Source, flow: flow{m.Source.Addr, m.Conn}}); c != nil && c.id == m.Conn {
		from.conn = c
	} else if e.known(m.Source.Addr.Addr()) {
		e.Reconnect(m.Source) // the address may have left before the former owner could close the connection
	}
	_ = contain.Do(e.log, "SIP message", func() { e.process(from, m.Raw, e.known(m.Source.Addr.Addr())) })
}

// InvitePatience is how long a new call may wait before it is parsed. A caller that has had no response cannot send a
// CANCEL (RFC 3261 section 9.1), so it gives up silently and tries another route.
const InvitePatience = 5 * time.Second

// NoteCancel examines a CANCEL that [Config.Intercept] has taken. It returns true if the endpoint already has the call, so
// that the CANCEL can be delivered at once. Otherwise the endpoint will reject the INVITE with 487 when it is delivered.
func (e *Endpoint) NoteCancel(cancel Message) (known bool) {
	_ = contain.Do(e.log, "SIP message", func() {
		if m, err := parse(cancel.Raw); err == nil && m.req != nil {
			if known = e.expectsCancel(serverKey(m.req, INVITE)); !known {
				e.canceled.add(e.cancelKey(m.req, cancel.Source), 64*e.cfg.T1)
			}
		}
	})
	return known
}

// cancelKey is the same for an initial INVITE and for each CANCEL that [Config.StrictCancel] allows to stop it.
func (e *Endpoint) cancelKey(req *Request, from Peer) txKey {
	if e.cfg.StrictCancel {
		return callerKey(req, from)
	}
	return serverKey(req, INVITE)
}

// abandoned returns the status for a new call whose caller has given up, or may have, while the INVITE was waiting in
// the socket's buffer or for [Endpoint.Deliver]. It returns 0 for any other request.
func (e *Endpoint) abandoned(req *Request, from arrival) int {
	if !req.opensCall() {
		return 0
	}
	switch key := serverKey(req, INVITE); {
	case e.admitted.has(key):
	case e.canceled.has(e.cancelKey(req, from.peer)):
		return 487
	case from.waited > InvitePatience:
		e.rejected.add(key, 64*e.cfg.T1)
		return 503
	}
	return 0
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
// later is treated in the same way after its first messages.
func (e *Endpoint) Retire() { e.streams.retire() }

func (t *connTable) isRetired() bool {
	select {
	case <-t.retired:
		return true
	default:
		return false
	}
}

// retirePause is how long a new TLS connection must be idle before a retired endpoint closes it. Messages pile up in the
// peer during the handshake, and Kamailio fails those that it has not written when it sees the close. A longer pause would
// make it more likely that the address leaves while the connection is open.
const retirePause = 10 * time.Millisecond

// awaitPause waits until no message has arrived for retirePause, or ctx ends.
func (c *conn) awaitPause(ctx context.Context) {
	for ctx.Err() == nil && c.active.Swap(false) {
		wait(ctx, retirePause)
	}
}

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
// (RFC 9293 section 3.5.1). For WebSocket, that reset is the only effect. Reconnect does not block, and ignores UDP peers.
func (e *Endpoint) Reconnect(peer Peer) {
	if (e.dials(peer.Transport) || e.cfg.WebSocket.resets(peer.Transport)) && peer.Addr.IsValid() {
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

// Remind sends a ringing INVITE again, because the service address that relays it has moved. See [Options.Remind]. Over
// UDP, the reminder is repeated until a response arrives. Remind returns ErrBusy if the endpoint is overloaded.
func (tx *ClientTx) Remind() error {
	return tx.shard.command(func(now time.Time) {
		if tx.method == INVITE && tx.state == clientProceeding {
			tx.out, _ = tx.shard.e.packet(tx.req)
			tx.resend = now.Add(tx.shard.e.cfg.T1)
			tx.schedule()
		}
	})
}

// remind implements [Options.Remind]. It waits while nothing may be sent, so that a Cancel can still prevent the INVITE.
func (tx *ClientTx) remind(now time.Time) {
	tx.resend = time.Time{}
	switch s := tx.shard; {
	case tx.canceled:
	case s.e.allowed(0, false):
		s.e.stats.RetransmitsOut.Add(1)
		s.send(tx.out, nil)
		if !tx.out.dest.Transport.Stream() {
			tx.resend = now.Add(s.e.cfg.T2)
		}
	default:
		tx.resend = now.Add(s.e.cfg.T1)
	}
	tx.schedule()
}
