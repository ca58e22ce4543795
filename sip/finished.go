package sip

import (
	"sync/atomic"
	"time"
	"unsafe"
)

// A finished transaction only has to recognise retransmissions for some seconds. It is therefore replaced with a small
// record, which counts toward no limit on transactions. The records of one queue have the same lifetime, so they expire
// in the order in which they were added.

// The queues of a shard's records. Calls have their own queue, so that a flood of other requests cannot displace them.
const (
	fifoCalls = iota // answered INVITEs, known sources' BYE and CANCEL, and our INVITEs; kept for 64*T1 (timers D, J, L and M)
	fifoOther        // other received requests; kept for 64*T1 (timer J)
	fifoBrief        // rejected INVITEs after their ACK, and our other requests; kept for T4 (timers I and K)
	fifos
)

const (
	// maxCallBytes limits the memory of fifoCalls, which holds 4,000 calls per second, and maxOtherBytes limits that of each
	// other queue. A full queue forgets its oldest records, whose retransmissions have become the least likely.
	maxCallBytes, maxOtherBytes = 128 << 20, 32 << 20
	// maxCallResponse is the largest response to a BYE or CANCEL that fifoCalls keeps, in bytes. The sender decides its size.
	maxCallResponse = 2048
	// recordsPerBlock is the number of records that are allocated together.
	recordsPerBlock = 56
	// sweepEvery is the shortest interval at which expired records are freed.
	sweepEvery = 250 * time.Millisecond
)

// record is what remains of a finished transaction.
type record struct {
	key   txKey         // originKey for a received INVITE that was answered, and otherwise the transaction's key
	until time.Duration // since the shard's epoch
	next  *record

	// A received INVITE sets these fields.
	invite txKey  // the transaction's key
	ack    txKey  // ackKey of the last ACK for the 2xx
	tag    string // our To-tag, for the response to a late CANCEL

	on ResponseFunc // receives further 2xx responses to our INVITE; may be nil

	// A retransmission is answered with this datagram, unless raw is nil. It is our response or our ACK.
	raw    []byte
	dest   Peer
	port   Conn
	status uint16
	hangup bool

	client bool // the request was ours
}

// repeating returns a record that answers each retransmission with a datagram.
func repeating(key txKey, out packet) record {
	return record{key: key, raw: out.raw, dest: out.dest, port: out.flow.conn, status: uint16(out.status), hangup: out.hangup}
}

func (r *record) packet() packet {
	out := packet{raw: r.raw, dest: r.dest, flow: flow{conn: r.port}, status: int(r.status), hangup: r.hangup}
	if r.client {
		out.method = ACK
	}
	return out
}

func (r *record) size() int { return int(unsafe.Sizeof(*r)) + cap(r.raw) + len(r.tag) }

// fifo is a queue of records, oldest first.
type fifo struct {
	head, tail *record
	block      []record // allocated and not used yet
	bytes      int
}

// finished holds the records of a shard.
type finished struct {
	records map[txKey]*record
	fifos   [fifos]fifo
	timer   timer
}

// keep adds a record to a queue. It replaces any record with the same key.
func (s *shard) keep(which int, r record, now time.Time) {
	l, lifetime, limit := &s.finished.fifos[which], 64*s.e.cfg.T1, maxOtherBytes
	switch which {
	case fifoCalls:
		limit = maxCallBytes
	case fifoBrief:
		lifetime = s.e.cfg.T4
	}
	for l.head != nil && l.bytes+r.size() > limit {
		s.forget(l)
	}
	if len(l.block) == 0 {
		l.block = make([]record, recordsPerBlock)
	}
	kept := &l.block[0]
	*kept, l.block = r, l.block[1:]
	kept.until = now.Sub(s.epoch) + lifetime
	if l.head == nil {
		l.head = kept
		if t, at := &s.finished.timer, now.Add(lifetime); t.index < 0 || at.Before(t.at) {
			s.set(t, at, time.Time{})
		}
	} else {
		l.tail.next = kept
	}
	l.tail, l.bytes = kept, l.bytes+r.size()
	s.finished.records[r.key] = kept
	s.gauge(kept).Add(1)
}

// recall returns the record with the given key, or nil.
func (s *shard) recall(key txKey, now time.Time) *record {
	if r := s.finished.records[key]; r != nil && r.until > now.Sub(s.epoch) {
		return r
	}
	return nil
}

// forget removes the oldest record of a queue.
func (s *shard) forget(l *fifo) {
	r := l.head
	if s.finished.records[r.key] == r {
		delete(s.finished.records, r.key)
	}
	s.gauge(r).Add(-1)
	l.head, l.bytes = r.next, l.bytes-r.size()
	*r = record{} // the rest of its block may live on
}

// sweep frees the expired records.
func (s *shard) sweep(now time.Time) {
	var next time.Time
	for i := range s.finished.fifos {
		l := &s.finished.fifos[i]
		for l.head != nil && l.head.until <= now.Sub(s.epoch) {
			s.forget(l)
		}
		if l.head == nil {
			continue
		}
		if at := s.epoch.Add(max(l.head.until, now.Sub(s.epoch)+sweepEvery)); next.IsZero() || at.Before(next) {
			next = at
		}
	}
	s.set(&s.finished.timer, next, time.Time{})
}

func (s *shard) gauge(r *record) *atomic.Int64 {
	if r.client {
		return &s.e.stats.ClientTx
	}
	return &s.e.stats.ServerTx
}

// recallInvite returns the record of the received INVITE to which a retransmission or a CANCEL belongs, or nil.
func (s *shard) recallInvite(req *Request, key txKey, now time.Time) *record {
	if r := s.recall(originKey(req, INVITE), now); r != nil && r.invite == key {
		return r
	}
	return s.recall(key, now)
}

// lateResponse handles a response to a finished client transaction.
func (s *shard) lateResponse(r *record, res *Response) {
	switch {
	case res.CSeqMethod != INVITE:
		s.e.stats.RetransmitsIn.Add(1)
	case res.Status/100 == 2 && r.on != nil:
		r.on(res, nil)
	case res.Status >= 300 && r.raw != nil:
		s.e.stats.RetransmitsIn.Add(1)
		s.send(r.packet(), nil)
	}
}
