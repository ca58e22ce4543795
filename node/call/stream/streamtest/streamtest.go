// Package streamtest is a scripted Media Streams server for tests. Its connections are pipes in memory, so it works in virtual
// time. It shares no code with package stream, and only tests use it.
//
//	server := &streamtest.Server{}
//	defer server.Close()
//	cfg.Dial = server.Dial
//	server.Last().Send(streamtest.Audio(pcm))
package streamtest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"tandem/media/codec"
)

// maxQueued limits the frames that wait for the client to read them. Send blocks at the limit.
const maxQueued = 1024

// maxFrame is the size in bytes above which a frame of the client ends the connection.
const maxFrame = 64 << 10

// Server accepts WebSocket connections. The zero value accepts all of them, and says nothing.
type Server struct {
	// Voice is 20 ms of audio, which the server sends over and over once a stream has started.
	Voice []int16
	Echo  bool // the server returns all audio

	running sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	mode  Mode
	conns []*Conn
}

// Mode says how a server responds to new connections.
type Mode uint8

// The modes.
const (
	Accepts Mode = iota
	Refuses      // the port is closed
	Forbids      // the handshake gets the status 403
	Ignores      // the handshake gets no response
	Stalls       // the handshake succeeds, and the connection is frozen from the start
)

// Message is a message of the client.
type Message struct {
	Event          string `json:"event"`
	SequenceNumber int    `json:"sequenceNumber,string"`
	StreamSid      string `json:"streamSid"`
	Start          struct {
		StreamSid, AccountSid, CallSid string
		Tracks                         []string
		CustomParameters               map[string]string
		MediaFormat                    struct {
			Encoding             string
			SampleRate, Channels int
		}
	}
	Media struct {
		Track     string
		Chunk     int `json:",string"`
		Timestamp int `json:",string"`
		Payload   []byte
	}
	DTMF struct{ Track, Digit string }
	Mark struct{ Name string }
	At   time.Time `json:"-"` // when the message arrived
}

// PCM decodes the audio of a message.
func (m *Message) PCM() []int16 {
	pcm, _ := codec.PCMU.NewDecoder(codec.NarrowRate).Decode(nil, m.Media.Payload) // other messages have no audio
	return pcm
}

// Audio returns the message that plays the given audio.
func Audio(pcm []int16) any {
	return map[string]any{"event": "media", "media": map[string]any{"payload": codec.PCMU.NewEncoder(codec.NarrowRate, 0).Encode(nil, pcm)}}
}

// Mark returns the message that sets a mark.
func Mark(name string) any {
	return map[string]any{"event": "mark", "mark": map[string]string{"name": name}}
}

// Clear returns the message that discards the waiting audio.
func Clear() any { return map[string]string{"event": "clear"} }

// SetMode changes the response to new connections.
func (s *Server) SetMode(m Mode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mode = m
}

// Dial opens a connection to the server.
func (s *Server) Dial(context.Context, string, string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mode == Refuses {
		return nil, errors.New("connection refused")
	}
	client, socket := net.Pipe()
	s.accept(socket)
	return client, nil
}

// Serve accepts the connections of a listener until the listener is closed.
func (s *Server) Serve(l net.Listener) {
	for socket, err := l.Accept(); err == nil; socket, err = l.Accept() {
		s.mu.Lock()
		s.accept(socket)
		s.mu.Unlock()
	}
}

// accept serves a new connection. The caller holds s.mu.
func (s *Server) accept(socket net.Conn) {
	c := &Conn{Header: http.Header{}, socket: socket, out: make(chan ws.Frame, maxQueued), done: make(chan struct{})}
	c.frozen = s.mode == Stalls
	s.conns = append(s.conns, c)
	if mode := s.mode; mode != Ignores {
		s.running.Go(func() { s.serve(c, mode) })
	}
}

// Conns returns all connections so far.
func (s *Server) Conns() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.conns)
}

// Last returns the newest connection. It panics if there is none.
func (s *Server) Last() *Conn {
	all := s.Conns()
	return all[len(all)-1]
}

// Close drops all connections, and waits for the server's goroutines.
func (s *Server) Close() {
	s.SetMode(Refuses)
	for _, c := range s.Conns() {
		c.Drop()
	}
	s.running.Wait()
}

func (s *Server) serve(c *Conn, mode Mode) {
	defer c.Drop()
	_, err := ws.Upgrader{
		OnHeader: func(key, value []byte) error {
			c.Header.Add(string(key), string(value))
			return nil
		},
		OnBeforeUpgrade: func() (ws.HandshakeHeader, error) {
			if mode == Forbids {
				return nil, ws.RejectConnectionError(ws.RejectionStatus(http.StatusForbidden))
			}
			return nil, nil
		},
	}.Upgrade(c.socket)
	s.running.Go(c.write)
	for err == nil {
		var f ws.Frame
		if f.Header, err = ws.ReadHeader(c.socket); err != nil || !f.Header.Masked || f.Header.Length > maxFrame {
			return
		}
		f.Payload = make([]byte, f.Header.Length)
		if _, err = io.ReadFull(c.socket, f.Payload); err == nil {
			err = s.receive(c, ws.UnmaskFrameInPlace(f))
		}
	}
}

func (s *Server) receive(c *Conn, f ws.Frame) error {
	c.mu.Lock()
	frozen := c.frozen
	c.mu.Unlock()
	switch {
	case frozen:
		<-c.done
	case f.Header.OpCode == ws.OpPing:
		c.SendFrame(ws.NewPongFrame(f.Payload))
	case f.Header.OpCode == ws.OpPong:
		c.note(Message{Event: "pong"})
	case f.Header.OpCode == ws.OpClose:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.status, _ = ws.ParseCloseFrameData(f.Payload)
		return net.ErrClosed
	default:
		var m Message
		if err := json.Unmarshal(f.Payload, &m); err != nil {
			return err
		}
		if c.note(m); m.Event == "media" && s.Echo {
			c.Send(Audio(m.PCM()))
		} else if m.Event == "start" && s.Voice != nil {
			s.running.Go(func() { c.speak(s.Voice) })
		}
	}
	return nil
}

// Conn is the server's end of one connection.
type Conn struct {
	Header http.Header // of the handshake

	socket   net.Conn
	out      chan ws.Frame
	dropping sync.Once
	done     chan struct{}

	mu       sync.Mutex // guards the fields below
	messages []Message
	status   ws.StatusCode
	frozen   bool
}

func (c *Conn) note(m Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m.At = time.Now()
	c.messages = append(c.messages, m)
}

func (c *Conn) write() {
	for {
		select {
		case f := <-c.out:
			_, _ = c.socket.Write(ws.MustCompileFrame(f)) // the reader notices a closed connection
		case <-c.done:
			return
		}
	}
}

func (c *Conn) speak(voice []int16) {
	text, _ := json.Marshal(Audio(voice)) // bytes cannot fail
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case <-tick:
			c.SendFrame(ws.NewTextFrame(text))
		case <-c.done:
			return
		}
	}
}

// Messages returns the client's messages with the given event, or all messages if event is empty.
func (c *Conn) Messages(event string) (all []Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.messages {
		if event == "" || m.Event == event {
			all = append(all, m)
		}
	}
	return all
}

// Status returns the status in the client's close frame, or 0.
func (c *Conn) Status() ws.StatusCode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

// Send sends messages as JSON.
func (c *Conn) Send(messages ...any) {
	for _, m := range messages {
		text, _ := json.Marshal(m) // a value that cannot be encoded becomes an empty message
		c.SendFrame(ws.NewTextFrame(text))
	}
}

// SendFrame sends one frame.
func (c *Conn) SendFrame(f ws.Frame) {
	select {
	case c.out <- f:
	case <-c.done:
	}
}

// HangUp ends the stream with a normal close frame.
func (c *Conn) HangUp() {
	c.SendFrame(ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusNormalClosure, "")))
}

// Freeze makes the server stop reading.
func (c *Conn) Freeze() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozen = true
}

// Drop closes the connection without a close frame, as a crash does.
func (c *Conn) Drop() {
	c.dropping.Do(func() {
		close(c.done)
		c.socket.Close()
	})
}
