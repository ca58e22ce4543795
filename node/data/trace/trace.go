// Package trace keeps the SIP and H.323 messages of the last few minutes, so that a call can be shown as a ladder
// diagram or saved as a capture file.
//
// It records the messages that pass through the sockets in ring buffers of fixed size. New messages overwrite the
// oldest, recording a SIP message allocates no memory, and nothing is written to disk. The package never filters
// messages by importance and never waits for a reader.
//
//	r := trace.New(trace.Config{})
//	r.Record(trace.Message{...})                  // at each socket
//	messages := r.Find(trace.Query{CallIDs: ids}) // both legs, in chronological order
//	trace.Ladder(w, messages)
//	trace.PCAP(w, messages)
package trace

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// Direction says whether a message was received or sent.
type Direction uint8

// The possible values of a Direction.
const (
	In Direction = iota
	Out
)

// Message is one SIP or H.323 message as it was sent or received on a socket.
type Message struct {
	At        time.Time
	Direction Direction
	Transport string // "udp", "tcp", "tls", "ws", "wss", [H323] or [H245]
	Local     netip.AddrPort
	Peer      netip.AddrPort
	Raw       []byte
	// Dialog is the SIP Call-ID under which [Ring.Record] stores an H.323 message. [Ring.Find] leaves it empty.
	Dialog string
}

// CallID returns the Call-ID of the message, or "".
func (m *Message) CallID() string { return string(callIDOf(m.Raw)) }

// Config sets the memory limit of a Ring.
type Config struct {
	// Bytes is the total size of the ring buffers. If it is 0, the size is 32 MiB, which holds a few minutes at 100
	// calls per second.
	Bytes int
}

// Size limits of a Ring.
const (
	defaultBytes = 32 << 20
	minBytes     = 1 << 20
	// stripes is the number of message buffers. Each has its own lock, which reduces lock contention between calls.
	stripes = 16
	// maxRaw is the maximum number of bytes kept of a message. Longer messages are truncated.
	maxRaw = 16 << 10
	// maxFound is the maximum number of messages shown for one call. The newest messages are kept.
	maxFound = 2000
)

// Ring holds the newest messages. Its methods may be called from any goroutine.
type Ring struct {
	stripes [stripes]stripe
}

// New makes an empty ring.
func New(cfg Config) *Ring {
	size := max(cmp.Or(cfg.Bytes, defaultBytes), minBytes) / stripes
	r := &Ring{}
	for i := range r.stripes {
		r.stripes[i].slab = make([]byte, size)
	}
	return r
}

// Record stores a message until newer messages overwrite it. It copies m.Raw, and ignores a message without a Call-ID.
func (r *Ring) Record(m Message) {
	if m.isH323() {
		// Prefix the message with a SIP Call-ID header, so that the same search finds SIP and H.323 messages.
		m.Raw = slices.Concat([]byte("i:"+m.Dialog+labelEnd), m.Raw)
	}
	id := callIDOf(m.Raw)
	if len(id) == 0 {
		return
	}
	s := &r.stripes[stripeOf(id)]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(&m)
}

// labelEnd ends the label in front of a stored H.323 message.
const labelEnd = "\n\n"

// Query selects the messages of a call.
type Query struct {
	CallIDs []string
	// Prefix, if not empty, also selects the messages whose Call-ID begins with it. All outbound legs of a call have
	// the same Call-ID prefix.
	Prefix string
	// Registrant is an optional SIP user name. If it is set, the search also returns the REGISTER requests and
	// responses whose To header names this user.
	Registrant string
}

func (q *Query) match(raw []byte) bool {
	if q.Registrant != "" && bytes.HasSuffix(headerOf(raw, "CSeq", ""), []byte("REGISTER")) {
		return bytes.Contains(headerOf(raw, "To", "t"), []byte(":"+q.Registrant+"@"))
	}
	id := callIDOf(raw)
	return q.Prefix != "" && bytes.HasPrefix(id, []byte(q.Prefix)) || slices.Contains(q.CallIDs, string(id))
}

// Find returns the messages that a query selects, oldest first. It scans the whole ring, which takes about 10 ms.
func (r *Ring) Find(q Query) []Message {
	var found []Message
	for i := range r.stripes {
		found = r.stripes[i].find(found, &q)
	}
	return Newest(found)
}

// Newest sorts SIP messages by time and returns the most recent ones, up to the limit maxFound. The messages may come
// from several nodes.
func Newest(messages []Message) []Message {
	slices.SortStableFunc(messages, func(a, b Message) int { return a.At.Compare(b.At) })
	return messages[max(0, len(messages)-maxFound):]
}

// stripeOf returns the index of the buffer that holds the messages with a Call-ID.
func stripeOf(id []byte) uint32 {
	h := fnv.New32a()
	h.Write(id)
	return h.Sum32() % stripes
}

// stripe is a ring buffer of records, each consisting of a header and a message. A record never wraps around: if it
// does not fit before the end of the buffer, it is written at the beginning. The skipped space is padding, which is
// marked by a length of zero if a length field fits there.
type stripe struct {
	mu     sync.Mutex // guards the fields below
	slab   []byte
	head   int // offset at which the next record is written
	tail   int // offset of the oldest record
	filled int // bytes from tail to head, padding included
}

// header is the size of the fixed part of a record, in bytes.
const header = 4 + 8 + 1 + 1 + 18 + 18 // length, time, direction, transport, local, peer

// put writes a record, overwriting the oldest records if necessary.
func (s *stripe) put(m *Message) {
	raw := m.Raw[:min(len(m.Raw), maxRaw)]
	need := header + len(raw)
	if rest := len(s.slab) - s.head; rest < need { // the record does not fit before the end of the buffer
		s.room(rest)
		if rest >= 4 {
			binary.BigEndian.PutUint32(s.slab[s.head:], 0)
		}
		s.filled += rest
		s.head = 0
	}
	s.room(need)
	b := s.slab[s.head:s.head]
	b = binary.BigEndian.AppendUint32(b, uint32(need))
	b = binary.BigEndian.AppendUint64(b, uint64(m.At.UnixNano()))
	b = append(b, byte(m.Direction), byte(slices.Index(transports[:], m.Transport)))
	b = appendAddr(b, m.Local)
	b = appendAddr(b, m.Peer)
	copy(s.slab[s.head+len(b):], raw)
	s.head += need
	s.filled += need
	if s.head == len(s.slab) {
		s.head = 0
	}
}

// room drops the oldest records from the ring buffer until n bytes are free at the write position.
func (s *stripe) room(n int) {
	for len(s.slab)-s.filled < n {
		size := s.sizeAt(s.tail)
		s.filled -= size
		if s.tail += size; s.tail >= len(s.slab) {
			s.tail = 0
		}
	}
}

// sizeAt returns the length of the record at an offset. For padding, it returns the number of bytes left in the buffer.
func (s *stripe) sizeAt(at int) int {
	if len(s.slab)-at >= 4 {
		if n := binary.BigEndian.Uint32(s.slab[at:]); n != 0 {
			return int(n)
		}
	}
	return len(s.slab) - at
}

// find appends copies of the records that a query selects.
func (s *stripe) find(found []Message, q *Query) []Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, left := s.tail, s.filled; left > 0; {
		size := s.sizeAt(at)
		if size >= header && binary.BigEndian.Uint32(s.slab[at:]) != 0 {
			record := s.slab[at : at+size]
			if q.match(record[header:]) {
				found = append(found, read(record))
			}
		}
		left -= size
		if at += size; at >= len(s.slab) {
			at = 0
		}
	}
	return found
}

// read decodes a record into a Message.
func read(record []byte) Message {
	m := Message{
		At:        time.Unix(0, int64(binary.BigEndian.Uint64(record[4:]))),
		Direction: Direction(record[12]), Local: readAddr(record[14:32]), Peer: readAddr(record[32:50]),
		Raw: bytes.Clone(record[header:]),
	}
	if int(record[13]) < len(transports) {
		m.Transport = transports[record[13]]
	}
	if m.isH323() {
		_, m.Raw, _ = bytes.Cut(m.Raw, []byte(labelEnd))
	}
	return m
}

// transports lists the known transports. A record stores its transport as an index into this list.
var transports = [...]string{"udp", "tcp", "tls", "ws", "wss", H323, H245}

func appendAddr(b []byte, a netip.AddrPort) []byte {
	ip := a.Addr().As16()
	return binary.BigEndian.AppendUint16(append(b, ip[:]...), a.Port())
}

func readAddr(b []byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte(b)).Unmap(), binary.BigEndian.Uint16(b[16:]))
}

func callIDOf(raw []byte) []byte { return headerOf(raw, "Call-ID", "i") }

// headerOf finds the value of a header of a message by its long or compact name (RFC 3261 section 7.3). It does not
// parse the rest, because a traced message may be invalid.
func headerOf(raw []byte, long, compact string) []byte {
	for len(raw) > 0 {
		line, rest, _ := bytes.Cut(raw, []byte{'\n'})
		line = bytes.TrimSuffix(line, []byte{'\r'})
		if len(line) == 0 {
			return nil // end of the headers
		}
		if name, value, ok := bytes.Cut(line, []byte{':'}); ok && len(name) <= 16 {
			switch name = bytes.TrimRight(name, " \t"); {
			case len(name) == 1 && compact != "" && name[0]|0x20 == compact[0], len(name) == len(long) && strings.EqualFold(string(name), long):
				return bytes.TrimSpace(value)
			}
		}
		raw = rest
	}
	return nil
}
