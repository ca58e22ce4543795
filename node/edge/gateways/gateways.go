// Package gateways is a node's dealings with gateways beside calls: whose an address is, which
// of them answer, what they ask by Retry-After, and our registrations with them.
//
// It never chooses a gateway: the state machine does. [Directory.Configure] takes each change of
// settings; calls then ask the directory without a lock.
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
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/call"
	"tandem/node/data/replica"
	"tandem/node/edge/health"
	"tandem/node/edge/trunks"
	"tandem/node/failover"
	"tandem/node/failover/listener"
	"tandem/node/host/vault"
	"tandem/sip"
	"tandem/sip/auth"
)

// Config is what a [Directory] works with.
type Config struct {
	Node      fsm.NodeID
	State     *replica.Replica
	Cluster   *cluster.Cluster
	Failover  *failover.Agent
	Listeners *listener.Set
	Proposer  call.Proposer
	Vault     *vault.Vault
	Names     health.Lookup // nil: host names are not resolved
	Renamed   func()        // hears that a name has other addresses
	Logger    *slog.Logger
}

// Directory is what this node knows of gateways beyond the state. Its owner runs the
// three exported parts.
type Directory struct {
	Check  *health.Checker
	Names  *health.Resolver // nil: names are not resolved
	Trunks *trunks.Registrations

	cfg        Config
	params     atomic.Pointer[fsm.Params]
	owners     atomic.Pointer[owners]
	refreshing sync.Mutex // one RefreshTrunks at a time: the last one has the newest state
}

// owners are the addresses of every gateway, replaced whole.
type owners struct {
	ingress map[string][]netip.Prefix
	egress  map[string][]netip.Prefix
	names   map[netip.Addr]string // of egresses that have one
	ours    map[netip.Addr]string // by which egresses know us, where that is a name
	pinned  map[netip.Addr]string // by which egresses want to be called: gateways
}

// checkWait is how long a check waits for its answer: longer than the answer of a
// busy gateway takes, shorter than the pause between two.
const checkWait = 5 * time.Second

// New returns a directory that knows no gateway until it is configured.
func New(cfg Config) (d *Directory, err error) {
	d = &Directory{cfg: cfg}
	d.params.Store(new(fsm.DefaultParams()))
	d.owners.Store(&owners{})
	check := health.Config{Probe: d.probeGateway, Logger: cfg.Logger}
	if cfg.Names != nil {
		if d.Names, err = health.NewResolver(health.ResolverConfig{Lookup: cfg.Names, Changed: cfg.Renamed, Logger: cfg.Logger}); err != nil {
			return nil, err
		}
		check.Resolve = d.Names.Resolve
	}
	if d.Check, err = health.New(check); err != nil {
		return nil, err
	}
	d.Trunks, err = trunks.New(trunks.Config{Send: d.sendRegister, Report: d.registered, Logger: cfg.Logger})
	return d, err
}

// Params returns the system parameters as of the last [Directory.Configure].
func (d *Directory) Params() *fsm.Params { return d.params.Load() }

func (d *Directory) logTime() fsm.Time { return fsm.Time(d.cfg.Cluster.LogTime()) }

// Resolve returns the addresses of a gateway's name.
func (d *Directory) Resolve(host, via string, seed uint64) []netip.AddrPort {
	if d.Names == nil {
		return nil
	}
	return d.Names.Resolve(host, via, seed)
}

// Find returns the addresses of a name that a peer has written, see [health.Resolver.Find].
func (d *Directory) Find(host, via string, done func()) ([]netip.AddrPort, bool) {
	if d.Names == nil {
		return nil, false
	}
	return d.Names.Find(host, via, done)
}

// Belongs says whether an address is one of a gateway's.
func (d *Directory) Belongs(id string, ingress bool, ip netip.Addr) bool {
	table := d.owners.Load().egress
	if ingress {
		table = d.owners.Load().ingress
	}
	return slices.ContainsFunc(table[id], func(p netip.Prefix) bool { return p.Contains(ip) })
}

// NameAt returns the name of the gateway at an address, or "". Of several the first
// counts: their certificates are one or have to name all.
func (d *Directory) NameAt(ip netip.Addr) string { return d.owners.Load().names[ip] }

// IsEgress says whether an address is that of a routing gateway.
func (d *Directory) IsEgress(ip netip.Addr) bool {
	_, is := d.owners.Load().names[ip]
	return is
}

// Behind makes the configuration of a connection to a next hop that a peer has named and
// that is no gateway's address: an element behind a carrier's dispatcher, whose
// certificate has the carrier's name, or its own address.
func (d *Directory) Behind(cfg *tls.Config) {
	host, roots := cfg.ServerName, cfg.RootCAs
	cfg.InsecureSkipVerify = true // it is verified below, for more than one name
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		leaf, between := state.PeerCertificates[0], x509.NewCertPool()
		for _, c := range state.PeerCertificates[1:] {
			between.AddCert(c)
		}
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between}); err != nil {
			return err
		}
		for _, name := range d.owners.Load().names {
			if name != "" && leaf.VerifyHostname(name) == nil {
				return nil
			}
		}
		return leaf.VerifyHostname(host)
	}
}

// Configure takes the gateways and parameters of the state. It returns the
// addresses of egresses, which admission control lets in.
func (d *Directory) Configure(mappings []fsm.MappingGateway, routings []fsm.RoutingGateway, params fsm.Params) (peers []netip.Prefix) {
	d.params.Store(&params)
	own := owners{ingress: map[string][]netip.Prefix{}, egress: map[string][]netip.Prefix{}, names: map[netip.Addr]string{}, ours: map[netip.Addr]string{}, pinned: map[netip.Addr]string{}}
	for i := range mappings {
		for _, p := range mappings[i].Addrs {
			own.ingress[mappings[i].ID] = append(own.ingress[mappings[i].ID], replica.Prefix(p))
		}
	}
	var targets []health.Target
	var hosts []health.Host
	for i := range routings {
		r := &routings[i]
		t := health.Target{Gateway: r.ID, Via: viaOf(r), Host: r.Host}
		for _, a := range r.Addrs {
			t.Addrs = append(t.Addrs, replica.AddrPort(a))
		}
		at := t.Addrs
		if len(at) == 0 && r.Host != "" {
			hosts = append(hosts, health.Host{Name: r.Host, Via: t.Via})
			at = d.Resolve(r.Host, t.Via, 0)
		}
		if r.Check != (fsm.Addr{}) {
			t.Check = replica.AddrPort(r.Check)
			at = append(slices.Clone(at), t.Check)
		}
		name, _, _ := strings.Cut(r.Host, ":")
		for _, addr := range at {
			own.names[addr.Addr()] = cmp.Or(own.names[addr.Addr()], name)
			own.ours[addr.Addr()] = cmp.Or(own.ours[addr.Addr()], r.Profile.OurName)
			own.egress[r.ID] = append(own.egress[r.ID], netip.PrefixFrom(addr.Addr(), addr.Addr().BitLen()))
			if r.Login.ServiceAddr != "" {
				own.pinned[addr.Addr()] = r.ID
			}
		}
		for _, p := range r.Sources {
			own.egress[r.ID] = append(own.egress[r.ID], replica.Prefix(p))
		}
		peers = append(peers, own.egress[r.ID]...)
		if !r.NoCheck && !r.Disabled {
			targets = append(targets, t)
		}
	}
	d.owners.Store(&own)
	if d.Names != nil {
		d.Names.Configure(hosts)
	}
	d.Check.Configure(targets, params.OptionsPeriod, int(params.OptionsMisses))
	return peers
}

// Unreachable returns the gateways that do not answer this node's OPTIONS, and
// whether the state says otherwise.
func (d *Directory) Unreachable() (ids []string, changed bool) {
	ids = d.Check.AllDown()
	ids = ids[:min(len(ids), fsm.MaxUnreachable)]
	d.cfg.State.View(func(s *fsm.State) {
		m, _ := s.Member(d.cfg.Node)
		changed = !slices.Equal(m.Unreachable, ids)
	})
	return ids, changed
}

// Leaves returns the service address by which a routing gateway is called, if
// some node has it.
func (d *Directory) Leaves(gateway string) (service netip.Addr) {
	d.cfg.State.View(func(s *fsm.State) {
		g, _ := s.RoutingGateway(gateway)
		if a, ok := s.Address(g.Login.ServiceAddr); ok && a.Owner != "" {
			service, _ = netip.ParseAddr(a.IP)
		}
	})
	return service
}

// Login returns our credentials towards a routing gateway.
func (d *Directory) Login(gateway string) (auth.Credentials, bool) {
	var l fsm.Login
	d.cfg.State.View(func(s *fsm.State) {
		if g, ok := s.RoutingGateway(gateway); ok {
			l = g.Login
		}
	})
	if l.User == "" || l.Password == "" {
		return auth.Credentials{}, false
	}
	password, err := d.cfg.Vault.Open(gateway, l.Password)
	if err != nil {
		d.cfg.Logger.Error("password of a gateway cannot be read", "gateway", gateway, "err", err)
		return auth.Credentials{}, false
	}
	return auth.Credentials{User: l.User, Password: password, Realm: l.Realm}, true
}

func viaOf(g *fsm.RoutingGateway) string {
	if g.Via == "" {
		return "udp"
	}
	return g.Via
}

// probeGateway sends an OPTIONS request from this node's own service address. A
// node that may not send learns nothing.
func (d *Directory) probeGateway(to health.Peer, done func(status int)) {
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
	if service := d.Leaves(d.owners.Load().pinned[to.Addr.Addr()]); service.IsValid() && service != from.IP {
		if l := d.cfg.Listeners.Get(service); l != nil {
			from = l
		} else if by, first := from.Endpoint.Through(service, dest, 0); by != "" {
			dest, route = first, by
		}
	}
	req := d.question(from.Endpoint, to.Addr, via)
	req.Dest = dest
	if route != "" {
		req.Headers.Add("Route", route)
	}
	_, err := from.Endpoint.Request(req, sip.Options{FirstResponse: checkWait}, func(res *sip.Response, err error) {
		switch {
		case err != nil:
			done(408)
		case res.Status >= 200:
			done(res.Status)
		}
	})
	if err != nil {
		done(0) // our own trouble says nothing about the gateway
	}
}

// question is the OPTIONS request by which a gateway is checked. Some answer only if it has
// their host name, and ours as in our certificate.
func (d *Directory) question(e *sip.Endpoint, to netip.AddrPort, via sip.Transport) *sip.Request {
	known := d.owners.Load()
	uri := "sip:" + to.String()
	if name := known.names[to.Addr()]; name != "" {
		uri = "sip:" + net.JoinHostPort(name, strconv.Itoa(int(to.Port())))
	}
	contact, tag := e.ContactAs(known.ours[to.Addr()], "check", via), e.NewIdentifier()
	req := &sip.Request{
		Method: sip.OPTIONS, URI: uri, From: "<" + contact + ">;tag=" + tag, FromTag: tag, To: "<" + uri + ">",
		CallID: e.NewIdentifier(), CSeq: 1, MaxForwards: 70, Dest: sip.Peer{Transport: via, Addr: to},
	}
	req.SetContact(contact)
	req.Headers.Add("Accept", "application/sdp")
	return req
}
