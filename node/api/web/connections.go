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

// Limits on connections to the API. Each connection uses a file descriptor, and calls need descriptors too.
const (
	maxVisitors       = 4096
	maxSourceVisitors = 512 // per source address; enough for an office of consoles or a load test
	// maxTenantVisitors is the number of API connections per tenant (portal account or reseller) that are protected
	// from being closed when the server needs room for new connections. All tenants together get at most half of the
	// connection limit. The rest is for the staff and for probes.
	maxTenantVisitors = 32
	// API connections may use only part of the process's file descriptors. The file descriptor limit is divided by
	// connShare, so 4 allows a quarter.
	connShare = 4
	// anonymousIdle is the idle timeout of a connection on which no request has authenticated.
	anonymousIdle = 5 * time.Second
)

// connLimit returns the maximum number of API connections, given the process's file descriptor limit.
func connLimit() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return maxVisitors
	}
	return int(min(files.Cur/connShare, maxVisitors))
}

// conns tracks and limits the connections to the API. At the limit, it makes room by closing the oldest
// unauthenticated connection of the source that has the most such connections. Rejecting new connections instead would
// let a flood lock operators out.
type conns struct {
	all, each int // connection limits, in total and per source

	mu        sync.Mutex // guards the fields below
	open      map[net.Conn]*clientConn
	sources   map[netip.Addr]int
	anonymous map[netip.Addr][]*clientConn // unauthenticated connections by source, oldest first
	tenants   map[string]int               // protected connections by account
	ofTenants int                          // total number of protected connections of all accounts
	refused   uint64
}

// clientConn is one connection to the API.
type clientConn struct {
	conn   net.Conn
	from   netip.Addr
	tenant string      // the account that the connection counts against, if any
	idle   *time.Timer // closes the connection; nil once it has authenticated or ended
}

type clientConnKey struct{}

func newVisitors(all, each int) *conns {
	return &conns{
		all: all, each: each,
		tenants: map[string]int{},
		open:    map[net.Conn]*clientConn{}, sources: map[netip.Addr]int{}, anonymous: map[netip.Addr][]*clientConn{},
	}
}

// enter is the http.Server.ConnContext hook. It registers a new connection and enforces the limits.
func (v *conns) enter(ctx context.Context, conn net.Conn) context.Context {
	at, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil { // not a TCP address, as on a test's simulated network
		return ctx
	}
	in := &clientConn{conn: conn, from: sip.Network(at.Addr())}
	in.idle = time.AfterFunc(anonymousIdle, in.close)
	if out := v.add(in); out != nil {
		out.close()
	}
	return context.WithValue(ctx, clientConnKey{}, in)
}

// add registers a new connection. If a connection limit is now exceeded, it returns a connection that the caller must
// close. That is the new connection itself if all the others have authenticated.
func (v *conns) add(in *clientConn) (out *clientConn) {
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

// Authenticated marks the connection of a request as authenticated. Such a connection is protected: it is not closed to
// make room for new connections, and the short idle timeout does not apply.
//
// The tenant argument is the account of a portal user or reseller, or "" for the staff. The number of protected
// connections per account is limited. Further connections work, but are not protected.
func (v *conns) Authenticated(request context.Context, tenant string) {
	c, ok := request.Value(clientConnKey{}).(*clientConn)
	v.mu.Lock()
	defer v.mu.Unlock()
	if !ok || c.idle == nil {
		return
	}
	if tenant != "" {
		if v.tenants[tenant] >= maxTenantVisitors || v.ofTenants >= v.all/2 {
			return
		}
		c.tenant = tenant
		v.tenants[tenant]++
		v.ofTenants++
	}
	v.unwatch(c)
}

// turned is the http.Server.ConnState hook. It removes closed connections and resets the timeouts of unauthenticated
// connections.
func (v *conns) turned(conn net.Conn, state http.ConnState) {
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

// remove stops tracking a connection. The caller must hold v.mu.
func (v *conns) remove(c *clientConn) {
	v.unwatch(c)
	delete(v.open, c.conn)
	if c.tenant != "" {
		v.ofTenants--
		if v.tenants[c.tenant]--; v.tenants[c.tenant] == 0 {
			delete(v.tenants, c.tenant)
		}
	}
	if v.sources[c.from]--; v.sources[c.from] == 0 {
		delete(v.sources, c.from)
	}
}

// unwatch removes a connection from the list of unauthenticated connections and stops its timer. The caller must hold
// v.mu.
func (v *conns) unwatch(c *clientConn) {
	if c.idle == nil {
		return
	}
	c.idle.Stop()
	c.idle = nil
	v.anonymous[c.from] = slices.DeleteFunc(v.anonymous[c.from], func(other *clientConn) bool { return other == c })
	if len(v.anonymous[c.from]) == 0 {
		delete(v.anonymous, c.from)
	}
}

// TurnedAway returns the number of connections that were closed to stay within the limits.
func (v *conns) TurnedAway() uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.refused
}

// close closes the connection without sending a TLS close_notify alert, which could block.
func (c *clientConn) close() {
	conn := c.conn
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	_ = conn.Close() // the goroutine that serves the connection notices and exits
}
