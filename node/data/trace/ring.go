package trace

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// stripe is a ring buffer of records. A record never wraps around: if it does not fit before the end of the buffer, it
// is written at the beginning. The skipped space is padding, which is marked by a length of zero if a length field fits
// there.
type stripe struct {
	mu      sync.Mutex // guards the fields below
	slab    []byte
	head    int // offset at which the next record is written
	tail    int // offset of the oldest record
	filled  int // bytes from tail to head, padding included
	unsaved int // bytes before head that drain has not returned yet, padding included
}

// put writes a record, overwriting the oldest records if necessary. It returns the number of unsaved records that it
// has overwritten.
func (s *stripe) put(m *Message, serial uint32) (lost uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	raw := m.Raw[:min(len(m.Raw), maxRaw)]
	need := header + len(raw)
	if rest := len(s.slab) - s.head; rest < need { // the record does not fit before the end of the buffer
		lost = s.room(rest)
		clear(s.slab[s.head:])
		s.advance(rest)
	}
	lost += s.room(need)
	b := s.slab[s.head:s.head]
	b = binary.BigEndian.AppendUint32(b, uint32(need))
	b = binary.BigEndian.AppendUint64(b, uint64(m.At.UnixNano()))
	b = append(b, byte(m.Direction), byte(slices.Index(transports[:], m.Transport)))
	b = appendAddr(b, m.Local)
	b = appendAddr(b, m.Peer)
	b = binary.BigEndian.AppendUint32(b, serial)
	copy(s.slab[s.head+len(b):], raw)
	s.advance(need)
	return lost
}

func (s *stripe) advance(n int) {
	s.head = (s.head + n) % len(s.slab)
	s.filled += n
	s.unsaved += n
}

// room drops the oldest records until n bytes are free at the write position. It returns how many of them were unsaved.
func (s *stripe) room(n int) (lost uint64) {
	for len(s.slab)-s.filled < n {
		r, size := s.at(s.tail)
		s.filled -= size
		s.tail = (s.tail + size) % len(s.slab)
		if s.unsaved > s.filled && r != nil {
			lost++
		}
		s.unsaved = min(s.unsaved, s.filled)
	}
	return lost
}

// at returns the record at an offset and its size. For padding, it returns nil and the size of the padding.
func (s *stripe) at(offset int) (record, int) {
	r := firstRecord(s.slab[offset:])
	return r, cmp.Or(len(r), len(s.slab)-offset)
}

// newest yields the records in the last n bytes that were written. The caller holds the lock.
func (s *stripe) newest(n int) iter.Seq[record] {
	return func(yield func(record) bool) {
		for n > 0 {
			r, size := s.at((s.head - n + len(s.slab)) % len(s.slab))
			if r != nil && !yield(r) {
				return
			}
			n -= size
		}
	}
}

// find appends copies of the records that a query selects.
func (s *stripe) find(found []record, q *Query) []record {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.newest(s.filled) {
		if q.match(r) {
			found = append(found, slices.Clone(r))
		}
	}
	return found
}

// drain appends the records that were written since the previous call. They also stay in the ring buffer.
func (s *stripe) drain(to []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.newest(s.unsaved) {
		to = append(to, r...)
	}
	s.unsaved = 0
	return to
}

// record is an encoded message, in memory or in a file. It consists of a header and the raw message.
type record []byte

// header is the size of the fixed part of a record, in bytes.
const header = 4 + 8 + 1 + 1 + 18 + 18 + 4 // length, time, direction, transport, local, peer, serial number

// firstRecord returns the record at the start of b, or nil if there is no complete record.
func firstRecord(b []byte) record {
	if len(b) >= header {
		if n := int(binary.BigEndian.Uint32(b)); n >= header && n <= len(b) {
			return b[:n]
		}
	}
	return nil
}

// records yields the consecutive records in b.
func records(b []byte) iter.Seq[record] {
	return func(yield func(record) bool) {
		for r := firstRecord(b); r != nil && yield(r); r = firstRecord(b) {
			b = b[len(r):]
		}
	}
}

// nanos returns the time of the message in Unix nanoseconds.
func (r record) nanos() int64 { return int64(binary.BigEndian.Uint64(r[4:])) }

// compare orders records by time, then by serial number. It returns 0 for two copies of the same record.
func (r record) compare(other record) int {
	if order := cmp.Compare(r.nanos(), other.nanos()); order != 0 {
		return order
	}
	return bytes.Compare(r[header-4:header], other[header-4:header])
}

func (r record) transport() string {
	if int(r[13]) < len(transports) {
		return transports[r[13]]
	}
	return ""
}

// masked returns the record without its secrets, and may modify r. Every record that leaves the ring buffers passes
// through it.
func (r record) masked() record {
	if t := r.transport(); t != H323 && t != H245 {
		Mask(r[header:])
		return r
	}
	m := r.message()
	r = slices.Concat(r[:len(r)-len(m.Raw)], m.maskedH323())
	binary.BigEndian.PutUint32(r, uint32(len(r)))
	return r
}

// message decodes the record. The result shares its memory with r.
func (r record) message() Message {
	m := Message{
		At: time.Unix(0, r.nanos()), Direction: Direction(r[12]), Transport: r.transport(),
		Local: readAddr(r[14:32]), Peer: readAddr(r[32:50]), Raw: r[header:],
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
