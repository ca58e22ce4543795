package call

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/callerid"
	"tandem/node/call/carry"
	"tandem/node/call/internal/refer"
	"tandem/node/call/leg"
	"tandem/node/call/shaken"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

func (h *hunt) inviteTo(t *attempt, candidate *calls.Candidate, addr netip.AddrPort) (*sip.Request, error) {
	if h.legs[media.B].breaksSIPS() {
		return nil, errInsecure
	}
	dest := sip.Peer{Transport: transportOf(candidate.Via), Addr: addr}
	route, port := h.through(candidate, &dest)
	t.from = h.legs[media.B].facing(dest.Addr)
	own := h.kit.names.LegB(h.id, t.candidate, t.number)
	from, identity := h.caller().Present(candidate, h.domain(candidate, addr), candidate.Phone != "")
	callee, host, hostPort := callerid.UserPart(cmp.Or(t.cdr.Callee, candidate.Callee)), hostOf(addr.Addr()), addr.String()
	if candidate.Host != "" && slices.Contains(h.addresses(candidate), addr) { // not for the target of a redirect
		// A gateway that serves several domains at one address needs the host name to tell them apart.
		hostPort = candidate.Host
		host, _, _ = strings.Cut(hostPort, ":")
	}
	uri := "sip:" + callee + "@" + hostPort
	if ported := carry.Ported(h.plan.Ported); ported != "" && candidate.Profile.Porting.Or(h.params().RoutePorted) { // RFC 3261 section 19.1.6: converted tel URI
		uri = "sip:" + callee + ported + "@" + hostPort + ";user=phone"
	}
	uri = h.setup.withScheme(uri)
	if candidate.Contact != "" {
		uri = candidate.Contact // the contact of a registered phone (RFC 3261 section 16.5)
	}
	if candidate.Registered != "" && addr == netAddr(candidate.Flow.Peer) {
		uri = sip.AtContact(uri, candidate.Registered, candidate.KeepUser)
	}
	spec := sip.InviteSpec{
		URI: uri, Dest: dest,
		From: from, To: "<sip:" + callee + "@" + host + ">",
		CallID: own.CallID, FromTag: own.FromTag, Branch: h.kit.names.Branch(h.id, t.candidate, t.number, t.turn), CSeq: uint32(t.turn) + 1,
		Contact: h.setup.withScheme(t.from.contact(candidate.Profile.OurName, own.Contact, dest, port)), MaxForwards: h.setup.invite.MaxForwards - 1,
		Pass: h.addExtensions(identity, t, candidate),
	}
	if h.caller().KeepTo(&spec, candidate); candidate.Signing != nil {
		t.cdr.Signed = h.kit.cfg.Identities.Sign(&spec, shaken.Attempt{Route: candidate, Identity: h.plan.Identity, Arrived: h.setup.arrived, Now: t.started})
	}
	h.legs[media.B].tried = [2]uint8{t.candidate, t.number}
	t.offerless = (h.setup.late || t.restored && h.setup.settled18x) && !t.refusedBefore()
	if onlyCanceled := t.restored && h.takeover.displaced != nil; (!h.setup.late || t.refusedBefore()) && !onlyCanceled {
		body, err := h.offerTo(t)
		if err != nil {
			return nil, err
		}
		spec.ContentType, spec.Body = sipbody.SDP, body
		h.offerFallback(&spec.Pass)
	}
	for i := len(candidate.Path) - 1; i >= 0; i-- { // RFC 3327 section 5.5
		spec.Pass = append(sip.Headers{{Name: "Route", Value: "<" + candidate.Path[i] + ">"}}, spec.Pass...)
	}
	if route != "" {
		spec.Pass = append(sip.Headers{{Name: "Route", Value: route}}, spec.Pass...)
	}
	req, err := sip.NewInvite(spec)
	if err != nil {
		return nil, err
	}
	if route == "" {
		if req.FlowConn = port; candidate.Contact != "" || candidate.Registered != "" {
			req.Flow = addr // reuse the device's own connection, if it has one
		}
	}
	return req, h.carry.Invite(req, carry.Leg{Profile: &candidate.Profile, Attempt: &t.cdr}, &h.setup.invite, h.setup.pass)
}

// hostOf formats an IP address as the host part of a URI.
func hostOf(ip netip.Addr) string {
	if ip.Is6() {
		return "[" + ip.WithZone("").String() + "]"
	}
	return ip.String()
}

// domain returns the host part of the caller's URIs in an INVITE to a gateway. It is normally our own host. If we log
// in to the gateway, it is the gateway's host, which is the domain of our SIP account (RFC 3261 section 8.1.1.3).
func (h *hunt) domain(candidate *calls.Candidate, to netip.AddrPort) string {
	if candidate.Host != "" {
		if _, ok := h.kit.cfg.Gateways.Login(candidate.Gateway); ok {
			host, _, _ := strings.Cut(candidate.Host, ":")
			return host
		}
	}
	return cmp.Or(candidate.Profile.OurName, h.legs[media.B].facing(to).host(to))
}

func transportOf(via string) sip.Transport {
	t, _ := sip.ParseTransport(via)
	return t
}

// addExtensions appends the headers that announce our SIP extensions in an INVITE.
func (h *hunt) addExtensions(headers sip.Headers, t *attempt, candidate *calls.Candidate) sip.Headers {
	headers = slices.Grow(headers, usualHeaders)
	p := &candidate.Profile
	var supported, required []string
	if p.Timer != directory.SupportOff {
		supported = append(supported, leg.TagTimer)
	}
	if p.Reliable != directory.SupportOff && (!h.setup.late || h.setup.offersEarly()) { // a late offer needs an answer in the PRACK
		supported = append(supported, sip.Tag100rel)
		if p.Reliable == directory.SupportRequired {
			required = append(required, sip.Tag100rel)
		}
	}
	if len(supported) > 0 {
		headers.Add("Supported", strings.Join(supported, ", "))
	}
	if candidate.Contact != "" {
		headers = append(headers, refer.Capabilities()...)
	}
	if len(required) > 0 {
		headers.Add("Require", strings.Join(required, ", "))
	}
	if p.Timer != directory.SupportOff {
		minimum := max(h.params().MinSE, t.interval)
		headers.Add("Session-Expires", leg.Seconds(max(h.kit.timerPolicy(p).Interval, minimum)))
		headers.Add("Min-SE", leg.Seconds(minimum))
	}
	return headers
}

// through returns the Route header that sends an INVITE through another service address of the cluster, and sets dest
// to the first hop. It returns "" if the gateway or phone is called directly, and then also our port, or 0.
func (h *hunt) through(candidate *calls.Candidate, dest *sip.Peer) (route string, port sip.Conn) {
	port = sip.PortConn(candidate.Profile.LocalPort)
	b := &h.legs[media.B]
	if !b.detoured() {
		return "", port
	}
	conn, _ := strconv.ParseUint(candidate.Flow.ID, 10, 64) // 0 for UDP
	route, first := b.facing(dest.Addr).endpoint.Load().Through(b.service, *dest, cmp.Or(sip.Conn(conn), port))
	if route != "" {
		*dest = first
	}
	return route, 0
}

// noteCallee records the callee's real address. The source of its messages may instead be a node that forwards them.
func (h *hunt) noteCallee(candidate *calls.Candidate, at netip.AddrPort) {
	b := &h.legs[media.B]
	b.behind, b.at = netip.Addr{}, sip.Peer{Transport: transportOf(candidate.Via), Addr: at}
	if candidate.Flow.ServiceAddr != "" {
		b.service, _ = netip.ParseAddr(candidate.Flow.ServiceAddr)
	} else {
		b.service = h.kit.cfg.Gateways.Leaves(candidate.Gateway)
	}
	if b.detoured() {
		b.behind = at.Addr()
	}
}

// caller returns what is known about the caller's identity.
func (h *hunt) caller() callerid.Caller {
	_, from, to := h.carry.Seen(&h.setup.invite)
	return callerid.Caller{From: from, To: to, Kept: h.setup.pass, Number: h.plan.Caller, Profile: &h.plan.Profile, Identity: h.plan.Identity}
}
