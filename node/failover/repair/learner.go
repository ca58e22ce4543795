package repair

import (
	"bytes"
	"context"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// position holds the TCP state with which a restored connection continues.
type position struct {
	send, receive uint32 // the next sequence numbers
	timestamp     uint32 // our next timestamp, in milliseconds
	window        uint16 // the peer's receive window, before scaling
	early         []byte // unread data that precedes receive
}

// timestampLead is how far our TCP timestamps start ahead of the newest timestamp that the peer has seen, in
// milliseconds. The lead is needed because the old owner may still retransmit with later timestamps, and the peer drops
// segments whose timestamps decrease (RFC 7323 section 5).
const timestampLead = 10_000

// learner works out the position of one connection from the segments that its peer sends.
type learner struct {
	d     description
	heard chan struct{} // capacity 1; signals an answer to a probe

	mu       sync.Mutex // guards the fields below
	reset    bool
	answered bool
	newest   segment // newest segment without data; its sequence number is the peer's next number
	// data holds the oldest bytes seen from the peer that begin at a message boundary, and start is their sequence
	// number. If started is true and data is empty, start is the sequence number of the peer's FIN.
	started bool
	start   uint32
	data    []byte
}

// ask sends probes until the peer answers.
func (l *learner) ask(ctx context.Context, p *prober) error {
	select {
	case <-l.heard: // discard a signal that is older than this probe
	default:
	}
	for pause := firstRetry; ; pause = min(2*pause, maxRetry) {
		p.send(l.d)
		select {
		case <-ctx.Done():
			return errNoAnswer
		case <-time.After(pause):
			continue
		case <-l.heard:
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.reset {
			return unix.ECONNRESET
		}
		return nil
	}
}

// observe takes note of a segment from the peer. The caller may reuse the segment's data afterwards.
func (l *learner) observe(s segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case s.flags&flagRST != 0:
		if s.sequence != l.d.receive { // only the answer to a probe has this number (RFC 9293 section 3.10.7.1)
			return
		}
		l.reset = true
	case s.flags&(flagSYN|flagACK) != flagACK:
		return
	case len(s.data) > 0 || s.flags&flagFIN != 0:
		l.collect(s)
		return
	case l.answered && before(s.sequence, l.newest.sequence):
		return // a keep-alive, whose sequence number is one below the current number
	default:
		l.newest, l.answered = s, true
	}
	select {
	case l.heard <- struct{}{}:
	default:
	}
}

// collect stores the data of a segment in two cases: the segment begins a message that is older than the stored data,
// or it continues the stored data.
func (l *learner) collect(s segment) {
	known := l.start + uint32(len(l.data)) - s.sequence // how many bytes of the segment are already kept
	boundary := len(s.data) == 0 || bytes.HasPrefix(s.data, []byte{3, 0})
	switch {
	case boundary && (!l.started || before(s.sequence, l.start)):
		l.started, l.start, l.data = true, s.sequence, bytes.Clone(s.data)
	case l.started && known < uint32(len(s.data)) && len(l.data) < receiveWindow:
		l.data = append(l.data, s.data[known:]...)
	}
}

// position returns the position at which the connection continues. The peer must have answered a probe.
func (l *learner) position() position {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.newest
	at := position{send: s.ack, receive: s.sequence, timestamp: s.echo + timestampLead, window: s.window}
	if l.started && !before(s.sequence, l.start) {
		at.receive, at.early = l.start+uint32(len(l.data)), bytes.Clone(l.data)
	}
	return at
}

// before compares two sequence numbers, which wrap around (RFC 9293 section 3.4).
func before(a, b uint32) bool { return int32(a-b) < 0 }
