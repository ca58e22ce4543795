// Package hep copies SIP messages and RTCP reports to a capture server such as HOMER, using HEP version 3.
//
// It never blocks signalling: messages that the server does not accept in time are dropped and counted. Digest
// responses and SRTP keys are masked before a message is sent.
//
//	e := hep.New(config)
//	e.Capture(message) // at each socket
//	err := e.Run(ctx)  // one connection; call it again after an error
package hep

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"hash/crc32"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"tandem/media"
	"tandem/media/homer"
	"tandem/node/data/trace"
)

const (
	maxQueued    = 4 << 20 // maximum total size of queued messages, in bytes
	maxMessages  = 8192    // maximum number of queued messages
	maxPayload   = 60_000  // longer messages are truncated, as the packet length field has 16 bits
	writeTimeout = 5 * time.Second
)

// Config describes the capture server and how to reach it.
type Config struct {
	URL      *url.URL // scheme udp, tcp or tls; the port defaults to 9060
	Password string
	Node     string
	Dialer   *net.Dialer
	// Correlate returns the Call-ID of the caller's leg, given the Call-ID of an outbound leg, or "" if it is unknown.
	Correlate func(callID string) string
	// LegOf returns the Call-ID of one side of a relay session, or "" if it is unknown.
	LegOf func(session string, side media.Side) string
}

// Exporter sends the messages of one node to one server.
type Exporter struct {
	// Sent and Dropped count the messages that were written to the server and the messages that were discarded.
	Sent, Dropped atomic.Uint64

	cfg     Config
	agentID uint32
	wake    chan struct{} // capacity 1; signals that messages are queued
	sending queue         // used only by Run
	packet  []byte        // used only by Run

	mu     sync.Mutex // guards queued
	queued queue
}

// queue is a list of messages whose bytes share one reusable buffer.
type queue struct {
	messages []message
	bytes    []byte
}

// message is a SIP message, or an RTCP packet if it has a session.
type message struct {
	trace.Message
	session string
	side    media.Side
}

// New returns an exporter that is not connected yet.
func New(cfg Config) *Exporter {
	return &Exporter{cfg: cfg, agentID: crc32.ChecksumIEEE([]byte(cfg.Node)) >> 1, wake: make(chan struct{}, 1)}
}

// Capture queues a copy of a message, or drops the message if the queue is full. It may be called from any goroutine.
func (e *Exporter) Capture(m trace.Message) { e.enqueue(message{Message: m}, 1) }

// CaptureRTCP is like Capture for an RTCP packet. It fills only half of the queue, so that RTCP never displaces SIP.
func (e *Exporter) CaptureRTCP(r media.RTCP) {
	m := message{trace.Message{At: time.Now(), Transport: "udp", Local: r.Local, Peer: r.Peer, Raw: r.Packet}, r.Session, r.Side}
	if r.Sent {
		m.Direction = trace.Out
	}
	e.enqueue(m, 2)
}

// enqueue adds a message unless one part in n of the queue is full.
func (e *Exporter) enqueue(m message, n int) {
	e.mu.Lock()
	if q, from := &e.queued, len(e.queued.bytes); from < maxQueued/n && len(q.messages) < maxMessages/n {
		q.bytes = append(q.bytes, m.Raw[:min(len(m.Raw), maxPayload)]...)
		m.Raw = q.bytes[from:]
		q.messages = append(q.messages, m)
	} else {
		e.Dropped.Add(1)
	}
	e.mu.Unlock()
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// Run connects to the server and sends queued messages until an error occurs or ctx ends.
func (e *Exporter) Run(ctx context.Context) error {
	conn, err := e.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-e.wake:
		}
		e.mu.Lock()
		e.sending, e.queued = e.queued, queue{e.sending.messages[:0], e.sending.bytes[:0]}
		e.mu.Unlock()
		if err := conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
			return err
		}
		for i, m := range e.sending.messages {
			if err := e.write(conn, &m); err != nil {
				e.Dropped.Add(uint64(len(e.sending.messages) - i))
				return err
			}
		}
	}
}

// write sends a SIP message, or the reports in an RTCP packet. It skips the RTCP of a call that has ended, because the
// server finds a report only by its Call-ID.
func (e *Exporter) write(conn net.Conn, m *message) error {
	kind, payloads, correlation := uint32(payloadSIP), [][]byte{m.Raw}, ""
	if m.session != "" {
		if correlation = e.cfg.LegOf(m.session, m.side); correlation == "" {
			return nil
		}
		kind, payloads = payloadRTCP, homer.Reports(m.Raw)
	} else if trace.Mask(m.Raw); m.Direction == trace.Out && bytes.HasPrefix(m.Raw, []byte("INVITE ")) {
		correlation = e.cfg.Correlate(m.CallID())
	}
	for _, payload := range payloads {
		e.packet = e.encode(e.packet, &m.Message, kind, payload, correlation)
		if _, err := conn.Write(e.packet); err != nil {
			return err
		}
		e.Sent.Add(1)
	}
	return nil
}

func (e *Exporter) dial(ctx context.Context) (net.Conn, error) {
	address := net.JoinHostPort(e.cfg.URL.Hostname(), cmp.Or(e.cfg.URL.Port(), "9060"))
	if e.cfg.URL.Scheme == "tls" {
		return (&tls.Dialer{NetDialer: e.cfg.Dialer}).DialContext(ctx, "tcp", address)
	}
	return e.cfg.Dialer.DialContext(ctx, e.cfg.URL.Scheme, address)
}

// Generic chunk types of HEP 3. The types for the destination address and port are not listed: add 1 to the type for
// the source address or port.
const (
	chunkFamily       = 1
	chunkProtocol     = 2
	chunkSourceIPv4   = 3
	chunkSourceIPv6   = 5
	chunkSourcePort   = 7
	chunkSeconds      = 9
	chunkMicroseconds = 10
	chunkPayloadType  = 11
	chunkAgentID      = 12
	chunkPassword     = 14
	chunkPayload      = 15
	chunkCorrelation  = 17
	chunkNodeName     = 19
)

// Values of the family, protocol and payload type chunks.
const (
	familyIPv4, familyIPv6   = 2, 10
	protocolTCP, protocolUDP = 6, 17
	payloadSIP, payloadRTCP  = 1, 5
)

// encode returns the HEP packet for a message, overwriting b. The chunks are in the same order as in the reference
// implementation, because some receivers rely on that order.
func (e *Exporter) encode(b []byte, m *trace.Message, kind uint32, payload []byte, correlation string) []byte {
	from, to := m.Peer, m.Local
	if m.Direction == trace.Out {
		from, to = to, from
	}
	family, source, skip := uint32(familyIPv6), byte(chunkSourceIPv6), 0
	if from.Addr().Unmap().Is4() {
		family, source, skip = familyIPv4, chunkSourceIPv4, 12
	}
	protocol := uint32(protocolTCP)
	if m.Transport == "udp" {
		protocol = protocolUDP
	}
	fromIP, toIP := from.Addr().As16(), to.Addr().As16()
	b = append(b[:0], "HEP3\x00\x00"...)
	b = number(b, chunkFamily, 1, family)
	b = number(b, chunkProtocol, 1, protocol)
	b = number(b, chunkSourcePort, 2, uint32(from.Port()))
	b = number(b, chunkSourcePort+1, 2, uint32(to.Port()))
	b = number(b, chunkSeconds, 4, uint32(m.At.Unix()))
	b = number(b, chunkMicroseconds, 4, uint32(m.At.Nanosecond()/1000))
	b = number(b, chunkPayloadType, 1, kind)
	b = number(b, chunkAgentID, 4, e.agentID)
	b = chunk(b, source, fromIP[skip:])
	b = chunk(b, source+1, toIP[skip:])
	b = chunk(b, chunkPassword, e.cfg.Password)
	b = chunk(b, chunkPayload, payload)
	b = chunk(b, chunkCorrelation, correlation)
	b = chunk(b, chunkNodeName, e.cfg.Node)
	binary.BigEndian.PutUint16(b[4:], uint16(len(b)))
	return b
}

// chunk appends a chunk that consists of vendor ID 0, the type, the length and the value. It appends nothing if the
// value is empty.
func chunk[T string | []byte](b []byte, kind byte, value T) []byte {
	if len(value) == 0 {
		return b
	}
	return append(binary.BigEndian.AppendUint16(append(b, 0, 0, 0, kind), uint16(6+len(value))), value...)
}

func number(b []byte, kind byte, size int, n uint32) []byte {
	var value [4]byte
	binary.BigEndian.PutUint32(value[:], n)
	return chunk(b, kind, value[4-size:])
}
