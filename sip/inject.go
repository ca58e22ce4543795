package sip

import (
	"errors"
	"net/netip"
)

var errNotResent = errors.New("cancelled before it was sent again")

// Inject handles a message as if it had arrived from peer over the transport H323. The same budgets and filters apply
// as to any other message. Inject does not block, and does not keep raw.
func (e *Endpoint) Inject(peer netip.AddrPort, raw []byte) {
	e.receive(arrival{peer: Peer{H323, peer}}, raw)
}

// Admit reports whether a new H.323 connection from peer may be served, and whether the peer is known (see
// Config.Known). A connection from an unknown peer is charged to the same budget as a SIP connection.
func (e *Endpoint) Admit(peer netip.AddrPort) (known, ok bool) {
	known = e.known(peer.Addr())
	return known, known || e.afford(Peer{H323, peer}, connCost)
}
