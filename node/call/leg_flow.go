package call

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/sip"
)

// phonePrefix is how the state machine names a phone as a side of a call.
const phonePrefix = "phone:"

func isPhone(gateway string) bool { return strings.HasPrefix(gateway, phonePrefix) }

// bindings are the contacts of the phone that a leg is, none if it is a gateway.
func (l *leg) bindings() []directory.Binding {
	gateway := l.plan.Ingress
	if l.side == media.B {
		if len(l.hunt.attempts) == 0 {
			return nil
		}
		gateway = l.hunt.attempts[len(l.hunt.attempts)-1].cdr.Gateway
	}
	number, ok := strings.CutPrefix(gateway, phonePrefix)
	if !ok {
		return nil
	}
	return l.kit.cfg.Policy.Bindings(number)
}

// deviceAt names the phone that has registered from where a message of a leg came from.
func (l *leg) deviceAt(flow directory.Flow) string {
	for _, b := range l.bindings() {
		if b.Flow.Peer == flow.Peer && b.Flow.ServiceAddr == flow.ServiceAddr && b.Flow.ID == flow.ID {
			return b.ID
		}
	}
	return ""
}

// binding returns the contact of the phone that a leg is, as it is registered now: a phone
// that has lost its connection, or got another address, comes back by another way. One
// without an instance is named by its Contact, which may have changed with the way: then
// it is the one with the same user part that has come since the call began.
func (l *leg) binding(now time.Time) (at directory.Binding, ok bool) {
	if l.device == "" {
		return at, false
	}
	began := l.kit.cfg.Records.LogTime().Add(-now.Sub(l.setup.arrived))
	user, _, _ := strings.Cut(l.device, "@")
	for _, b := range l.bindings() {
		same := b.ID == l.device || strings.HasPrefix(b.ID, user+"@") && b.Since >= began
		if same && (l.lost == "" || b.Flow.ID != l.lost) && (!ok || b.Since > at.Since) {
			at, ok = b, true
		}
	}
	return at, ok
}

// routeToBinding sends a request inside a dialog to where its phone is registered now.
func (l *leg) routeToBinding(now time.Time, req *sip.Request) {
	b, ok := l.binding(now)
	e := l.listener.endpoint.Load()
	if !ok || len(b.Path) > 0 || !e.OnlyFlows(l.dialog.Routes) {
		return // proxies of its own are in between
	}
	peer := sip.Peer{Transport: transportOf(b.Flow.Via), Addr: netAddr(b.Flow.Peer)}
	conn, _ := strconv.ParseUint(b.Flow.ID, 10, 64) // none: datagrams
	req.Headers = slices.DeleteFunc(req.Headers, func(h sip.Header) bool { return h.Name == "Route" })
	req.Dest, req.Flow, req.FlowConn, req.FlowLast = peer, netip.AddrPort{}, 0, false
	if service, err := netip.ParseAddr(b.Flow.ServiceAddr); err == nil && service != l.listener.ip {
		if route, first := e.Through(service, peer, sip.Conn(conn)); route != "" {
			req.Headers.Add("Route", route)
			req.Dest = first
		}
		return
	}
	if peer.Transport.Stream() {
		req.Flow, req.FlowConn = peer.Addr, sip.Conn(conn)
	}
}

// registeredAt reports that the phone that a leg is has registered from an address.
func (l *leg) registeredAt(ip netip.Addr) bool {
	for _, b := range l.bindings() {
		if netAddr(b.Flow.Peer).Addr() == ip {
			return true
		}
	}
	return false
}
