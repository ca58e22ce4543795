package sip

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/gobwas/ws"
)

// maxPongs is the maximum number of pings that are answered for each read from the socket. Further pings are ignored.
const maxPongs = 8

var errWebFrame = errors.New("sip: bad websocket frame")

// webFramer assembles the WebSocket frames from a client into messages. Each WebSocket message is one SIP message (RFC
// 7118 section 5). It buffers at most one message plus the data of one socket read.
type webFramer struct {
	buf  []byte   // received frames that have not been processed yet
	text []byte   // payload of the fragmented message so far
	open bool     // a fragmented message has begun
	out  [][]byte // pongs waiting to be sent
}

func (f *webFramer) space() []byte {
	const chunk = 4096
	f.buf = slices.Grow(f.buf, chunk)
	return f.buf[len(f.buf):cap(f.buf)]
}

func (f *webFramer) grown(n int) { f.buf = f.buf[:len(f.buf)+n] }

func (f *webFramer) partial() bool { return len(f.buf) > 0 || f.open }

func (f *webFramer) replies() [][]byte {
	out := f.out
	f.out = nil
	return out
}

// next returns the next message, or nil if more bytes are needed.
func (f *webFramer) next() ([]byte, error) {
	for {
		h, payload, err := f.frame()
		switch {
		case err != nil || payload == nil:
			return nil, err
		case h.OpCode == ws.OpClose:
			f.out = append(f.out, webFrame(ws.OpClose, payload))
			return nil, io.EOF
		case h.OpCode == ws.OpPing && len(f.out) < maxPongs:
			f.out = append(f.out, webFrame(ws.OpPong, payload))
		case h.OpCode.IsControl():
		case len(f.text)+len(payload) > maxMessage:
			return nil, errWebFrame
		case !h.Fin:
			f.text, f.open = append(f.text, payload...), true
		case f.open:
			msg := append(f.text, payload...)
			f.text, f.open = nil, false
			return msg, nil
		case string(payload) == crlf+crlf: // the keep-alive of RFC 5626 section 3.5.1, which some browser stacks send
			f.out = append(f.out, webFrame(ws.OpText, []byte(crlf)))
		default:
			return payload, nil
		}
	}
}

// frame takes the next frame off the buffer, checks it against RFC 6455 section 5 and unmasks it. The payload is nil if
// more bytes are needed.
func (f *webFramer) frame() (h ws.Header, payload []byte, err error) {
	r := bytes.NewReader(f.buf)
	h, err = ws.ReadHeader(r)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return h, nil, nil
	}
	state := ws.StateServerSide
	if f.open {
		state = state.Set(ws.StateFragmented)
	}
	if err != nil || h.Length > maxMessage || ws.CheckHeader(h, state) != nil {
		return h, nil, errWebFrame
	}
	rest := f.buf[len(f.buf)-r.Len():]
	if len(rest) < int(h.Length) {
		return h, nil, nil
	}
	payload, f.buf = rest[:h.Length], rest[h.Length:]
	ws.Cipher(payload, h.Mask, 0)
	return h, payload, nil
}

// webFrame returns a message or a control payload as one unmasked frame.
func webFrame(op ws.OpCode, payload []byte) []byte {
	return ws.MustCompileFrame(ws.NewFrame(op, true, payload)) // writing to memory cannot fail
}
