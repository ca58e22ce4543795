package call

import (
	"net/netip"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// A peer may write host names where we need addresses: into Contact, Record-Route and SDP. A
// call's step never waits, so a message with a name that is not in the cache waits before its
// call, and the call's later messages wait behind it. Where a name has no address, the one that
// the message came from stands in.

const (
	// maxParked messages of a call may wait. With one more, all go on unresolved.
	maxParked = 32
	// maxHostNames of one SDP are looked up.
	maxHostNames = 4
	// anyPort keeps the lookup of a media host from asking for SIP's SRV records.
	anyPort = ":0"
)

// resolved says that the name which a call's messages wait for has been looked up.
type resolved struct{}

// received is the part of a SIP message that may have host names.
type received struct {
	hop    string
	body   *[]byte // nil: it has no offer or answer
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

// park reports that a message has to wait for a name. If it need not, its SDP has
// addresses in the place of names.
func (s *shard) park(it item) bool {
	m, ok := receivedIn(it.ev)
	if !ok {
		return false
	}
	if len(s.parked[it.id]) >= maxParked {
		s.unpark(it.id, false)
	}
	if len(s.parked[it.id]) == 0 && (m.body == nil || s.resolve(it.id, m, !it.hurried)) {
		return false
	}
	s.parked[it.id] = append(s.parked[it.id], it)
	return true
}

// unpark delivers the messages of a call that have waited. They may wait for a further name.
func (s *shard) unpark(id core.CallID, mayWait bool) {
	items := s.parked[id]
	delete(s.parked, id)
	for _, it := range items {
		if it.hurried = !mayWait; s.control.listener(it.listener.ip) == it.listener { // else the address has left
			s.deliver(it)
		}
	}
}

// resolve looks the names of a message up, and reports that none of them is pending.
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
	body := media.ReplaceHosts(*m.body, func(name string) netip.Addr {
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

// find returns the address of a name that a peer has written: the peer's own if the name has
// that one, since a dialog lives on one host of a pool, and else the best of its family.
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

// locate returns the address of a URI that a peer has named, and whether it has one.
func (k *kit) locate(uri string, peer sip.Peer) (netip.AddrPort, bool) {
	name, by := sip.NamedHop(uri, peer.Transport)
	if name == "" {
		return literal(uri)
	}
	at, _ := k.find(name, by, peer.Addr.Addr().Unmap(), nil)
	return at, at.IsValid()
}
