package node

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"tandem/fsm"
	"tandem/node/health"
	"tandem/node/listener"
	"tandem/sip"
	"tandem/sip/auth"
)

// gateways is what this node knows of gateways beyond the state: which of them
// answer, where their names are, and whose an address is.
type gateways struct {
	check  *health.Checker
	names  *health.Resolver // nil: names are not resolved
	params atomic.Pointer[fsm.Params]
	owners atomic.Pointer[owners]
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

func newGateways(n *Node) (*gateways, error) {
	g := &gateways{}
	params := fsm.DefaultParams()
	g.params.Store(&params)
	g.owners.Store(&owners{})
	cfg := health.Config{Probe: n.probeGateway, Logger: n.log}
	if n.opts.Names != nil {
		var err error
		g.names, err = health.NewResolver(health.ResolverConfig{Lookup: n.opts.Names, Changed: n.renamed, Logger: n.log})
		if err != nil {
			return nil, err
		}
		cfg.Resolve = g.names.Resolve
	}
	var err error
	g.check, err = health.New(cfg)
	return g, err
}

// renamed takes new addresses of gateways' names.
func (n *Node) renamed() {
	n.refreshAdmission()
	n.refreshTrunks()
}

// resolve returns the addresses of a gateway's name.
func (g *gateways) resolve(host, via string, seed uint64) []netip.AddrPort {
	if g.names == nil {
		return nil
	}
	return g.names.Resolve(host, via, seed)
}

// find returns the addresses of a name that a peer has written, see [health.Resolver.Find].
func (g *gateways) find(host, via string, done func()) ([]netip.AddrPort, bool) {
	if g.names == nil {
		return nil, false
	}
	return g.names.Find(host, via, done)
}

// belongs says whether an address is one of a gateway's.
func (g *gateways) belongs(id string, ingress bool, ip netip.Addr) bool {
	table := g.owners.Load().egress
	if ingress {
		table = g.owners.Load().ingress
	}
	return slices.ContainsFunc(table[id], func(p netip.Prefix) bool { return p.Contains(ip) })
}

// nameAt returns the name of the gateway at an address, or "". Of several the first
// counts: their certificates are one or have to name all.
func (g *gateways) nameAt(ip netip.Addr) string { return g.owners.Load().names[ip] }

// isEgress says whether an address is that of a routing gateway.
func (g *gateways) isEgress(ip netip.Addr) bool {
	_, is := g.owners.Load().names[ip]
	return is
}

// behind makes the configuration of a connection to a next hop that a peer has named and
// that is no gateway's address: an element behind a carrier's dispatcher, whose
// certificate has the carrier's name, or its own address.
func (g *gateways) behind(cfg *tls.Config) {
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
		for _, name := range g.owners.Load().names {
			if name != "" && leaf.VerifyHostname(name) == nil {
				return nil
			}
		}
		return leaf.VerifyHostname(host)
	}
}

// configure takes the gateways and parameters of the state. It returns the
// addresses of egresses, which admission control lets in.
func (g *gateways) configure(mappings []fsm.MappingGateway, routings []fsm.RoutingGateway, params fsm.Params) (peers []netip.Prefix) {
	g.params.Store(&params)
	own := owners{ingress: map[string][]netip.Prefix{}, egress: map[string][]netip.Prefix{}, names: map[netip.Addr]string{}, ours: map[netip.Addr]string{}, pinned: map[netip.Addr]string{}}
	for i := range mappings {
		for _, p := range mappings[i].Addrs {
			own.ingress[mappings[i].ID] = append(own.ingress[mappings[i].ID], netipPrefix(p))
		}
	}
	var targets []health.Target
	var hosts []health.Host
	for i := range routings {
		r := &routings[i]
		t := health.Target{Gateway: r.ID, Via: viaOf(r), Host: r.Host}
		for _, a := range r.Addrs {
			t.Addrs = append(t.Addrs, addrPort(a))
		}
		at := t.Addrs
		if len(at) == 0 && r.Host != "" {
			hosts = append(hosts, health.Host{Name: r.Host, Via: t.Via})
			at = g.resolve(r.Host, t.Via, 0)
		}
		if r.Check != (fsm.Addr{}) {
			t.Check = addrPort(r.Check)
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
			own.egress[r.ID] = append(own.egress[r.ID], netipPrefix(p))
		}
		peers = append(peers, own.egress[r.ID]...)
		if !r.NoCheck && !r.Disabled {
			targets = append(targets, t)
		}
	}
	g.owners.Store(&own)
	if g.names != nil {
		g.names.Configure(hosts)
	}
	g.check.Configure(targets, params.OptionsPeriod, int(params.OptionsMisses))
	return peers
}

// unreachableGateways returns the gateways that do not answer this node's OPTIONS, and
// whether the state says otherwise.
func (n *Node) unreachableGateways() (ids []string, changed bool) {
	ids = n.gateways.check.AllDown()
	ids = ids[:min(len(ids), fsm.MaxUnreachable)]
	n.replica.View(func(s *fsm.State) {
		m, _ := s.Member(n.id)
		changed = !slices.Equal(m.Unreachable, ids)
	})
	return ids, changed
}

// resetsTCP follows SS_TCP_CLOSE_RESET.
func (n *Node) resetsTCP() bool { return n.gateways.params.Load().ResetTCP }

// leaves returns the service address by which a routing gateway is called, if
// some node has it.
func (n *Node) leaves(gateway string) (service netip.Addr) {
	n.replica.View(func(s *fsm.State) {
		g, _ := s.RoutingGateway(gateway)
		if a, ok := s.Address(g.Login.ServiceAddr); ok && a.Owner != "" {
			service, _ = netip.ParseAddr(a.IP)
		}
	})
	return service
}

// login returns our credentials towards a routing gateway.
func (n *Node) login(gateway string) (auth.Credentials, bool) {
	var l fsm.Login
	n.replica.View(func(s *fsm.State) {
		if g, ok := s.RoutingGateway(gateway); ok {
			l = g.Login
		}
	})
	if l.User == "" || l.Password == "" {
		return auth.Credentials{}, false
	}
	password, err := n.vault.Open(gateway, l.Password)
	if err != nil {
		n.log.Error("password of a gateway cannot be read", "gateway", gateway, "err", err)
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
func (n *Node) probeGateway(to health.Peer, done func(status int)) {
	var from *listener.Listener
	for _, l := range n.listeners.All() {
		if l.IP.Is4() == to.Addr.Addr().Is4() && (from == nil || l.Address.Home == n.id) {
			from = l
		}
	}
	if from == nil || !n.Serving() || !n.leased() {
		done(0)
		return
	}
	via, _ := sip.ParseTransport(to.Via)
	dest, route := sip.Peer{Transport: via, Addr: to.Addr}, ""
	if service := n.leaves(n.gateways.owners.Load().pinned[to.Addr.Addr()]); service.IsValid() && service != from.IP {
		if l := n.listeners.Get(service); l != nil {
			from = l
		} else if by, first := from.Endpoint.Through(service, dest, 0); by != "" {
			dest, route = first, by
		}
	}
	req := n.gateways.question(from.Endpoint, to.Addr, via)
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
func (g *gateways) question(e *sip.Endpoint, to netip.AddrPort, via sip.Transport) *sip.Request {
	known := g.owners.Load()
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
