package sip

import (
	"bytes"
	"errors"
	"strconv"
)

// Errors that end a byte stream, because the start of the next message can no longer be found.
var (
	errFraming = errors.New("sip: no message boundary in the stream")
	errTooLong = errors.New("sip: message too long")
)

// framer cuts a byte stream into messages by Content-Length (RFC 3261 section 18.3). It holds at most one message and
// the bytes that were read after it.
type framer struct {
	buf     []byte
	scanned int // length of the prefix of buf known not to contain the end of the headers
	pings   int // double CRLFs seen between messages (RFC 5626 section 3.5.1)
}

// crlf is the reply to a keep-alive ping on a SIP connection (RFC 5626 section 3.5.1).
const crlf = "\r\n"

// replies returns a pong for each ping.
func (f *framer) replies() (pongs [][]byte) {
	for ; f.pings > 0; f.pings-- {
		pongs = append(pongs, []byte(crlf))
	}
	return pongs
}

// space returns a buffer to read into. After reading, the caller must call grown(n) with the number of bytes.
func (f *framer) space() []byte {
	const chunk = 4096
	if cap(f.buf)-len(f.buf) < chunk {
		f.buf = append(make([]byte, 0, len(f.buf)+2*chunk), f.buf...)
	}
	return f.buf[len(f.buf):cap(f.buf)]
}

func (f *framer) grown(n int) { f.buf = f.buf[:len(f.buf)+n] }

// next returns the next complete message, or nil if more bytes are needed. The message is valid until the next call of
// space. With an error, it returns the headers of the bad message, if any, so that the message can be rejected.
func (f *framer) next() ([]byte, error) {
	f.skipLineEnds()
	i := bytes.Index(f.buf[f.scanned:], []byte("\r\n\r\n"))
	if i < 0 {
		if len(f.buf) > maxMessage {
			return nil, errTooLong
		}
		f.scanned = max(0, len(f.buf)-3)
		return nil, nil
	}
	head := f.scanned + i + 4
	length, err := contentLength(f.buf[:head])
	if err != nil {
		return f.buf[:head], err
	}
	if head+length > maxMessage {
		return f.buf[:head], errTooLong
	}
	f.scanned += i
	if len(f.buf) < head+length {
		return nil, nil
	}
	msg := f.buf[:head+length]
	f.buf, f.scanned = f.buf[head+length:], 0
	return msg, nil
}

// partial reports whether an incomplete message is buffered.
func (f *framer) partial() bool { return len(f.buf) > 0 && f.buf[0] != '\r' && f.buf[0] != '\n' }

// skipLineEnds drops the CRLFs between messages. It counts each double CRLF as a keep-alive ping.
func (f *framer) skipLineEnds() {
	if f.scanned > 0 {
		return // in the middle of a message
	}
	n := 0
	for n < len(f.buf) && (f.buf[n] == '\r' || f.buf[n] == '\n') {
		n++
	}
	if n == len(f.buf) && n < 4 {
		return // these bytes may be the start of a keep-alive ping
	}
	f.pings += n / 4
	f.buf = f.buf[n:]
}

// contentLength returns the Content-Length of a header section. It fails if the header is missing or duplicated,
// because the end of the message is then unknown.
func contentLength(head []byte) (int, error) {
	length := -1
	for len(head) > 0 {
		line, rest, _ := bytes.Cut(head, []byte("\n"))
		head = rest
		name, value, ok := bytes.Cut(line, []byte(":"))
		name = bytes.TrimSpace(name)
		if !ok || !bytes.EqualFold(name, []byte("Content-Length")) && !bytes.EqualFold(name, []byte("l")) {
			continue
		}
		value = bytes.TrimSpace(value)
		if len(value) == 0 && len(rest) > 0 && (rest[0] == ' ' || rest[0] == '\t') { // a folded header value
			value, head, _ = bytes.Cut(rest, []byte("\n"))
		}
		n, err := strconv.ParseUint(string(bytes.TrimSpace(value)), 10, 31)
		if err != nil || length >= 0 {
			return 0, errFraming
		}
		length = int(n)
	}
	if length < 0 {
		return 0, errFraming
	}
	return length, nil
}
