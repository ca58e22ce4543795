// Package trace keeps the SIP and H.323 messages of calls, so that a call can be shown as a ladder diagram or saved as a
// capture file.
//
// The sockets record their messages in ring buffers of fixed size. Recording a SIP message allocates no memory and
// never waits for the disk. A periodic job compresses the new messages into files. Credentials, SRTP keys and DTMF
// digits never leave the ring buffers. The package starts no goroutines and keeps no files open.
//
//	s := trace.New(trace.Config{Dir: dir})
//	s.Record(trace.Message{...})                            // at each socket
//	s.Save(limits)                                          // every SaveEvery
//	messages, err := s.Find(ctx, trace.Query{CallIDs: ids}) // both legs, in chronological order
//	trace.Ladder(w, messages)
//	trace.PCAP(w, messages)
package trace

import (
	"bytes"
	"cmp"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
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
	// Dialog is the SIP Call-ID under which [Store.Record] stores an H.323 message. [Store.Find] leaves it empty.
	Dialog string

	outline string // replaces Raw; see Outline
}

// CallID returns the Call-ID of the message, or "".
func (m *Message) CallID() string { return string(callIDOf(m.Raw)) }

// Config configures a Store.
type Config struct {
	// Bytes is the total size of the ring buffers. If it is 0, the size is 32 MiB, which holds a few minutes at 100
	// calls per second.
	Bytes int
	// Dir is the directory for the files. If it is empty, messages are kept only in memory.
	Dir string
	// DiskSpace returns the free and total bytes of the file system. If it is nil, the free space is not checked.
	DiskSpace func() (free, total uint64, err error)
	Logger    *slog.Logger // nil disables logging
}

// Size limits of a Store.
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

// Store holds the newest messages in memory, and the messages of calls on disk. Its methods may be called from any
// goroutine.
type Store struct {
	cfg     Config
	stripes [stripes]stripe
	serial  atomic.Uint32 // distinguishes records with the same time
	floor   atomic.Int64  // messages before these Unix nanoseconds have been dropped
	size    atomic.Int64

	overrun, unwritten, damaged atomic.Uint64

	turn     chan struct{} // capacity 1; the goroutine that fills it owns the fields below
	files    []*file       // oldest first
	current  *file         // receives the next block; nil after a restart, because the last file may be incomplete
	lastFile uint64
	writer   blockWriter
	drained  []byte
	batch    []record
	dialogs  [1024]uint32 // keys of Call-IDs; see belongsToCall
	reported time.Time
}

// New returns a store with the files that are in cfg.Dir. It only logs a disk error, because calls work without traces.
func New(cfg Config) *Store {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Store{cfg: cfg, turn: make(chan struct{}, 1)}
	for i := range s.stripes {
		s.stripes[i].slab = make([]byte, max(cmp.Or(cfg.Bytes, defaultBytes), minBytes)/stripes)
	}
	var err error
	s.files, err = listFiles(cfg.Dir)
	s.report(err)
	for _, f := range s.files {
		s.size.Add(f.size())
		s.lastFile = f.number
	}
	return s
}

// Record puts a message into the ring buffers. It copies m.Raw, and ignores a message without a Call-ID.
func (s *Store) Record(m Message) {
	if m.isH323() {
		// Prefix the message with a SIP Call-ID header, so that the same search finds SIP and H.323 messages.
		m.Raw = slices.Concat([]byte("i:"+m.Dialog+labelEnd), m.Raw)
	}
	id := callIDOf(m.Raw)
	if len(id) == 0 {
		return
	}
	if lost := s.stripes[keyOf(id)%stripes].put(&m, s.serial.Add(1)); lost > 0 {
		s.overrun.Add(lost)
	}
}

// labelEnd ends the label in front of a stored H.323 message.
const labelEnd = "\n\n"

// Stats holds the counters of a Store.
type Stats struct {
	Bytes     int64  // size of the files
	Overrun   uint64 // messages that were overwritten in memory before they were saved
	Unwritten uint64 // messages that were not saved because the disk was full or failed
	Damaged   uint64 // failed reads of a block or an index
}

// Stats returns the current counters.
func (s *Store) Stats() Stats {
	return Stats{Bytes: s.Size(), Overrun: s.overrun.Load(), Unwritten: s.unwritten.Load(), Damaged: s.damaged.Load()}
}

func callIDOf(raw []byte) []byte { return headerOf(raw, "Call-ID", "i") }

// headerOf finds the value of a header of a message by its long or compact name (RFC 3261 section 7.3). It does not
// parse the rest, because a traced message may be invalid.
func headerOf(raw []byte, long, compact string) []byte {
	for len(raw) > 0 {
		var field []byte
		if field, raw = cutField(raw); len(field) == 0 {
			return nil // end of the headers
		}
		switch {
		case hasPrefix(field, long):
			field = field[len(long):]
		case compact != "" && field[0]|0x20 == compact[0]:
			field = field[1:]
		default:
			continue
		}
		if field = bytes.TrimSpace(field); len(field) > 0 && field[0] == ':' {
			return bytes.TrimSpace(field[1:])
		}
	}
	return nil
}
