// Package ras implements the RAS protocol of H.225.0, with which H.323 endpoints register with a gatekeeper and ask it
// to admit their calls.
//
// A [Conn] exchanges messages over one UDP socket. A [Signer] and [Message.Verify] create and check the password tokens
// of H.235. An [Endpoint] maintains a registration with a gatekeeper. The package stores no registration of another
// endpoint, and never decides who may register.
package ras

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/sip/h323/pdu"
)

// Port is the UDP port of RAS (H.225.0 appendix IV).
const Port = 1719

const (
	// MaxDatagram is the size of the largest message that is accepted, in bytes.
	MaxDatagram = 4096
	// A request is sent up to attempts times. The wait for the response starts at firstWait and then doubles.
	attempts, firstWait = 3, time.Second
	// longestWait limits how long a peer can delay its response with Request In Progress.
	longestWait = 30 * time.Second
	// maxPending is the number of requests that may wait for their responses.
	maxPending = 4096
	// responseQueue is the number of responses that are buffered for one request: a Request In Progress, the final
	// response and their duplicates. Further responses are dropped.
	responseQueue = 4
)

// Errors of a request.
var (
	ErrTimeout = errors.New("no answer")
	ErrBusy    = errors.New("too many RAS requests are waiting for an answer")
)

// Message is a received message.
type Message struct {
	*pdu.RAS
	From netip.AddrPort
	Raw  []byte
}

// Stats holds the counters of the sockets of a node.
type Stats struct {
	Received  atomic.Uint64 // datagrams received
	Sent      atomic.Uint64 // datagrams sent
	Dropped   atomic.Uint64 // datagrams that Config.Gate has rejected
	Malformed atomic.Uint64 // datagrams that could not be decoded or were longer than MaxDatagram
	Timeouts  atomic.Uint64 // requests that got no response, or exceeded the limit on waiting requests
}

// Config holds the dependencies of a Conn. All fields are required. The functions must not block.
type Config struct {
	Socket net.PacketConn
	Gate   func(from netip.AddrPort) bool // reports whether a datagram should be decoded
	Handle func(Message)                  // receives every message that is not a response to our request
	Stats  *Stats
}

// Conn exchanges RAS messages over one socket. It is safe for concurrent use.
type Conn struct {
	cfg Config

	mu       sync.Mutex // guards the fields below
	sequence uint16
	pending  map[uint16]*exchange
}

// exchange is a request that waits for its response.
type exchange struct {
	kind      pdu.RASKind
	peer      netip.Addr
	responses chan Message
}

// NewConn returns a Conn. The caller must call Serve.
func NewConn(cfg Config) *Conn {
	return &Conn{cfg: cfg, sequence: uint16(rand.Uint32()), pending: map[uint16]*exchange{}}
}

// Serve reads messages until reading fails, and returns that error. Close the socket to stop it.
func (c *Conn) Serve() error {
	buffer := make([]byte, MaxDatagram+1)
	for {
		n, addr, err := c.cfg.Socket.ReadFrom(buffer)
		if err != nil {
			return err
		}
		c.cfg.Stats.Received.Add(1)
		udp, _ := addr.(*net.UDPAddr)
		m := Message{From: netip.AddrPortFrom(udp.AddrPort().Addr().Unmap(), udp.AddrPort().Port())}
		if !c.cfg.Gate(m.From) {
			c.cfg.Stats.Dropped.Add(1)
			continue
		}
		m.Raw = bytes.Clone(buffer[:n])
		if m.RAS, err = pdu.DecodeRAS(m.Raw); err != nil || n > MaxDatagram {
			c.cfg.Stats.Malformed.Add(1)
		} else if !c.deliver(m) {
			c.cfg.Handle(m)
		}
	}
}

// deliver passes a response to its request, and reports whether such a request is waiting.
func (c *Conn) deliver(m Message) bool {
	c.mu.Lock()
	x := c.pending[m.Sequence]
	c.mu.Unlock()
	if x == nil || x.peer != m.From.Addr() || m.Kind != x.kind+1 && m.Kind != x.kind+2 && m.Kind != pdu.RIP && m.Kind != pdu.XRS {
		return false
	}
	select {
	case x.responses <- m:
	default:
	}
	return true
}

// Send sends one datagram. A datagram that cannot be sent counts as lost, because RAS repeats its requests.
func (c *Conn) Send(to netip.AddrPort, datagram []byte) {
	if _, err := c.cfg.Socket.WriteTo(datagram, net.UDPAddrFromAddrPort(to)); err == nil {
		c.cfg.Stats.Sent.Add(1)
	}
}

// Request assigns a sequence number to a request, sends it, and retransmits it if necessary. It returns the
// confirmation, the rejection or an XRS (unknown message response). Responses for which the function accept returns
// false are ignored. The error is ErrTimeout after 7 s without a response, ErrBusy, the error of ctx, or an encoding
// error.
func (c *Conn) Request(ctx context.Context, to netip.AddrPort, r pdu.RAS, signer Signer, accept func(Message) bool) (Message, error) {
	x := &exchange{r.Kind, to.Addr(), make(chan Message, responseQueue)}
	if r.Sequence = c.enter(x); r.Sequence == 0 {
		c.cfg.Stats.Timeouts.Add(1)
		return Message{}, ErrBusy
	}
	defer c.leave(r.Sequence)
	timer, deadline := time.NewTimer(0), time.Now().Add(longestWait)
	defer timer.Stop()
	for sent := 0; ; {
		select {
		case <-ctx.Done():
			return Message{}, ctx.Err()
		case m := <-x.responses:
			if m.Kind == pdu.RIP {
				timer.Reset(min(time.Duration(m.Delay)*time.Millisecond, time.Until(deadline)))
			} else if accept(m) {
				return m, nil
			}
		case now := <-timer.C:
			if sent == attempts || !now.Before(deadline) {
				c.cfg.Stats.Timeouts.Add(1)
				return Message{}, ErrTimeout
			}
			datagram, err := signer.Encode(r, now) // a repeated token would look like a replay
			if err != nil {
				return Message{}, err
			}
			c.Send(to, datagram)
			timer.Reset(firstWait << sent)
			sent++
		}
	}
}

// enter returns the sequence number for a request, or 0 if too many requests are waiting.
func (c *Conn) enter(x *exchange) uint16 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) >= maxPending {
		return 0
	}
	for c.sequence++; c.sequence == 0 || c.pending[c.sequence] != nil; {
		c.sequence++
	}
	c.pending[c.sequence] = x
	return c.sequence
}

func (c *Conn) leave(sequence uint16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pending, sequence)
}
