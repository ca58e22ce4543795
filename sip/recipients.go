package sip

import "net/netip"

// Recipients returns the addresses to which a request that we send may be delivered. If another service address of the
// cluster forwards the request, relayed is true, and the addresses are those that its flow tokens name.
func (e *Endpoint) Recipients(req *Request) (to []netip.AddrPort, relayed bool) {
	if _, routed := e.routedFlow(req); routed && e.inside(req.Dest) {
		for _, route := range req.Headers.List("Route") {
			if flow, ok := e.flowOf(route); ok {
				to = append(to, flow.peer.Addr)
			}
		}
		return to, true
	}
	if req.Flow.IsValid() {
		to = append(to, req.Flow)
	}
	return append(to, req.Dest.Addr), false
}
