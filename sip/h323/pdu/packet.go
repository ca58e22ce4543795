package pdu

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ErrMalformed is wrapped by every error about the framing or the encoding of a received message.
var ErrMalformed = errors.New("malformed H.323 message")

// MaxPayload is the size of the largest message that is read or written, in bytes.
const MaxPayload = 16 << 10

// The TPKT header consists of the version, a reserved byte and a length that includes the header (RFC 1006 section 6).
const tpktVersion, tpktHeader = 3, 4

// ReadPacket reads one TPKT packet and returns its payload in a new slice. An empty payload is a keep-alive. It returns
// an error that wraps [ErrMalformed] if the header is invalid or announces more than [MaxPayload] bytes, io.EOF if the
// stream ends between two packets, and otherwise the error of r.
func ReadPacket(r *bufio.Reader) ([]byte, error) {
	header, err := r.Peek(tpktHeader)
	switch {
	case len(header) > 0 && header[0] != tpktVersion:
		return nil, malformed("the TPKT version is %d instead of %d", header[0], tpktVersion)
	case len(header) > 0 && err == io.EOF:
		return nil, io.ErrUnexpectedEOF
	case err != nil:
		return nil, err
	}
	size := int(binary.BigEndian.Uint16(header[2:]))
	if size < tpktHeader || size > tpktHeader+MaxPayload {
		return nil, malformed("the TPKT length %d is not between %d and %d", size, tpktHeader, tpktHeader+MaxPayload)
	}
	packet := make([]byte, size)
	if _, err := io.ReadFull(r, packet); err != nil {
		return nil, err
	}
	return packet[tpktHeader:], nil
}

// Packet returns a TPKT packet with the payload, which must not be longer than [MaxPayload].
func Packet(payload []byte) []byte {
	size := tpktHeader + len(payload)
	return append(append(make([]byte, 0, size), tpktVersion, 0, byte(size>>8), byte(size)), payload...)
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}
