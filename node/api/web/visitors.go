package web

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"tandem/sip"
)

// Bounds of the connections to the API. Each costs a descriptor, which calls need too.
const (
	maxVisitors       = 4096
	maxSourceVisitors = 512 // of one address: a whole office of consoles, or a load test
	// visitorShare is the part of the process's descriptors, one in so many, that they may take.
	visitorShare = 4
	// anonymousIdle is how long a connection may be silent on which nobody has authenticated.
	anonymousIdle = 5 * time.Second
)

// visitorRoom is how many connections to the API this process can afford.
func visitorRoom() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return maxVisitors
	}
	return int(min(files.Cur/visitorShare, maxVisitors))
}

// visitors are the connections to the API. A new one cannot show a token before it is let
// in, so refusing it at a bound would let a flood lock operators out. Instead the oldest
// anonymous connection of the source that has the most makes room.
type visitors struct {
	all, each int // bounds

	mu        sync.Mutex // guards what follows
	open      map[net.Conn]*visitor
	sources   map[netip.Addr]int
	anonymous map[netip.Addr][]*visitor // oldest first
	refused   uint64
}

// visitor is one connection.
type visitor struct {
	conn net.Conn
	from netip.Addr
	idle *time.Timer // closes it; nil once it has authenticated or ended
}

type visitorKey struct{}

func newVisitors(all, each int) *visitors {
	return &visitors{
		all: all, each: each,
		open: map[net.Conn]*visitor{}, sources: map[netip.Addr]int{}, anonymous: map[netip.Addr][]*visitor{},
	}
}

// enter is the hook of http.Server.ConnContext.
func (v *visitors) enter(ctx context.Context, conn net.Conn) context.Context {
	at, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil { // no TCP: a test's own network
		return ctx
	}
	in := &visitor{conn: conn, from: sip.Network(at.Addr())}
	in.idle = time.AfterFunc(anonymousIdle, in.close)
	if out := v.add(in); out != nil {
		out.close()
	}
	return context.WithValue(ctx, visitorKey{}, in)
}

// add counts a connection and returns the one that has to go for it, if any. That is the
// new one when all others have authenticated.
func (v *visitors) add(in *visitor) (out *visitor) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.open[in.conn] = in
	v.sources[in.from]++
	most := append(v.anonymous[in.from], in)
	v.anonymous[in.from] = most
	if v.sources[in.from] <= v.each {
		if len(v.open) <= v.all {
			return nil
		}
		for from, others := range v.anonymous {
			if from != in.from && len(others) >= len(most) {
				most = others
			}
		}
	}
	out = most[0]
	v.refused++
	v.remove(out)
	return out
}

// Authenticated keeps the connection of an authenticated request.
func (v *visitors) Authenticated(request context.Context) {
	if c, ok := request.Value(visitorKey{}).(*visitor); ok {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.unwatch(c)
	}
}

// turned is the hook of http.Server.ConnState.
func (v *visitors) turned(conn net.Conn, state http.ConnState) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch c := v.open[conn]; {
	case c == nil:
	case state == http.StateClosed, state == http.StateHijacked:
		v.remove(c)
	case c.idle != nil && state == http.StateActive:
		c.idle.Reset(readTimeout)
	case c.idle != nil && state == http.StateIdle:
		c.idle.Reset(anonymousIdle)
	}
}

// remove forgets a connection. v.mu is held.
func (v *visitors) remove(c *visitor) {
	v.unwatch(c)
	delete(v.open, c.conn)
	if v.sources[c.from]--; v.sources[c.from] == 0 {
		delete(v.sources, c.from)
	}
}

// unwatch takes a connection off the anonymous ones. v.mu is held.
func (v *visitors) unwatch(c *visitor) {
	if c.idle == nil {
		return
	}
	c.idle.Stop()
	c.idle = nil
	v.anonymous[c.from] = slices.DeleteFunc(v.anonymous[c.from], func(other *visitor) bool { return other == c })
	if len(v.anonymous[c.from]) == 0 {
		delete(v.anonymous, c.from)
	}
}

// TurnedAway counts the connections that were closed to make room.
func (v *visitors) TurnedAway() uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.refused
}

// close ends the connection without the goodbye of TLS, which could block.
func (c *visitor) close() {
	conn := c.conn
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	_ = conn.Close() // its goroutine finds that out, and ends
}
