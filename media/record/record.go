// Package record captures the audio of calls, stores it encrypted, and decodes it for playback.
//
// Payloads are stored as they arrive and are decoded only for playback, so recording costs almost no CPU time. All
// times are durations since an origin that the caller chooses, such as the answer of the call. Parts that were recorded
// on different nodes with the same origin therefore play as one recording. The package opens no files and starts no
// goroutines.
//
//	tap := record.NewTap(answered)
//	session.Tap(tap)
//	w, err := record.NewWriter(file, key, name)
//	chunk, open := tap.Drain(time.Now()) // about once per second
//	err = w.Write(chunk)
//
//	err = record.WriteWAV(out, length, record.Merge(record.Read(file, key, name)))
package record

import (
	"encoding/binary"
	"iter"
	"sync"
	"time"

	"tandem/media/codec"
)

// MaxChunk is the number of bytes that a Tap holds. It is enough for 7 seconds of G.711 in both directions.
const MaxChunk = 128 << 10

// channelRate limits the audio that is recorded from one party, in bytes per second. Each chunk of the recording may
// exceed the limit by one second's worth of data. Without the limit, one party could fill the recording buffer and
// leave no room for the other party's audio.
const channelRate = 16 << 10

// frameHeader is the size of an encoded Frame without its payload.
const frameHeader = 12

// Frame is the payload of one RTP packet.
type Frame struct {
	Channel   uint8    // 0 for the caller and 1 for the callee
	Codec     codec.ID // None for a codec that we cannot decode
	Timestamp uint32   // from the RTP header
	Payload   []byte
}

// Chunk holds all frames that arrived in a period. A period that no chunk covers is a gap in the recording.
type Chunk struct {
	From, To time.Duration
	Data     []byte // the encoded frames
}

// Frames returns the frames with their arrival times. It stops at the first malformed frame.
func (c Chunk) Frames() iter.Seq2[time.Duration, Frame] {
	return func(yield func(time.Duration, Frame) bool) {
		for b := c.Data; len(b) >= frameHeader; {
			end := frameHeader + int(binary.BigEndian.Uint16(b[10:]))
			if end > len(b) || b[0] > 1 || codec.ID(b[1]) >= codec.End {
				return
			}
			if !yield(millis(b[2:]), Frame{b[0], codec.ID(b[1]), binary.BigEndian.Uint32(b[6:]), b[frameHeader:end]}) {
				return
			}
			b = b[end:]
		}
	}
}

func millis(b []byte) time.Duration {
	return time.Duration(binary.BigEndian.Uint32(b)) * time.Millisecond
}

func appendMillis(b []byte, d time.Duration) []byte {
	return binary.BigEndian.AppendUint32(b, uint32(max(d, 0).Milliseconds()))
}

// Tap is a bounded queue between the packet path and one consumer. When it is full, it drops frames until the consumer
// drains it, so a slow consumer never delays a call.
type Tap struct {
	origin time.Time

	mu      sync.Mutex // guards the fields below
	next    Chunk
	free    []byte // the buffer of the previous chunk
	sizes   [2]int // the bytes of each channel in the field next
	stopped bool   // frames are dropped, and next.To is final
	closed  bool
}

// NewTap returns a tap that begins now, and that measures time from the given origin.
func NewTap(origin time.Time) *Tap {
	return &Tap{origin: origin, next: Chunk{From: max(time.Since(origin), 0)}}
}

// Add copies a frame into the queue, and reports whether the tap is still open. It does not allocate once the buffers
// have grown to the call's data rate.
func (t *Tap) Add(now time.Time, f Frame) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	size, elapsed := frameHeader+len(f.Payload), max(now.Sub(t.origin)-t.next.From, 0)
	if float64(t.sizes[f.Channel]+size) > channelRate*(1+elapsed.Seconds()) {
		return !t.closed
	}
	t.sizes[f.Channel] += size
	if len(t.next.Data)+size > MaxChunk {
		t.stop(now)
	}
	if !t.stopped {
		b := appendMillis(append(t.next.Data, f.Channel, byte(f.Codec)), now.Sub(t.origin))
		b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(b, f.Timestamp), uint16(len(f.Payload)))
		t.next.Data = append(b, f.Payload...)
	}
	return !t.closed
}

// stop sets the end time of the current chunk of audio, unless it is already set. The caller must hold t.mu.
func (t *Tap) stop(now time.Time) {
	if !t.stopped {
		t.stopped, t.next.To = true, max(now.Sub(t.origin), t.next.From)
	}
}

// Drain returns the frames that were added since the previous Drain. The chunk is valid until the next Drain. If the
// result open is false, the tap has been closed and this is its last chunk.
func (t *Tap) Drain(now time.Time) (c Chunk, open bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stop(now)
	c, from := t.next, max(now.Sub(t.origin), t.next.To)
	t.next, t.free, t.stopped = Chunk{From: from, To: from, Data: t.free[:0]}, c.Data, t.closed
	t.sizes = [2]int{}
	return c, !t.closed
}

// Close ends the tap. The session or the consumer may call it, also repeatedly.
func (t *Tap) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stop(time.Now())
	t.closed = true
}
