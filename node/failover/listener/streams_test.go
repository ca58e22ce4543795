package listener

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// oneHost is a network with one TCP port, which may be taken.
type oneHost struct {
	Network
	mu    sync.Mutex
	taken bool
	open  *pipes
}

func (h *oneHost) Listen(netip.AddrPort) (net.Listener, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.taken {
		return nil, errors.New("in use")
	}
	h.taken, h.open = true, &pipes{host: h, conns: make(chan net.Conn), ended: make(chan struct{})}
	return h.open, nil
}

func (h *oneHost) Dial(context.Context, netip.Addr, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	go io.Copy(io.Discard, far) //nolint:errcheck // ends with the pipe
	return near, nil
}

// port returns the listener, and whether the port is taken.
func (h *oneHost) port() (*pipes, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.open, h.taken
}

func (h *oneHost) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.taken = false
}

// pipes is the listener of a oneHost network.
type pipes struct {
	host  *oneHost
	conns chan net.Conn
	ended chan struct{}
	once  sync.Once
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.ended:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.ended); p.host.release() })
	return nil
}

func (p *pipes) Addr() net.Addr { return nil }

// ended says whether the far end of a connection was closed.
func ended(c net.Conn) bool {
	c.SetReadDeadline(time.Now().Add(time.Second)) //nolint:errcheck // a pipe
	_, err := c.Read(make([]byte, 1))
	return errors.Is(err, io.EOF)
}

// TestStreamsAreCutWhenTheAddressMoves checks that the port opens once the former owner has released it, and that its
// connections close when the address moves again.
func TestStreamsAreCutWhenTheAddressMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := &oneHost{taken: true}
		s := newStreams(host, netip.MustParseAddrPort("192.0.2.1:5060"), true)
		accepted := make(chan error, 1)
		go func() {
			for {
				if _, err := s.Accept(); err != nil {
					accepted <- err
					return
				}
			}
		}()
		time.Sleep(time.Second)
		host.release() // the former owner releases the port
		time.Sleep(2 * listenAgain)
		connect := func() net.Conn {
			near, far := net.Pipe()
			port, _ := host.port()
			port.conns <- near
			synctest.Wait()
			return far
		}
		peer := connect()
		s.Reset()
		if !ended(peer) {
			t.Error("a connection outlives the lease")
		}
		peer = connect()
		own, err := s.Dial(t.Context(), "tcp", "192.0.2.9:5060")
		if err != nil {
			t.Fatal(err)
		}
		s.Cut()
		if _, err := own.Write([]byte("x")); !ended(peer) || err == nil {
			t.Error("a connection outlives the address")
		}
		if _, err := s.Dial(t.Context(), "tcp", "192.0.2.9:5060"); err == nil {
			t.Error("dialled from an address that is gone")
		}
		synctest.Wait()
		if _, taken := host.port(); taken || len(accepted) != 0 {
			t.Error("the port is not free, or the endpoint was told of an error")
		}
		if err := s.Close(); err != nil || !errors.Is(<-accepted, net.ErrClosed) {
			t.Error("Accept does not end with Close")
		}
	})
}

// TestResetInsteadOfFIN checks that the configuration decides whether connections are closed with a FIN or a reset.
func TestResetInsteadOfFIN(t *testing.T) {
	var resets atomic.Bool
	s := newStreams(SystemNetwork{}, netip.MustParseAddrPort("127.0.0.1:0"), true)
	s.resets = resets.Load
	port, err := s.open()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for reset, want := range map[bool]error{false: io.EOF, true: syscall.ECONNRESET} {
		resets.Store(reset)
		peer, err := net.Dial("tcp", port.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer peer.Close()
		own, err := s.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if err := own.Close(); err != nil {
			t.Error(err)
		}
		if _, err := peer.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("resets is %v: the peer sees %v, want %v", reset, err, want)
		}
	}
}

// If another program holds the port, this is reported once, because peers would connect to that program.
func TestPortOfAnotherProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreams(&oneHost{taken: true}, netip.MustParseAddrPort("192.0.2.1:5060"), true)
		var reported atomic.Int32
		s.busy = func(error) { reported.Add(1) }
		done := make(chan error, 1)
		go func() {
			_, err := s.Accept()
			done <- err
		}()
		for _, want := range []int32{0, 1, 1} {
			time.Sleep(4 * time.Second)
			if got := reported.Load(); got != want {
				t.Errorf("told %d times, want %d", got, want)
			}
		}
		s.Close()
		if err := <-done; !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
}

// lateAcceptPort is a port whose connection is accepted just as the port is cut.
type lateAcceptPort struct {
	*pipes
	cut func()
}

func (l lateAcceptPort) Accept() (net.Conn, error) {
	defer l.cut()
	return l.pipes.Accept()
}

// TestConnectionDuringTheCut checks that Accept does not fail when the port is closed during a hand-over. An error
// would stop the endpoint and the relay, which still carries the RTP of the moving calls.
func TestConnectionDuringTheCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := &oneHost{}
		s := newStreams(host, netip.MustParseAddrPort("192.0.2.1:5060"), true)
		defer s.Close()
		if _, err := s.open(); err != nil {
			t.Fatal(err)
		}
		port, _ := host.port()
		s.listener = lateAcceptPort{port, s.Cut}
		accepted := make(chan error, 1)
		go func() {
			_, err := s.Accept()
			accepted <- err
		}()
		near, far := net.Pipe()
		port.conns <- near
		if !ended(far) {
			t.Error("the connection outlives the address")
		}
		if synctest.Wait(); len(accepted) > 0 {
			t.Errorf("Accept has returned before Close: %v", <-accepted)
		}
	})
}
