package call

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

// detour returns the service address by which a candidate is called, if the call is on
// another one: where a phone has registered, since only there is its connection, or the
// hole in its NAT; or the one that a gateway knows us by.
func (c *Call) detour(candidate *fsm.Candidate) (service netip.Addr, ok bool) {
	if candidate.Flow.ServiceAddr != "" {
		service, _ = netip.ParseAddr(candidate.Flow.ServiceAddr)
	} else if leaves := c.kit.cfg.Leaves; leaves != nil {
		service = leaves(candidate.Gateway)
	}
	return service, service.IsValid() && service != c.listener.ip
}

// through returns the Route to a candidate by way of a detour, and sets the first hop.
// Empty: there is none.
func (c *Call) through(candidate *fsm.Candidate, dest *sip.Peer) (route string) {
	service, ok := c.detour(candidate)
	if !ok {
		return ""
	}
	conn, _ := strconv.ParseUint(candidate.Flow.ID, 10, 64) // none: datagrams
	route, first := c.listener.endpoint.Load().Through(service, *dest, sip.Conn(conn))
	if route != "" {
		*dest = first
	}
	return route
}

// know notes where the messages of a callee who is called at an address really come from.
func (c *Call) know(candidate *fsm.Candidate, at netip.AddrPort) {
	b := &c.legs[media.B]
	b.behind, b.at = netip.Addr{}, sip.Peer{Transport: transportOf(candidate.Via), Addr: at}
	if _, ok := c.detour(candidate); ok {
		b.behind = at.Addr()
	}
}

// phonePrefix is how the state machine names a phone as a side of a call.
const phonePrefix = "phone:"

func isPhone(gateway string) bool { return strings.HasPrefix(gateway, phonePrefix) }

// bindings are the contacts of the phone that a leg is, none if it is a gateway.
func (c *Call) bindings(side media.Side) []fsm.Binding {
	gateway := c.plan.Ingress
	if side == media.B {
		if len(c.attempts) == 0 {
			return nil
		}
		gateway = c.attempts[len(c.attempts)-1].cdr.Gateway
	}
	number, ok := strings.CutPrefix(gateway, phonePrefix)
	if !ok || c.kit.cfg.Bindings == nil {
		return nil
	}
	return c.kit.cfg.Bindings(number)
}

// deviceAt names the phone that has registered from where a message of a leg came from.
func (c *Call) deviceAt(side media.Side, flow fsm.Flow) string {
	for _, b := range c.bindings(side) {
		if b.Flow.Peer == flow.Peer && b.Flow.ServiceAddr == flow.ServiceAddr && b.Flow.ID == flow.ID {
			return b.ID
		}
	}
	return ""
}

// callerFlow is the way that the caller's INVITE has come by.
func (c *Call) callerFlow() fsm.Flow {
	f := fsm.Flow{ServiceAddr: c.listener.ip.String(), Peer: fsmAddr(c.invite.Source.Addr)}
	if c.invite.Source.Transport.Stream() {
		f.ID = strconv.FormatUint(uint64(c.invite.Conn), 10)
	}
	return f
}

// device returns the contact of the phone that a leg is, as it is registered now: a phone
// that has lost its connection, or got another address, comes back by another way. One
// without an instance is named by its Contact, which may have changed with the way: then
// it is the one with the same user part that has come since the call began.
func (c *Call) device(now time.Time, side media.Side) (at fsm.Binding, ok bool) {
	l := &c.legs[side]
	if l.device == "" {
		return at, false
	}
	began := c.kit.cfg.Records.LogTime().Add(-now.Sub(c.arrived))
	user, _, _ := strings.Cut(l.device, "@")
	for _, b := range c.bindings(side) {
		same := b.ID == l.device || strings.HasPrefix(b.ID, user+"@") && b.Since >= began
		if same && (l.lost == "" || b.Flow.ID != l.lost) && (!ok || b.Since > at.Since) {
			at, ok = b, true
		}
	}
	return at, ok
}

// byeAgain is the pause before a phone without a connection is looked for again, to be
// hung up on. It is given up with the call (lingerTime).
const byeAgain = time.Second

// byeLost has a BYE repeated that found no way to its phone.
func (c *Call) byeLost(now time.Time, ev reply) {
	l := &c.legs[ev.leg]
	if status := ev.status(); l.device == "" || status != 503 && status != 430 {
		return
	}
	if b, ok := c.device(now, ev.leg); ok {
		l.lost = b.Flow.ID
	}
	l.missed = true
	c.timers.set(timerBye, now.Add(byeAgain))
}

// hangUpAgain sends the BYEs that have found no way so far.
func (c *Call) hangUpAgain(now time.Time) {
	for side := range c.legs {
		l := &c.legs[side]
		if !l.missed {
			continue
		}
		if _, ok := c.device(now, media.Side(side)); !ok {
			c.timers.set(timerBye, now.Add(byeAgain))
			continue
		}
		l.missed = false
		c.asks++
		c.do(ask{leg: media.Side(side), to: forBye, req: l.dialog.Request(sip.BYE)})
	}
}

// pursue sends a request inside a dialog to where its phone is registered now.
func (c *Call) pursue(now time.Time, side media.Side, req *sip.Request) {
	b, ok := c.device(now, side)
	e := c.listener.endpoint.Load()
	if !ok || len(b.Path) > 0 || !e.OnlyFlows(c.legs[side].dialog.Routes) {
		return // proxies of its own are in between
	}
	peer := sip.Peer{Transport: transportOf(b.Flow.Via), Addr: netAddr(b.Flow.Peer)}
	conn, _ := strconv.ParseUint(b.Flow.ID, 10, 64) // none: datagrams
	req.Headers = slices.DeleteFunc(req.Headers, func(h sip.Header) bool { return h.Name == "Route" })
	req.Dest, req.Flow, req.FlowConn, req.FlowLast = peer, netip.AddrPort{}, 0, false
	if service, err := netip.ParseAddr(b.Flow.ServiceAddr); err == nil && service != c.listener.ip {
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
func (c *Call) registeredAt(side media.Side, ip netip.Addr) bool {
	for _, b := range c.bindings(side) {
		if netAddr(b.Flow.Peer).Addr() == ip {
			return true
		}
	}
	return false
}
