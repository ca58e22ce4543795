package sip

import (
	"cmp"
	"container/list"
	"net/netip"
)

// Limits on the connections of an endpoint. Unknown and known peers (see Config.Known) have separate limits.
const (
	// DefaultMaxConns is the default of Config.MaxConns.
	DefaultMaxConns = 32768
	// maxWaiting limits the connections of one known address that have carried no registration and no call. Phones behind
	// one NAT open that many at once after an outage.
	maxWaiting = 4096

	maxUnknown        = 3072 // accepted from unknown sources
	maxUnknownDialled = 1024 // opened to addresses that peers have named
	maxUnknownOfHost  = 64   // of each of the two kinds, per IPv4 address or IPv6 network
)

// connPools decides which connections an endpoint keeps. The field connTable.mu guards it.
type connPools struct{ known, unknown, dialled connPool }

// connPool holds the connections that share a limit.
type connPool struct {
	limit, count int
	hosts        map[netip.Addr]*hostConns // by Network
}

// hostConns lists the connections of one host, oldest first.
type hostConns struct {
	waiting list.List // accepted, but the peer has neither registered nor made a call over them
	proven  list.List
}

func (h *hostConns) len() int { return h.waiting.Len() + h.proven.Len() }

// seat is the place of a connection in a pool. It is zero if the connection has none.
type seat struct {
	pool    *connPool
	list    *list.List
	element *list.Element
}

func newConnPools(known int) connPools {
	pool := func(limit int) connPool { return connPool{limit: limit, hosts: map[netip.Addr]*hostConns{}} }
	return connPools{pool(cmp.Or(known, DefaultMaxConns)), pool(maxUnknown), pool(maxUnknownDialled)}
}

// of returns the pool for a new connection.
func (p *connPools) of(known, accepted bool) *connPool {
	switch {
	case known:
		return &p.known
	case accepted:
		return &p.unknown
	}
	return &p.dialled
}

// admit gives a connection a seat, and reports whether it has one. The caller must close the displaced connection, if any.
func (p *connPools) admit(c *conn, known bool) (displaced *conn, ok bool) {
	pool := p.of(known, c.accepted != nil)
	own := pool.host(c.peer)
	switch {
	case !known && (pool.count >= pool.limit || own.len() >= maxUnknownOfHost):
		return nil, false
	case pool.count >= pool.limit || own.waiting.Len() >= maxWaiting:
		if displaced = pool.weakest(own); displaced == nil {
			return nil, false
		}
		displaced.leave()
	}
	pool.add(c, c.accepted == nil)
	return displaced, true
}

// prove notes that a peer has registered or made a call over a connection. Other connections of its host cannot displace it.
func (p *connPools) prove(c *conn) {
	pool := c.seat.pool
	if pool == nil || pool == &p.known && c.seat.list == &pool.host(c.peer).proven {
		return
	}
	if c.leave(); p.known.count < p.known.limit {
		pool = &p.known
	}
	pool.add(c, true)
}

// halfFree reports whether less than half of each limit for connections to a peer is used.
func (p *connPools) halfFree(peer Peer, known bool) bool {
	pool := p.of(known, false)
	return pool.count < pool.limit/2 && (known || pool.host(peer).len() < maxUnknownOfHost/2)
}

// host returns the connections of a peer's host. The result is not stored if the host has none.
func (p *connPool) host(peer Peer) *hostConns {
	if h := p.hosts[Network(peer.Addr.Addr())]; h != nil {
		return h
	}
	return new(hostConns)
}

func (p *connPool) add(c *conn, proven bool) {
	h := p.host(c.peer)
	p.hosts[Network(c.peer.Addr.Addr())] = h
	if c.seat = (seat{pool: p, list: &h.waiting}); proven {
		c.seat.list = &h.proven
	}
	c.seat.element = c.seat.list.PushBack(c)
	p.count++
}

// weakest returns the connection that makes room for a new connection of the host own, or nil. The host with the most
// connections gives one up, so that no host can take another host's share of the limit.
func (p *connPool) weakest(own *hostConns) *conn {
	most := own
	if own.waiting.Len() < maxWaiting {
		for _, h := range p.hosts {
			if h.len() > max(most.len(), own.len()+1) {
				most = h
			}
		}
	}
	if oldest := most.waiting.Front(); oldest != nil {
		return oldest.Value.(*conn)
	}
	for e := most.proven.Back(); e != nil && most != own; e = e.Prev() {
		if c := e.Value.(*conn); c.accepted != nil {
			return c
		}
	}
	return nil
}

// leave frees the connection's seat, if it has one.
func (c *conn) leave() {
	pool := c.seat.pool
	if pool == nil {
		return
	}
	c.seat.list.Remove(c.seat.element)
	if pool.count--; pool.host(c.peer).len() == 0 {
		delete(pool.hosts, Network(c.peer.Addr.Addr()))
	}
	c.seat = seat{}
}
