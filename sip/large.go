package sip

import (
	"cmp"
	"net/netip"
	"sync"
	"time"
)

const (
	// maxDatagram is the size above which a UDP request is sent over TCP instead, because one lost fragment loses the
	// whole message, and firewalls drop fragments (RFC 3261 section 18.1.1).
	maxDatagram = 1300

	// switchTimeout is how long a large request sent over TCP waits for a response before it falls back to UDP. This
	// keeps a firewall that silently drops TCP from failing the call. A peer that gets both copies sees the same branch
	// and treats the second copy as a retransmission.
	switchTimeout = time.Second

	// narrowFor is how long we do not try TCP again with a peer that did not accept it.
	narrowFor = 10 * time.Minute
	// maxNarrow limits how many peers without TCP support are remembered. At the limit, no more are added.
	maxNarrow = 1024
)

// narrow is the set of peers to which large SIP requests must be sent over UDP instead of TCP.
type narrow struct {
	mu    sync.Mutex // guards until
	until map[netip.AddrPort]time.Time
}

func (n *narrow) has(peer netip.AddrPort, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	until, ok := n.until[peer]
	if ok && until.Before(now) {
		delete(n.until, peer)
		return false
	}
	return ok
}

func (n *narrow) add(peer netip.AddrPort, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.until == nil {
		n.until = make(map[netip.AddrPort]time.Time)
	}
	if len(n.until) < maxNarrow {
		n.until[peer] = now.Add(narrowFor)
	}
}

// packet encodes a request for its destination. The second result, if not nil, is a fallback packet to send if the
// first packet fails. There are two such cases. A request that uses TCP only because of its size falls back to UDP. A
// request with FlowLast set falls back to the connection of the peer's last message.
func (e *Endpoint) packet(req *Request) (out packet, fallback *packet) {
	sentBy, port := req.sentBy, e.openPort(req.FlowConn, req.Dest.Transport)
	if port != 0 {
		sentBy = atPort(cmp.Or(sentBy, e.hostPort(req.Dest)), port)
	}
	out = packet{
		dest: req.Dest, flow: flow{req.Flow, req.FlowConn}, method: req.Method,
		raw: req.encode(e.via(req.Dest, sentBy, req.Branch)),
	}
	if req.FlowLast && req.Dest.Transport.Stream() {
		last := out
		out.flow = flow{}
		return out, &last
	}
	bound := port != 0 || req.Flow.IsValid() // the peer expects our UDP port, or can be reached only through its NAT mapping
	if req.Dest.Transport != UDP || len(out.raw) <= maxDatagram || bound || !e.dials(TCP) || e.sibling(req.Dest) || e.narrow.has(req.Dest.Addr, time.Now()) {
		return out, nil
	}
	datagram := out
	out.dest.Transport = TCP
	out.raw = req.encode(e.via(Peer{TCP, req.Dest.Addr}, req.sentBy, req.Branch))
	return out, &datagram
}

// fallBack resends a request by its alternative path after the first attempt has failed. For example, a large request
// that could not be sent over TCP is resent over UDP.
func (tx *ClientTx) fallBack(now time.Time) {
	s := tx.shard
	if tx.fallback.dest.Transport != UDP {
		tx.out, tx.fallback = *tx.fallback, nil
		tx.send()
		return
	}
	s.e.narrow.add(tx.fallback.dest.Addr, now)
	tx.out, tx.fallback = *tx.fallback, nil
	tx.interval = s.e.cfg.T1
	tx.resend = now.Add(tx.interval)
	tx.schedule()
	tx.send()
}
