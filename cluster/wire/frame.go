package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// MaxPayload is the maximum payload of one frame. It is far above the size of any entry or snapshot record, but keeps a
// damaged length field from making a reader wait for gigabytes.
const MaxPayload = 64 << 20

// checksumSize is the length of the crc32c that ends a frame.
const checksumSize = 4

// Frame is an encoded record with its version and kind.
type Frame struct {
	Version uint8  // version of the record's layout, starting at 1
	Kind    uint8  // the type of record; the frame's user defines the values
	Payload []byte // the record; aliases the bytes that the frame was read from
}

// AppendFrame appends a frame to dst. A frame consists of the version, the kind, the length of the payload (encoded
// like Codec.Uint), the payload, and a crc32c (Castagnoli, little-endian) of all preceding bytes. AppendFrame panics if
// the payload exceeds MaxPayload, because no reader would accept it.
func AppendFrame(dst []byte, version, kind uint8, payload []byte) []byte {
	return endFrame(append(beginFrame(dst, version, kind, len(payload)), payload...), len(dst))
}

// beginFrame appends the head of a frame to dst, and makes room for the rest of the frame.
func beginFrame(dst []byte, version, kind uint8, payload int) []byte {
	if payload > MaxPayload {
		panic(fmt.Sprintf("wire: frame of %d bytes, at most %d", payload, MaxPayload))
	}
	dst = append(slices.Grow(dst, 2+binary.MaxVarintLen32+payload+checksumSize), version, kind)
	return binary.AppendUvarint(dst, uint64(payload))
}

// endFrame appends the checksum of the frame that begins at dst[start].
func endFrame(dst []byte, start int) []byte {
	return binary.LittleEndian.AppendUint32(dst, checksum(dst[start:]))
}

// ReadFrame reads the frame at the start of b, and returns it with the rest of b. The argument newest is the highest
// frame version to accept. It returns ErrTruncated, ErrTooLong, ErrMalformed or ErrChecksum for a damaged frame, and
// ErrVersion for an intact frame of another version.
func ReadFrame(b []byte, newest uint8) (f Frame, rest []byte, err error) {
	head, size, err := measure(b)
	if err != nil {
		return Frame{}, b, err
	}
	if len(b) < size {
		return Frame{}, b, fmt.Errorf("frame of %d bytes, %d there: %w", size, len(b), ErrTruncated)
	}
	body := b[:size-checksumSize]
	if want, got := binary.LittleEndian.Uint32(b[len(body):]), checksum(body); got != want {
		return Frame{}, b, fmt.Errorf("frame of %d bytes: crc32c %08x, computed %08x: %w", size, want, got, ErrChecksum)
	}
	f = Frame{Version: b[0], Kind: b[1], Payload: body[head:len(body):len(body)]}
	if f.Version == 0 || f.Version > newest {
		return Frame{}, b, fmt.Errorf("frame of kind %d: version %d, known are 1 to %d: %w", f.Kind, f.Version, newest, ErrVersion)
	}
	return f, b[size:], nil
}

// measure returns the length of a frame's head (version, kind, length) and of the whole frame. Only the head must be
// present in b.
func measure(b []byte) (head, size int, err error) {
	if len(b) < 2 {
		return 0, 0, fmt.Errorf("frame head: %w", ErrTruncated)
	}
	length, n, err := uvarint(b[2:])
	if err != nil {
		return 0, 0, fmt.Errorf("frame length: %w", err)
	}
	if length > MaxPayload {
		return 0, 0, fmt.Errorf("frame of %d bytes, at most %d: %w", length, MaxPayload, ErrTooLong)
	}
	head = 2 + n
	return head, head + int(length) + checksumSize, nil
}

// checksum returns the crc32c of b. MakeTable returns the standard library's shared table, which enables the
// processor's CRC instruction.
func checksum(b []byte) uint32 {
	return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))
}

// streamBuffer is the buffer size of Writer and Reader. It is large enough to make the cost of system calls per frame
// negligible.
const streamBuffer = 64 << 10

// Writer writes frames to a stream. A stream that is truncated between two frames looks complete, so the caller should
// write a final frame that marks the end.
type Writer struct {
	w   io.Writer
	buf []byte
	err error
}

// NewWriter returns a Writer that writes to w. The caller must call Flush at the end.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// WriteFrame adds a frame. The payload may be reused when it returns. Once the
// stream has failed, every call returns that error.
func (w *Writer) WriteFrame(version, kind uint8, payload []byte) error {
	w.buf = AppendFrame(w.buf, version, kind, payload)
	if len(w.buf) < streamBuffer {
		return w.err
	}
	return w.Flush()
}

// Flush writes the frames that are still in the buffer.
func (w *Writer) Flush() error {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.w.Write(w.buf)
	}
	w.buf = w.buf[:0]
	return w.err
}

// Reader reads the frames of a stream.
type Reader struct {
	r      *bufio.Reader
	newest uint8
	frame  []byte
}

// NewReader returns a Reader for r. The argument newest is the highest frame version to accept. The Reader is buffered,
// so it may read from r beyond the frames that it returns.
func NewReader(r io.Reader, newest uint8) *Reader {
	return &Reader{r: bufio.NewReaderSize(r, streamBuffer), newest: newest}
}

// Next returns the next frame, io.EOF after the last frame, or an error as ReadFrame does. The payload is valid until
// the next call.
func (r *Reader) Next() (Frame, error) {
	// At the end of the stream, Peek returns fewer bytes than requested.
	head, err := r.r.Peek(2 + binary.MaxVarintLen64)
	if err != nil && (!errors.Is(err, io.EOF) || len(head) == 0) {
		return Frame{}, err
	}
	_, size, err := measure(head)
	if err != nil {
		return Frame{}, err
	}
	r.frame = r.frame[:0]
	for len(r.frame) < size { // allocate for the bytes that arrive, not for the announced length
		have, step := len(r.frame), min(size-len(r.frame), streamBuffer)
		r.frame = slices.Grow(r.frame, step)[:have+step]
		n, err := io.ReadFull(r.r, r.frame[have:])
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return Frame{}, fmt.Errorf("frame of %d bytes, %d there: %w", size, have+n, ErrTruncated)
		}
		if err != nil {
			return Frame{}, err
		}
	}
	f, _, err := ReadFrame(r.frame, r.newest)
	return f, err
}
