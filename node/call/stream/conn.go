package stream

import (
	"bufio"
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"time"

	"github.com/gobwas/ws"

	"tandem/node/host/outbound"
	"tandem/node/notify/webhook"
)

const (
	// maxMessage limits one message from the server, in bytes. It is enough for all the audio that can wait.
	maxMessage = 2 << 20
	// keptBuffer is the largest buffer that a connection keeps between two messages.
	keptBuffer = 64 << 10
	// silentFor is how long the server may send nothing, although we ping it, or may accept no data.
	silentFor = 5 * time.Second
	// acceptGUID is the constant from which a server computes Sec-WebSocket-Accept (RFC 6455 section 1.3).
	acceptGUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
)

var (
	errHungUp   = errors.New("the server has closed the stream")
	errTooLarge = fmt.Errorf("the server sent a message of more than %d bytes", maxMessage)
)

// conn is the client's end of a WebSocket connection. One goroutine reads it, and another writes it.
type conn struct {
	socket net.Conn
	pings  chan []byte // the payload of the latest ping that awaits its pong

	in      *bufio.Reader
	message []byte
	partial bool      // further frames of the message follow
	binary  bool      // the message is not text
	size    int       // bytes in the latest frame
	lostAt  time.Time // when the reader last heard the server, or saw the connection fail

	out bytes.Buffer
}

// dial opens a signed WebSocket connection (RFC 6455 section 4.1). It follows no redirect.
func dial(ctx context.Context, cfg *Config) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	c := &conn{pings: make(chan []byte, 1)}
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { c.socket = got.Conn }})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http"+strings.TrimPrefix(cfg.URL, "ws"), nil)
	if err != nil {
		return nil, errors.New("the URL is malformed")
	}
	var nonce [16]byte
	rand.Read(nonce[:])
	key := base64.StdEncoding.EncodeToString(nonce[:])
	req.Header = http.Header{
		"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-WebSocket-Version": {"13"}, "Sec-WebSocket-Key": {key}, "User-Agent": {"tandem"},
	}
	sign(req.Header, cfg)
	transport := outbound.Transport(outbound.Config{Dial: cfg.Dial, Proxy: true, TLS: cfg.TLS, Timeout: cfg.Timeout})
	defer transport.CloseIdleConnections() // also cancels a dial that is still in progress
	res, err := transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", req.URL.Host, err)
	}
	accept := sha1.Sum([]byte(key + acceptGUID))
	switch {
	case res.StatusCode != http.StatusSwitchingProtocols:
		err = fmt.Errorf("connect to %s: HTTP status %d %s", req.URL.Host, res.StatusCode, http.StatusText(res.StatusCode))
	case res.Header.Get("Sec-WebSocket-Accept") != base64.StdEncoding.EncodeToString(accept[:]) || res.Header.Get("Sec-WebSocket-Extensions") != "":
		err = fmt.Errorf("connect to %s: the response is not a valid WebSocket handshake", req.URL.Host)
	default:
		c.in = bufio.NewReader(res.Body)
		return c, nil
	}
	res.Body.Close()
	return nil, err
}

// sign adds two signatures of the URL. The first is our webhook signature, which also covers the time and the stream's ID.
// The second is the one that servers written for Twilio check.
func sign(h http.Header, cfg *Config) {
	if cfg.Secret == "" {
		return
	}
	webhook.Sign(h, cfg.Secret, cfg.ID, []byte(cfg.URL))
	mac := hmac.New(sha1.New, []byte(cfg.Secret))
	io.WriteString(mac, cfg.URL)
	h.Set("X-Twilio-Signature", base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}

// read reads one frame. If the frame completes a text message, read returns the message, which is valid until the next call.
func (c *conn) read() (text []byte, err error) {
	_ = c.socket.SetReadDeadline(c.lostAt.Add(silentFor)) // on a closed socket, the read fails
	text, err = c.readFrame()
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return nil, fmt.Errorf("the server has not answered a ping for %s", silentFor)
	}
	if c.lostAt = time.Now(); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, errors.New("the connection was closed without a close frame")
	}
	return text, err
}

func (c *conn) readFrame() (text []byte, _ error) {
	state := ws.StateClientSide
	if c.partial {
		state |= ws.StateFragmented
	} else if c.message = c.message[:0]; cap(c.message) > keptBuffer {
		c.message = nil
	}
	h, err := ws.ReadHeader(c.in)
	if err == nil {
		err = ws.CheckHeader(h, state)
	}
	if err != nil {
		return nil, err
	}
	before := len(c.message)
	if h.Length > int64(maxMessage-before) {
		return nil, errTooLarge
	}
	c.size = int(h.Length)
	c.message = slices.Grow(c.message, c.size)
	payload := c.message[before : before+c.size]
	if _, err := io.ReadFull(c.in, payload); err != nil {
		return nil, err
	}
	switch h.OpCode {
	case ws.OpClose:
		if code, _ := ws.ParseCloseFrameData(payload); code != 0 && code != ws.StatusNormalClosure {
			return nil, fmt.Errorf("the server has closed the connection with status %d", code)
		}
		return nil, errHungUp
	case ws.OpPing:
		select {
		case <-c.pings: // only the latest ping needs a pong (RFC 6455 section 5.5.3)
		default:
		}
		c.pings <- bytes.Clone(payload)
	case ws.OpPong:
	default:
		c.binary = h.OpCode == ws.OpBinary || h.OpCode == ws.OpContinuation && c.binary
		if c.message, c.partial = c.message[:before+c.size], !h.Fin; h.Fin && !c.binary {
			return c.message, nil
		}
	}
	return nil, nil
}

// queue adds a frame to the data for the next flush. It overwrites the payload.
func (c *conn) queue(op ws.OpCode, payload []byte) {
	h := ws.Header{Fin: true, OpCode: op, Masked: true, Length: int64(len(payload))}
	rand.Read(h.Mask[:])
	ws.Cipher(payload, h.Mask, 0)
	_ = ws.WriteHeader(&c.out, h) // a buffer cannot fail
	c.out.Write(payload)
}

func (c *conn) flush(now time.Time) error { return c.flushBy(now.Add(silentFor)) }

func (c *conn) flushBy(deadline time.Time) error {
	if c.out.Len() == 0 {
		return nil
	}
	_ = c.socket.SetWriteDeadline(deadline) // on a closed socket, the write fails
	if _, err := c.out.WriteTo(c.socket); err != nil {
		return fmt.Errorf("send to the server: %w", err)
	}
	return nil
}

// sendClose sends the queued frames and a close frame.
func (c *conn) sendClose(code ws.StatusCode) error {
	c.queue(ws.OpClose, ws.NewCloseFrameBody(code, ""))
	return c.flushBy(time.Now().Add(closeWait))
}

// closeStatus returns the status with which to close a connection after the reader's error.
func closeStatus(err error) ws.StatusCode {
	_, broken := errors.AsType[ws.ProtocolError](err)
	switch {
	case errors.Is(err, errHungUp):
		return ws.StatusNormalClosure
	case errors.Is(err, errTooLarge):
		return ws.StatusMessageTooBig
	case broken:
		return ws.StatusProtocolError
	}
	return ws.StatusGoingAway
}

func (c *conn) close() { c.socket.Close() }
