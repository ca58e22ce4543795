package gatekeeper

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call"
	"tandem/node/edge/admission"
	"tandem/sip/h323/pdu"
	"tandem/sip/h323/ras"
)

const (
	// defaultZone is our gatekeeper identifier, unless a gateway asks for another identifier.
	defaultZone = "tandem"
	// A registration gets the lifetime that the gateway requests, within these limits. The upper limit also bounds how
	// long calls are still accepted from an address that the gateway has left without unregistering.
	shortestLifetime, longestLifetime = 10 * time.Second, 2 * time.Minute
	// grace is added to the lifetime, to leave time for a retransmitted renewal or a node failover.
	grace = 15 * time.Second
	// commitsOfGateway limits the commits per second for one user name.
	commitsOfGateway = 5
	// commitWait is the timeout for committing a registration. By then, the gateway has stopped waiting for a response.
	commitWait = 8 * time.Second
	// amplification limits the size of a response to an unauthenticated source, as a multiple of the request's size.
	amplification = 2
)

// notRegistered maps each kind of request to the rejection reason for a sender that is not registered.
var notRegistered = map[pdu.RASKind]string{
	pdu.RRQ: "fullRegistrationRequired", pdu.URQ: "notCurrentlyRegistered", pdu.ARQ: "callerNotRegistered",
	pdu.BRQ: "notBound", pdu.DRQ: "notRegistered",
}

// request is a request from a gateway to our gatekeeper (H.323 section 7.2).
type request struct {
	ras.Message
	s      *Service
	socket *socket

	user     string                     // the user name, which is also the endpoint identifier
	gateways []directory.DynamicGateway // the gateways for which the request is authenticated
	stamp    uint32                     // the time in the token, if the token passed the password check
	signer   ras.Signer                 // signs the response
}

// serve answers the request. It ignores the message kinds that a single-zone gatekeeper does not need.
func (r *request) serve() {
	switch r.Kind {
	case pdu.GRQ:
		// Every source gets the same answer, which therefore does not reveal whether a user name exists.
		r.confirm(pdu.RAS{Address: netip.AddrPortFrom(r.socket.at.Advertised(r.From.Addr()), ras.Port), Methods: r.Methods})
		return
	case pdu.RRQ, pdu.URQ, pdu.ARQ, pdu.BRQ, pdu.DRQ, pdu.IRR, pdu.RAI:
	default:
		return
	}
	full := r.Kind == pdu.RRQ && !r.KeepAlive
	_, hasToken := r.Token()
	authentic := r.authenticate()
	registered := func(g directory.DynamicGateway) bool { return g.Binding.At(r.source()) }
	if r.Kind != pdu.RRQ {
		r.gateways = slices.DeleteFunc(r.gateways, func(g directory.DynamicGateway) bool { return !registered(g) })
	}
	switch {
	case !authentic && (full || hasToken):
		r.s.stats.Denied.Add(1)
		r.reject("securityDenial")
	case full:
		r.register()
	case len(r.gateways) == 0 || !registered(r.gateways[0]) || !registered(r.gateways[len(r.gateways)-1]):
		r.reject(notRegistered[r.Kind])
	case r.Kind == pdu.RRQ:
		r.register()
	case r.Kind == pdu.URQ:
		r.commit(&directory.BindGateway{Action: directory.Unbind}, func() { r.confirm(pdu.RAS{}) })
	default:
		r.serveCall()
	}
}

func (r *request) source() core.Addr { return core.Addr{IP: r.From.Addr().As16(), Port: r.From.Port()} }

// authenticate finds the gateways that sent the request, and reports whether there are any. If a gateway has a
// password, a request that changes its registration needs a valid token. Other requests, like calls, only need to come
// from the registered address.
func (r *request) authenticate() bool {
	token, hasToken := r.Token()
	byAddress, _ := r.s.settings.unsecured.Lookup(r.From.Addr())
	candidates := r.find(slices.Concat([]string{r.Endpoint, token.Sender}, r.Aliases, []string{byAddress}))
	passwords := map[core.Subject]string{}
	for _, g := range candidates {
		switch {
		case !g.Allows(r.source()):
		case g.Secured && hasToken:
			passwords[g.Subject] = r.s.password(g)
		case !g.Secured, r.Kind != pdu.RRQ && r.Kind != pdu.URQ && g.Binding.At(r.source()):
			r.gateways = append(r.gateways, g)
		}
	}
	if !hasToken || len(passwords) == 0 && r.gateways != nil {
		return r.gateways != nil
	}
	// Failures for all unknown user names are counted under one name. Failures for many different names would ban the
	// source address, also for SIP, and an attacker can forge the source of a datagram.
	var proven []directory.DynamicGateway
	r.s.cfg.Phones.Prove(r.From, banName(r.user), func() bool {
		proven = slices.DeleteFunc(candidates, func(g directory.DynamicGateway) bool { return !r.Verify(passwords[g.Subject]) })
		return len(proven) > 0
	})
	switch {
	case len(proven) == 0:
		r.warn("the user name or password is wrong, or the address is banned")
	case !ras.Fresh(token, time.Now()):
		r.s.stats.Stale.Add(1)
		r.warn("the gateway's clock is wrong or its token was replayed", "time", time.Unix(int64(token.Time), 0))
	default:
		r.gateways, r.stamp = append(r.gateways, proven...), token.Time
		if token.Method == pdu.HMAC {
			r.signer = ras.Signer{
				Methods: []pdu.Method{pdu.HMAC}, Sender: r.zone(), Receiver: token.Sender, Password: passwords[proven[0].Subject],
			}
		}
	}
	return r.gateways != nil
}

// find returns the gateways for the first name that is a gateway's user name, and stores that name in r.user.
func (r *request) find(names []string) (found []directory.DynamicGateway) {
	r.s.cfg.State.View(func(s *fsm.State) {
		for _, name := range names {
			if found = s.Directory.DynamicGateways(name); found != nil {
				r.user = name
				return
			}
		}
	})
	return found
}

// banName returns the name under which wrong passwords for a user name are counted. The prefix separates this count
// from the count for a SIP user with the same name, which has a different password.
func banName(user string) string {
	name := "h323." + user
	return name[:min(len(name), core.MaxName)]
}

// password returns the password of a gateway, or "" if it cannot be decrypted.
func (s *Service) password(g directory.DynamicGateway) string {
	owner := g.Subject.ID
	if g.Subject.Kind == core.SubjectMapping {
		owner = "customer " + owner
	}
	password, _ := s.cfg.Vault.Open(owner, g.Password) // `tandem config doctor` reports an unusable password
	return password
}

// zone returns our gatekeeper identifier. We use whichever identifier the gateway expects, so that a gateway can
// migrate from another gatekeeper without changing this setting.
func (r *request) zone() string {
	token, _ := r.Token()
	return cmp.Or(r.Gatekeeper, token.Receiver, defaultZone)
}

// register handles an authenticated registration request (RRQ). It confirms the request after the commit.
func (r *request) register() {
	lifetime := longestLifetime
	if r.Lifetime != 0 {
		lifetime = min(max(time.Duration(r.Lifetime)*time.Second, shortestLifetime), longestLifetime)
	}
	b := &directory.BindGateway{Action: directory.Renew, For: lifetime + grace}
	if !r.KeepAlive {
		// Prefer the announced address that has the source IP address. A gateway behind NAT announces no such address,
		// so we use the first announced port, which the router must forward.
		i := max(0, slices.IndexFunc(r.Signalling, func(a netip.AddrPort) bool { return a.Addr() == r.From.Addr() }))
		if len(r.Signalling) == 0 || r.Signalling[i].Port() == 0 {
			r.reject("invalidCallSignalAddress")
			return
		}
		b.Action, b.Port, b.Product = directory.Bind, r.Signalling[i].Port(), r.Product
	}
	r.commit(b, func() {
		r.confirm(pdu.RAS{
			Endpoint: r.user, Lifetime: uint32(lifetime / time.Second), Signalling: []netip.AddrPort{r.signalling()},
			Alternates: r.s.addresses(r.socket.at, r.From.Addr(), ras.Port)[1:],
		})
	})
}

func (r *request) signalling() netip.AddrPort {
	return netip.AddrPortFrom(r.socket.at.Advertised(r.From.Addr()), r.s.cfg.CallPort)
}

// serveCall confirms a registered gateway's request about a call or its resources.
func (r *request) serveCall() {
	switch {
	case r.Kind == pdu.IRR && r.NeedResponse:
		r.respond(pdu.RAS{Kind: pdu.IACK})
	case r.Kind != pdu.IRR:
		r.confirm(pdu.RAS{Bandwidth: r.Bandwidth, Destination: r.signalling()})
	}
	// An attacker could copy a token without an HMAC into an RRQ. We therefore commit the token's time, at most once
	// per second, so that no node accepts the token from another address.
	unseen := func(g directory.DynamicGateway) bool { return g.Secured && g.Binding.Stamp < r.stamp }
	if r.signer.Methods == nil && slices.ContainsFunc(r.gateways, unseen) {
		r.commit(&directory.BindGateway{Action: directory.Renew}, nil)
	}
}

// commit fills in the remaining fields of b and commits it. If the state machine accepts the command, commit calls
// confirm. Otherwise it rejects the request. If the cluster has no majority, commit sends nothing, so that the gateway
// retries or tries another address. A nil confirm means that the request has already been answered.
func (r *request) commit(b *directory.BindGateway, confirm func()) {
	s, now := r.s, time.Now()
	budget := admission.Sender{Addr: r.From.Addr(), Name: r.Kind.String() + " " + r.user}
	if !s.cfg.Admission.WithinLimit(admission.LimitRAS, r.user, budget, commitsOfGateway) {
		s.stats.Limited.Add(1)
		return
	}
	b.User, b.Source, b.ServiceAddr, b.Stamp = r.user, r.source(), r.socket.at.Address.IP, r.stamp
	for _, g := range r.gateways {
		b.Mapping, b.Routing = b.Mapping || g.Subject.Kind == core.SubjectMapping, b.Routing || g.Subject.Kind == core.SubjectRouting
	}
	command := call.Command{Priority: cluster.PriorityStart, Flow: "gatekeeper", Body: b, Since: now, Until: now.Add(commitWait)}
	s.cfg.Proposer.Submit(command, func(result fsm.Result, err error) {
		switch {
		case err != nil:
			s.stats.Uncommitted.Add(1)
		case confirm == nil:
		case result.Code == core.OK:
			s.stats.Bound.Add(1)
			s.start(func(ctx context.Context) {
				if s.cfg.Reconciled(ctx) == nil { // the gateway may call as soon as it has the confirmation
					confirm()
				}
			})
		default:
			s.start(func(context.Context) { r.refused(result) })
		}
	})
}

// refused rejects a request whose command the state machine has not accepted.
func (r *request) refused(result fsm.Result) {
	r.warn(result.Detail)
	switch {
	case result.Code == core.WrongAddress:
		r.s.stats.Denied.Add(1)
		r.reject("securityDenial")
	case result.Code == core.Conflict:
		r.reject("invalidCallSignalAddress")
	case result.Code == core.NotFound:
		r.reject(notRegistered[r.Kind])
	default:
		r.reject("undefinedReason")
	}
}

// warn logs why a request is rejected, at most once per second.
func (r *request) warn(why string, args ...any) {
	if r.s.cfg.Admission.Within(time.Now(), admission.Sender{Name: "ras warnings"}, 1) {
		r.s.cfg.Logger.Warn("an H.323 gateway cannot register", append([]any{"user", r.user, "source", r.From, "reason", why}, args...)...)
	}
}

func (r *request) confirm(response pdu.RAS) {
	response.Kind, response.Gatekeeper = r.Kind+1, r.zone()
	r.respond(response)
}

// reject sends a rejection, if RAS defines a rejection for this kind of request.
func (r *request) reject(reason string) {
	if notRegistered[r.Kind] != "" {
		r.respond(pdu.RAS{Kind: r.Kind + 2, Reason: reason})
	}
}

// respond sends a response to the source of the request, never to an address that the request names.
func (r *request) respond(response pdu.RAS) {
	response.Sequence = r.Sequence
	datagram, err := r.signer.Encode(response, time.Now())
	if err != nil || len(r.gateways) == 0 && len(datagram) > amplification*len(r.Raw) {
		r.s.stats.Silenced.Add(1)
		return
	}
	r.socket.Send(r.From, datagram)
}
