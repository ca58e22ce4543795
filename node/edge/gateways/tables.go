package gateways

import (
	"net/netip"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/data/replica"
	"tandem/node/edge/health"
	"tandem/node/edge/internal/claims"
	"tandem/sip/h323"
)

// tables finds gateways by their IDs and addresses.
type tables struct {
	gateways claims.Owners[*gateway]
	replies  claims.Networks[*gateway] // those with the setting reply_to
	ports    claims.Index[uint16, struct{}]
	h323     claims.Flag

	// The following tables hold only mapping gateways.
	certified claims.Networks[*gateway] // those that require a name in the peer's certificate
	h323From  claims.Networks[h323.Options]

	// The following tables hold only routing gateways.
	routings    claims.Index[netip.Addr, struct{}]
	names       claims.Index[netip.Addr, string]     // host names
	ours        claims.Index[netip.Addr, string]     // the host names that we present
	pinned      claims.Index[netip.Addr, string]     // IDs of the gateways that require a fixed service address
	from        claims.Index[netip.AddrPort, uint16] // our additional port for health checks
	h323To      claims.Index[netip.AddrPort, h323.Options]
	hosts       claims.Index[health.Host, struct{}] // the names that must be resolved
	logins      claims.Networks[*gateway]           // those for which we have a password
	registering claims.Flag                         // those with which we register by SIP
}

// gateway holds the settings of a mapping or routing gateway that the directory needs. It is never modified.
type gateway struct {
	account        string
	networks       []netip.Prefix   // from which the gateway sends
	at             []netip.AddrPort // at which it is called or checked
	subscriber     string           // see Directory.Subscriber
	mappingGateway string           // that gets the calls to our registration
	tlsNames       []string
	replyTo        directory.ReplyAddress
}

func (g *gateway) has(ip netip.Addr) bool {
	return slices.ContainsFunc(g.networks, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// subjectOf identifies a mapping gateway if ingress is true, and otherwise a routing gateway.
func subjectOf(id string, ingress bool) core.Subject {
	if ingress {
		return core.Subject{Kind: core.SubjectMapping, ID: id}
	}
	return core.Subject{Kind: core.SubjectRouting, ID: id}
}

// SetMapping adds or changes a mapping gateway. If it is nil, the gateway with the given ID is removed.
func (d *Directory) SetMapping(id string, m *directory.MappingGateway) {
	t, owner, exists := &d.tables, subjectOf(id, true), m != nil
	if !exists {
		m = new(directory.MappingGateway)
	}
	g := &gateway{account: m.Account, networks: replica.Prefixes(slices.Concat(m.Addrs, m.Networks())), tlsNames: m.TLSNames, replyTo: m.Profile.ReplyTo}
	if m.RegistersBySIP() {
		g.subscriber = directory.SubscriberName(m.Access.User)
	}
	t.certified.Set(owner, claims.If(len(g.tlsNames) > 0, g.networks...), g)
	t.h323From.Set(owner, claims.If(m.Protocol == directory.H323, replica.Prefixes(m.Networks())...), optionsOf(m.H323, m.Profile.DTMF))
	t.set(owner, exists, g, m.Protocol, m.Profile.LocalPort)
}

// SetRouting is like [Directory.SetMapping] for a routing gateway. It returns the networks from which admission control must
// accept the gateway without a password. Calls of SetRouting must not overlap.
func (d *Directory) SetRouting(id string, r *directory.RoutingGateway) (peers []netip.Prefix) {
	t, owner, exists := &d.tables, subjectOf(id, false), r != nil
	if !exists {
		r = new(directory.RoutingGateway)
	}
	called := d.addressesOf(owner, r)
	g := &gateway{account: r.Account, at: called, mappingGateway: r.Login.MappingGateway, replyTo: r.Profile.ReplyTo}
	checked := called
	if r.Check != (core.Addr{}) {
		checked = []netip.AddrPort{replica.AddrPort(r.Check)}
		g.at = slices.Concat(called, checked)
	}
	var ips []netip.Addr
	for _, a := range g.at {
		ips, g.networks = append(ips, a.Addr()), append(g.networks, netip.PrefixFrom(a.Addr(), a.Addr().BitLen()))
	}
	g.networks = append(g.networks, replica.Prefixes(r.Sources)...)
	if r.RegistersBySIP() { // the registrar checks its health, and its networks must still authenticate
		g.subscriber = directory.SubscriberName(r.Login.User)
	}
	name, _, _ := strings.Cut(r.Host, ":")
	registers := r.Login.Register && r.Protocol == directory.SIP
	t.routings.Set(owner, ips, struct{}{})
	t.names.Set(owner, claims.If(name != "", ips...), name)
	t.ours.Set(owner, claims.If(r.Profile.OurName != "", ips...), r.Profile.OurName)
	t.pinned.Set(owner, claims.If(r.Login.ServiceAddr != "" || registers, ips...), id)
	t.from.Set(owner, claims.If(r.Profile.LocalPort != 0, g.at...), r.Profile.LocalPort)
	t.h323To.Set(owner, claims.If(r.Protocol == directory.H323, called...), optionsOf(r.H323, r.Profile.DTMF))
	t.logins.Set(owner, claims.If(r.Login.User != "" && r.Login.Password != "", g.networks...), g)
	t.registering.Mark(owner, registers)
	t.set(owner, exists, g, r.Protocol, r.Profile.LocalPort)
	// A gatekeeper might not accept TCP connections, so our registration with it replaces the health check.
	checks := !r.RegistersBySIP() && !r.NoCheck && !r.Disabled && (!r.Login.Dynamic || r.Binding.Active()) && (r.Protocol == directory.SIP || !r.Login.Register)
	d.Check.Set(id, r.Transport(), claims.If(checks, checked...))
	return claims.If(!r.RegistersBySIP(), g.networks...)
}

// set updates the tables that hold both kinds of gateways.
func (t *tables) set(owner core.Subject, exists bool, g *gateway, p directory.Protocol, localPort uint16) {
	t.gateways.Set(owner, exists, g)
	t.replies.Set(owner, claims.If(g.replyTo != directory.ReplyAuto, g.networks...), g)
	t.ports.Set(owner, claims.If(localPort != 0, localPort), struct{}{})
	t.h323.Mark(owner, p == directory.H323)
}

// addressesOf returns the addresses at which a routing gateway is called. It keeps the host name resolved while the gateway
// has no other address.
func (d *Directory) addressesOf(owner core.Subject, r *directory.RoutingGateway) (addrs []netip.AddrPort) {
	for _, a := range r.Targets() {
		addrs = append(addrs, replica.AddrPort(a))
	}
	if d.Names == nil {
		return addrs
	}
	host, named := health.Host{Name: r.Host, Via: r.Transport()}, addrs == nil && r.Host != ""
	for _, former := range d.tables.hosts.Set(owner, claims.If(named, host), struct{}{}) {
		if _, used := d.tables.hosts.First(former); !used {
			d.Names.Drop(former)
		}
	}
	if !named {
		return addrs
	}
	d.Names.Keep(host)
	return d.Names.Resolve(host.Name, host.Via, 0)
}

// renamed implements [health.ResolverConfig.Changed].
func (d *Directory) renamed(h health.Host) {
	var changed []core.Subject
	for _, c := range d.tables.hosts.All(h) {
		changed = append(changed, c.Owner)
	}
	d.cfg.Renamed(changed)
}
