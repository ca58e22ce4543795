package call

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/sip"
)

// phone returns the number of the leg's phone, or "" if the leg has no phone.
func (l *party) phone() string {
	if l.side == media.A {
		return l.plan.Phone
	}
	for i := range l.plan.Candidates {
		if k := &l.plan.Candidates[i]; k.Gateway == l.hunt.routingGateway() {
			return k.Phone
		}
	}
	return l.hunt.calledPhone
}

// contacts returns all registered contacts of the leg's phone or gateway.
func (l *party) contacts() []directory.Binding {
	return l.kit.cfg.Policy.Bindings(l.gateway(), l.phone(), l.side == media.A)
}

// bindings returns the contacts at which the party may be.
func (l *party) bindings() []directory.Binding {
	all, foreign := l.contacts(), func(b directory.Binding) bool { return !l.accepts(b.Flow.Credential) }
	if slices.ContainsFunc(all, foreign) {
		return slices.DeleteFunc(slices.Clone(all), foreign)
	}
	return all
}

// accepts reports whether a device that has authenticated with a short-lived credential, or with "" for the password, may act
// for the party. A credential is good only for its own calls, or it could listen to the others and transfer them without limits.
func (l *party) accepts(credential string) bool {
	if credential == "" {
		return true
	}
	rec, ok := l.kit.cfg.Records.Call(l.id)
	return ok && rec.CredentialOf(l.bit()) == credential
}

// deviceAt returns the ID of the registration that this leg's phone made over the given connection, or "" if none.
func (l *party) deviceAt(flow directory.Flow) string {
	for _, b := range l.contacts() {
		if b.Flow.Peer == flow.Peer && b.Flow.ServiceAddr == flow.ServiceAddr && b.Flow.ID == flow.ID {
			return b.ID
		}
	}
	return ""
}

// binding returns the current registration of the leg's phone, which changes when the phone reconnects or gets a new
// address.
func (l *party) binding(now time.Time) (at directory.Binding, ok bool) {
	if l.Device() == "" {
		return at, false
	}
	began := l.began(now)
	for _, b := range l.bindings() {
		if l.isDevice(&b, began) && (l.lost == "" || b.Flow.ID != l.lost) && (!ok || b.Since > at.Since) {
			at, ok = b, true
		}
	}
	return at, ok
}

// isDevice reports whether a registration is from the device that is in the call. A device without an instance ID may come
// back with a different Contact, so a Contact counts if it has the same user part and was registered after the call began.
func (l *party) isDevice(b *directory.Binding, began core.Time) bool {
	user, _, hasUser := strings.Cut(l.Device(), "@")
	return b.ID == l.Device() || hasUser && strings.HasPrefix(b.ID, user+"@") && b.Since >= began
}

// began returns the log time at which the call's INVITE arrived.
func (l *party) began(now time.Time) core.Time {
	return l.kit.cfg.Records.LogTime().Add(-now.Sub(l.setup.arrived))
}

// routeToBinding directs an in-dialog request to the address at which the leg's phone is currently registered.
func (l *party) routeToBinding(now time.Time, req *sip.Request) {
	b, ok := l.binding(now)
	if !ok {
		return
	}
	l.routed = b.Flow.ID
	from := l.facing(netAddr(b.Flow.Peer))
	e := from.endpoint.Load()
	if len(b.Path) > 0 || !e.OnlyFlows(l.Dialog().Routes) {
		return // the phone is behind its own proxies
	}
	peer := sip.Peer{Transport: transportOf(b.Flow.Via), Addr: netAddr(b.Flow.Peer)}
	conn, _ := strconv.ParseUint(b.Flow.ID, 10, 64) // 0 for UDP
	req.Headers = slices.DeleteFunc(req.Headers, func(h sip.Header) bool { return h.Name == "Route" })
	req.Dest, req.Flow, req.FlowConn, req.FlowLast = peer, netip.AddrPort{}, 0, false
	if service, err := netip.ParseAddr(b.Flow.ServiceAddr); err == nil && service != from.ip {
		if l.kit.cfg.Host.Addresses(service)[0].Unowned {
			return // the address has failed with its node, so only the direct path can work
		}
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

// registeredAt reports whether the leg's phone has a registration from ip.
func (l *party) registeredAt(ip netip.Addr) bool {
	for _, b := range l.bindings() {
		if netAddr(b.Flow.Peer).Addr() == ip {
			return true
		}
	}
	return false
}
