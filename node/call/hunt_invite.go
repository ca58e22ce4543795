package call

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/media"
	"tandem/sip"
)

func (h *hunt) inviteTo(t *attempt, candidate *calls.Candidate, addr netip.AddrPort) (*sip.Request, error) {
	if h.legs[media.B].breaksSIPS() {
		return nil, errInsecure
	}
	dest := sip.Peer{Transport: transportOf(candidate.Via), Addr: addr}
	route := h.through(candidate, &dest)
	own := h.kit.names.legB(h.id, t.candidate, t.number)
	from, identity := h.present(candidate)
	callee, host, hostPort := userPart(cmp.Or(t.cdr.Callee, candidate.Callee)), hostOf(addr.Addr()), addr.String()
	if candidate.Host != "" && slices.Contains(h.addresses(candidate), addr) { // and not where it has sent us on to
		// A gateway that serves several domains at one address tells them apart by this name.
		hostPort = candidate.Host
		host, _, _ = strings.Cut(hostPort, ":")
	}
	uri := "sip:" + callee + "@" + hostPort
	if ported := h.portedTo(candidate); ported != "" { // RFC 3261 section 19.1.6: as of a tel URI
		uri = "sip:" + callee + ported + "@" + hostPort + ";user=phone"
	}
	uri = h.setup.withScheme(uri)
	if candidate.Contact != "" {
		uri = candidate.Contact // of a registered phone (RFC 3261 section 16.5)
	}
	spec := sip.InviteSpec{
		URI: uri, Dest: dest,
		From: from, To: "<sip:" + callee + "@" + host + ">",
		CallID: own.callID, FromTag: own.fromTag, Branch: h.kit.names.branch(h.id, t.candidate, t.number, t.turn), CSeq: uint32(t.turn) + 1,
		Contact: h.setup.withScheme(h.listener.contact(candidate.Profile.OurName, own.contact, dest.Transport)), MaxForwards: h.setup.invite.MaxForwards - 1,
		Pass: append(append(passedOn(h.setup.pass), identity...), h.extensions(t, candidate)...),
	}
	h.legs[media.B].tried = [2]uint8{t.candidate, t.number}
	t.offerless = h.setup.late || t.restored && h.setup.settled18x
	if onlyCanceled := t.restored && h.takeover.displaced != nil; !h.setup.late && !onlyCanceled {
		body, err := h.media.offerTo(candidate)
		if err != nil {
			return nil, err
		}
		spec.ContentType, spec.Body = sdpType, body
	}
	for i := len(candidate.Path) - 1; i >= 0; i-- { // RFC 3327 section 5.5
		spec.Pass = append(sip.Headers{{Name: "Route", Value: "<" + candidate.Path[i] + ">"}}, spec.Pass...)
	}
	if route != "" {
		spec.Pass = append(sip.Headers{{Name: "Route", Value: route}}, spec.Pass...)
	}
	req, err := sip.NewInvite(spec)
	if err == nil && candidate.Contact != "" && route == "" {
		req.Flow = addr // the phone's own connection, if it came by one
	}
	return req, err
}

// hostOf is an address as a URI has it.
func hostOf(ip netip.Addr) string {
	if ip.Is6() {
		return "[" + ip.WithZone("").String() + "]"
	}
	return ip.String()
}

// domain is the host of the caller's addresses towards a gateway: ours, or the gateway's
// own where we have an account, whose address of record is there (RFC 3261 section 8.1.1.3).
func (h *hunt) domain(candidate *calls.Candidate) string {
	if candidate.Host != "" {
		if _, ok := h.kit.cfg.Gateways.Login(candidate.Gateway); ok {
			host, _, _ := strings.Cut(candidate.Host, ":")
			return host
		}
	}
	return cmp.Or(candidate.Profile.OurName, h.listener.host())
}

// from is the From of leg B.
func from(name, caller, host string) string {
	if caller == "" {
		return `"Anonymous" <sip:anonymous@anonymous.invalid>`
	}
	return quoted(name) + "<sip:" + userPart(caller) + "@" + host + ">"
}

// portedTo is the URI parameters of a ported number, so that the gateway need not ask the
// database again (RFC 4694 section 5).
func (h *hunt) portedTo(candidate *calls.Candidate) (parameters string) {
	if !candidate.Profile.Porting.Or(h.params().RoutePorted) {
		return ""
	}
	if h.plan.Ported.Dipped {
		parameters = ";npdi"
	}
	if rn := h.plan.Ported.Routing; number.Bare(rn) == rn && rn != "" {
		parameters += ";rn=+" + rn
	}
	return parameters
}

// userPart escapes what our number alphabet has beyond RFC 3261's user part.
func userPart(number string) string { return strings.ReplaceAll(number, "#", "%23") }

func transportOf(via string) sip.Transport {
	t, _ := sip.ParseTransport(via)
	return t
}

// extensions are the headers with which an INVITE offers what we can do.
func (h *hunt) extensions(t *attempt, candidate *calls.Candidate) (headers sip.Headers) {
	p := &candidate.Profile
	var supported, required []string
	if p.Timer != directory.SupportOff {
		supported = append(supported, tagTimer)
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
	if len(required) > 0 {
		headers.Add("Require", strings.Join(required, ", "))
	}
	if p.Timer != directory.SupportOff {
		minimum := max(h.params().MinSE, t.interval)
		headers.Add("Session-Expires", seconds(max(h.kit.wantedInterval(p), minimum)))
		headers.Add("Min-SE", seconds(minimum))
	}
	return headers
}

// detour returns the service address by which a candidate is called, if the call is on
// another one: where a phone has registered, since only there is its connection, or the
// hole in its NAT; or the one that a gateway knows us by.
func (h *hunt) detour(candidate *calls.Candidate) (service netip.Addr, ok bool) {
	if candidate.Flow.ServiceAddr != "" {
		service, _ = netip.ParseAddr(candidate.Flow.ServiceAddr)
	} else {
		service = h.kit.cfg.Gateways.Leaves(candidate.Gateway)
	}
	return service, service.IsValid() && service != h.listener.ip
}

// through returns the Route to a candidate by way of a detour, and sets the first hop.
// Empty: there is none.
func (h *hunt) through(candidate *calls.Candidate, dest *sip.Peer) (route string) {
	service, ok := h.detour(candidate)
	if !ok {
		return ""
	}
	conn, _ := strconv.ParseUint(candidate.Flow.ID, 10, 64) // none: datagrams
	route, first := h.listener.endpoint.Load().Through(service, *dest, sip.Conn(conn))
	if route != "" {
		*dest = first
	}
	return route
}

// noteCallee notes where the messages of a callee who is called at an address really come from.
func (h *hunt) noteCallee(candidate *calls.Candidate, at netip.AddrPort) {
	b := &h.legs[media.B]
	b.behind, b.at = netip.Addr{}, sip.Peer{Transport: transportOf(candidate.Via), Addr: at}
	if _, ok := h.detour(candidate); ok {
		b.behind = at.Addr()
	}
}
