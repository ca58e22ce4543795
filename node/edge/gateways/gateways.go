// Package gateways handles a node's interaction with gateways outside of calls: it maps IP addresses to gateways,
// checks which gateways respond, honours their Retry-After requests, and maintains our registrations with them.
//
// The package never selects a gateway for a call; the state machine does. Call [Directory.SetMapping] or
// [Directory.SetRouting] after every change of a gateway. Calls can then query the directory without reading the state.
package gateways

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node/call"
	"tandem/node/data/replica"
	"tandem/node/edge/health"
	"tandem/node/edge/internal/claims"
	"tandem/node/edge/internal/trunks"
	"tandem/node/failover"
	"tandem/node/failover/listener"
	"tandem/node/host/topology"
	"tandem/node/host/vault"
	"tandem/sip"
	"tandem/sip/auth"
)

// Config holds the dependencies of a [Directory].
type Config struct {
	Node      core.NodeID
	State     *replica.Replica
	Cluster   *cluster.Cluster
	Failover  *failover.Agent
	Listeners *listener.Set
	Proposer  call.Proposer
	Vault     *vault.Vault
	Names     health.Lookup        // if nil, host names are not resolved
	Renamed   func([]core.Subject) // called with the gateways whose host name has got other addresses
	Logger    *slog.Logger
}

// Directory holds this node's information about gateways that is not in the replicated state. The caller must call the
// Run methods of the fields Check, Names and Trunks.
type Directory struct {
	Check  *health.Checker
	Names  *health.Resolver // nil if host names are not resolved
	Trunks *trunks.Registrations

	cfg        Config
	params     atomic.Pointer[core.Params]
	backoffs   *backoffs
	proofs     auth.Trunks // answers the challenges to health checks
	tables     tables
	unmarked   claims.Flag // the gateways for whose Contact no token could be committed
	refreshing sync.Mutex  // serializes RefreshTrunks, so the last call applies the newest state
}

// checkWait is the timeout of a health check. It is longer than a busy gateway takes to respond and shorter than the
// interval between checks.
const checkWait = 5 * time.Second

// New returns an empty Directory.
func New(cfg Config) (d *Directory, err error) {
	d = &Directory{cfg: cfg}
	d.params.Store(new(core.DefaultParams()))
	check := health.Config{Probe: d.probeGateway, Changed: func() { d.Trunks.Review() }, Logger: cfg.Logger}
	if cfg.Names != nil {
		if d.Names, err = health.NewResolver(health.ResolverConfig{Lookup: cfg.Names, Changed: d.renamed, Logger: cfg.Logger}); err != nil {
			return nil, err
		}
	}
	if d.Check, err = health.New(check); err != nil {
		return nil, err
	}
	d.Trunks, err = trunks.New(trunks.Config{Send: d.sendRegister, Report: d.Registered, Down: d.PeerDown, Retries: d.authRetries, Logger: cfg.Logger})
	d.backoffs = d.newBackoffs()
	return d, err
}

// Params returns the system parameters as of the last [Directory.SetParams].
func (d *Directory) Params() *core.Params { return d.params.Load() }

// SetParams replaces the system parameters.
func (d *Directory) SetParams(params core.Params) {
	d.params.Store(&params)
	d.Check.Configure(params.OptionsPeriod, int(params.OptionsMisses))
}

// PeerDown reports whether the gateway at addr is unreachable from this node.
func (d *Directory) PeerDown(addr netip.AddrPort, via string) bool {
	return d.Check.PeerDown(addr, via)
}

func (d *Directory) logTime() core.Time { return core.Time(d.cfg.Cluster.LogTime()) }

// Resolve returns the addresses of a gateway's host name, or nil if host names are not resolved.
func (d *Directory) Resolve(host, via string, seed uint64) []netip.AddrPort {
	if d.Names == nil {
		return nil
	}
	return d.Names.Resolve(host, via, seed)
}

// Find returns the addresses of a host name that a peer has sent in a SIP message. See [health.Resolver.Find].
func (d *Directory) Find(host, via string, done func()) ([]netip.AddrPort, bool) {
	if d.Names == nil {
		return nil, false
	}
	return d.Names.Find(host, via, done)
}

// Belongs reports whether ip is an address of the gateway with the given ID. If ingress is true, the ID names a mapping
// gateway; otherwise it names a routing gateway.
func (d *Directory) Belongs(id string, ingress bool, ip netip.Addr) bool {
	g, _ := d.tables.gateways.Get(subjectOf(id, ingress))
	return g != nil && g.has(ip)
}

// NameAt returns the host name of the routing gateway at ip, or "". If several gateways share the address, it returns
// the name of the first gateway that has one. Such gateways must therefore share a TLS certificate, or have
// certificates that list all their names.
func (d *Directory) NameAt(ip netip.Addr) string {
	name, _ := d.tables.names.First(ip)
	return name
}

// OurName returns the host name by which the routing gateway at ip knows us, or "".
func (d *Directory) OurName(ip netip.Addr) string {
	name, _ := d.tables.ours.First(ip)
	return name
}

// HostNames returns the host names of all routing gateways, in no particular order.
func (d *Directory) HostNames() (all []string) {
	for _, ip := range d.tables.names.Keys() {
		if name := d.NameAt(ip); name != "" {
			all = append(all, name)
		}
	}
	return all
}

// TLSNames returns the names that the mapping gateways at ip accept in a peer's certificate. It returns nil if none of
// these gateways requires a name.
func (d *Directory) TLSNames(ip netip.Addr) (all []string) {
	for _, c := range d.tables.certified.Containing(ip) {
		all = append(all, c.Value.tlsNames...)
	}
	return all
}

// IsRoutingGateway reports whether ip is the address of a routing gateway.
func (d *Directory) IsRoutingGateway(ip netip.Addr) bool {
	_, is := d.tables.routings.First(ip)
	return is
}

// Behind sets up certificate verification for a server that is not a configured gateway but was named in a SIP message,
// such as a server behind a carrier's load balancer. The server's TLS certificate must be valid for its own address or
// for the host name of any routing gateway. At the address of a mapping gateway, its TLS names are accepted too.
func (d *Directory) Behind(cfg *tls.Config, ip netip.Addr) {
	host, roots := cfg.ServerName, cfg.RootCAs
	cfg.InsecureSkipVerify = true // verified below against several names
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		leaf, between := state.PeerCertificates[0], x509.NewCertPool()
		for _, c := range state.PeerCertificates[1:] {
			between.AddCert(c)
		}
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between}); err != nil {
			return err
		}
		for _, name := range append(d.HostNames(), d.TLSNames(ip)...) {
			if leaf.VerifyHostname(name) == nil {
				return nil
			}
		}
		return leaf.VerifyHostname(host)
	}
}

// Unreachable returns the gateways that do not answer this node's OPTIONS requests, and reports whether that list
// differs from the one in the replicated state.
func (d *Directory) Unreachable() (ids []string, changed bool) {
	ids = d.Check.AllDown()
	ids = ids[:min(len(ids), members.MaxUnreachable)]
	d.cfg.State.View(func(s *fsm.State) {
		m, _ := s.Members.Member(d.cfg.Node)
		changed = !slices.Equal(m.Unreachable, ids)
	})
	return ids, changed
}

// Leaves returns the service address from which calls to a routing gateway must be sent: the configured address, or else
// the address that has registered. It returns the zero address if any address will do.
func (d *Directory) Leaves(gateway string) (service netip.Addr) {
	d.cfg.State.View(func(s *fsm.State) {
		g, _ := s.Directory.RoutingGateway(gateway)
		from := g.Login.ServiceAddr
		if from == "" && g.Registration.Active() {
			from = g.Registration.ServiceAddr
		}
		if a, ok := s.Members.Address(from); ok {
			service, _ = netip.ParseAddr(a.IP)
		}
	})
	return service
}

// Login returns the credentials with which we authenticate to a routing gateway, and reports whether usable credentials
// exist.
func (d *Directory) Login(gateway string) (auth.Credentials, bool) {
	var l directory.Login
	d.cfg.State.View(func(s *fsm.State) {
		if g, ok := s.Directory.RoutingGateway(gateway); ok {
			l = g.Login
		}
	})
	if l.User == "" || l.Password == "" {
		return auth.Credentials{}, false
	}
	password, err := d.cfg.Vault.Open(gateway, l.Password)
	if err != nil {
		d.cfg.Logger.Error("cannot decrypt a gateway's password", "gateway", gateway, "err", err)
		return auth.Credentials{}, false
	}
	return auth.Credentials{User: cmp.Or(l.AuthUser, l.User), Password: password, Realm: l.Realm}, true
}

// probeGateway sends an OPTIONS request from a service address of this node and calls done with the final status, or
// 408 if the request fails. The status is 0, meaning no result, if this node cannot or may not send.
func (d *Directory) probeGateway(to health.Peer, done func(status int)) {
	var conn uint16
	if to.Via == "udp" {
		conn, _ = d.tables.from.Last(to.Addr)
	}
	pinned, _ := d.tables.pinned.Last(to.Addr.Addr())
	d.probe(to, d.Leaves(pinned), sip.PortConn(conn), done)
}

// probe is like probeGateway, but sends from the given service address if that is valid, and over the given connection
// or additional port if that is not 0.
func (d *Directory) probe(to health.Peer, service netip.Addr, conn sip.Conn, done func(status int)) {
	var from *listener.Listener
	for _, l := range d.cfg.Listeners.All() {
		if l.IP.Is4() == to.Addr.Addr().Is4() && (from == nil || l.Address.Home == d.cfg.Node) {
			from = l
		}
	}
	if from == nil || !d.cfg.Failover.Serving() {
		done(0)
		return
	}
	via, _ := sip.ParseTransport(to.Via)
	dest, route := sip.Peer{Transport: via, Addr: to.Addr}, ""
	service = d.sourceOf(from.Group, service, to.Addr.Addr())
	if service != from.IP {
		if l := d.cfg.Listeners.Get(service); l != nil {
			from = l
		} else if by, first := from.Endpoint.Through(service, dest, conn); by != "" {
			dest, route = first, by
		}
	}
	req := d.question(from.Endpoint, to.Addr, via)
	req.Dest = dest
	if route != "" {
		req.Headers.Add("Route", route)
	} else if conn != 0 {
		req.Flow, req.FlowConn = to.Addr, conn
	}
	err := d.proofs.Request(from.Endpoint, req, sip.Options{FirstResponse: checkWait}, d.checkLogin(from.Endpoint, to.Addr), func(res *sip.Response, err error) {
		switch {
		case err != nil:
			done(408)
		case res.Status >= 200:
			done(res.Status)
		}
	})
	if err != nil {
		done(0) // a local error says nothing about the gateway
	}
}

// sourceOf returns the service address from which a peer is checked. The peer may be bound to an address; if no node owns
// that address, its counterpart in the given group is used.
func (d *Directory) sourceOf(group topology.Group, bound, peer netip.Addr) netip.Addr {
	if !bound.IsValid() {
		return group.Facing(peer).IP
	}
	d.cfg.State.View(func(s *fsm.State) {
		if a := topology.GroupOf(s.Members, bound)[0]; a.Unowned {
			bound = group.Counterpart(a).IP
		}
	})
	return bound
}

// question builds the OPTIONS request that checks a gateway. Some gateways answer only if the request contains their
// host name and the host name in our certificate.
func (d *Directory) question(e *sip.Endpoint, to netip.AddrPort, via sip.Transport) *sip.Request {
	uri := "sip:" + to.String()
	if name := d.NameAt(to.Addr()); name != "" {
		uri = "sip:" + net.JoinHostPort(name, strconv.Itoa(int(to.Port())))
	}
	contact, tag := e.ContactAt(d.OurName(to.Addr()), "check", sip.Peer{Transport: via, Addr: to}, 0), e.NewIdentifier()
	req := &sip.Request{
		Method: sip.OPTIONS, URI: uri, From: "<" + contact + ">;tag=" + tag, FromTag: tag, To: "<" + uri + ">",
		CallID: e.NewIdentifier(), CSeq: 1, MaxForwards: 70, Dest: sip.Peer{Transport: via, Addr: to},
	}
	req.SetContact(contact)
	req.Headers.Add("Accept", "application/sdp")
	return req
}
