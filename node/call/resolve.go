package call

import (
	"net/netip"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/media/sdp"
	"tandem/sip"
)

// A peer may use host names in Contact, Record-Route and SDP. Call processing must never block, so a message with an
// uncached name is held back ("parked") until the DNS lookup finishes. Later messages of the call wait behind it. If a
// name does not resolve, the message's source address is used instead.

const (
	// maxParked limits a call's SIP messages that wait for DNS. At the limit, they are processed without the result.
	maxParked = 32
	// maxHostNames limits the host names that are looked up per SDP.
	maxHostNames = 4
	// anyPort is appended to a media host name so that its lookup does not query SIP SRV records.
	anyPort = ":0"
)

// resolved is the event that signals the end of the DNS lookup that a call's messages are waiting for.
type resolved struct{}

// received holds the parts of a SIP message that may contain host names.
type received struct {
	hop    string
	body   *[]byte // nil if the message has no SDP offer or answer
	source sip.Peer
}

// receivedIn returns the message of an event, if it has one.
func receivedIn(ev event) (m received, ok bool) {
	var req *sip.Request
	var res *sip.Response
	switch ev := ev.(type) {
	case invite:
		req = ev.req
	case request:
		req = ev.req
	case response:
		res = ev.res
	case reply:
		res = ev.res
	case unmatched:
		res = ev.res
	case canceled, withdrawn:
	default:
		return m, false
	}
	switch {
	case res != nil && res.Status < 400:
		m = received{sip.HopOf(res.Headers, true), &res.Body, res.Source}
	case req != nil && req.Method != sip.INFO && req.Method != sip.BYE:
		m = received{sip.HopOf(req.Headers, false), &req.Body, req.Source}
	}
	return m, true
}

// park sets a SIP message aside and returns true if the message must wait for a DNS lookup. Otherwise it replaces the
// host names in the message's SDP with IP addresses and returns false.
func (s *shard) park(it item) bool {
	m, ok := receivedIn(it.ev)
	if !ok {
		return false
	}
	if len(s.parked[it.id]) >= maxParked {
		s.unpark(it.id, false)
	}
	if len(s.parked[it.id]) == 0 && (m.body == nil || s.resolve(it.id, m, !it.skipDNS)) {
		return false
	}
	s.parked[it.id] = append(s.parked[it.id], it)
	return true
}

// unpark delivers the SIP messages that a call queued during a DNS lookup. mayWait lets them wait for another lookup.
func (s *shard) unpark(id core.CallID, mayWait bool) {
	items := s.parked[id]
	delete(s.parked, id)
	for _, it := range items {
		if it.skipDNS = !mayWait; s.control.listener(it.listener.ip) == it.listener { // otherwise the listener is gone
			s.deliver(it)
		}
	}
}

// resolve looks up the host names in a message. It returns false if a lookup is still pending.
func (s *shard) resolve(id core.CallID, m received, mayWait bool) bool {
	source, pending, names, missing := m.source.Addr.Addr().Unmap(), false, 0, false
	find := func(name string, by sip.Transport) (at netip.AddrPort) {
		var done func()
		if mayWait && !pending {
			done = func() { s.post(item{id: id, ev: resolved{}, sure: true}) }
		}
		at, waits := s.kit.find(name, by, source, done)
		pending = pending || waits
		return at
	}
	if name, by := sip.NamedHop(m.hop, m.source.Transport); name != "" {
		find(name, by)
	}
	body := sdp.ReplaceHosts(*m.body, func(name string) netip.Addr {
		if names++; names <= maxHostNames {
			if at := find(strings.ToLower(name)+anyPort, sip.UDP); at.IsValid() {
				return at.Addr()
			}
		}
		missing = true
		return source
	})
	if pending {
		return false
	}
	if names > 0 {
		*m.body = body
	}
	if missing {
		s.control.stats.add(Unresolved)
	}
	return true
}

// find resolves a host name from a peer's SIP message. If the peer's own IP address is among the results, find returns
// it, because only that server knows the dialog. Otherwise it returns the first address of the same IP version.
func (k *kit) find(name string, by sip.Transport, peer netip.Addr, done func()) (at netip.AddrPort, pending bool) {
	addrs, pending := k.cfg.Gateways.Find(name, strings.ToLower(by.String()), done)
	i := slices.IndexFunc(addrs, func(a netip.AddrPort) bool { return a.Addr() == peer })
	if i < 0 {
		i = slices.IndexFunc(addrs, func(a netip.AddrPort) bool { return a.Addr().Is4() == peer.Is4() })
	}
	if i < 0 {
		return at, pending
	}
	return addrs[i], false
}

// locate resolves a URI that a peer has sent to an IP address and port. It returns false if no address is known.
func (k *kit) locate(uri string, peer sip.Peer) (netip.AddrPort, bool) {
	name, by := sip.NamedHop(uri, peer.Transport)
	if name == "" {
		return sip.LiteralHost(uri)
	}
	at, _ := k.find(name, by, peer.Addr.Addr().Unmap(), nil)
	return at, at.IsValid()
}
