package gateways

import (
	"crypto/hmac"
	"crypto/rand"
	"encoding/base32"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node/call"
	"tandem/node/data/replica"
	"tandem/node/edge/internal/claims"
	"tandem/node/edge/internal/trunks"
	"tandem/sip"
)

// RefreshAllTrunks calls [Directory.RefreshTrunks] for all gateways with which we register. It must follow each move of a
// service address.
func (d *Directory) RefreshAllTrunks() {
	ids := append(d.Trunks.Gateways(), idsOf(&d.tables.registering)...)
	slices.Sort(ids)
	d.RefreshTrunks(slices.Compact(ids))
}

// RetryTrunks refreshes the registrations for whose Contact no token could be committed.
func (d *Directory) RetryTrunks() { d.RefreshTrunks(idsOf(&d.unmarked)) }

func idsOf(gateways *claims.Flag) (ids []string) {
	for _, c := range gateways.All() {
		ids = append(ids, c.Owner.ID)
	}
	return ids
}

// RefreshTrunks updates this node's outbound registrations with the given routing gateways. It maintains those whose
// service address it owns. The replicated state assigns one service address to each gateway, so only one node registers.
func (d *Directory) RefreshTrunks(ids []string) {
	if len(ids) == 0 || !d.cfg.Failover.Announced() {
		return
	}
	d.refreshing.Lock()
	defer d.refreshing.Unlock()
	for _, id := range ids {
		d.unmarked.Mark(subjectOf(id, false), false)
		d.refreshTrunk(id)
	}
}

func (d *Directory) refreshTrunk(id string) {
	var g directory.RoutingGateway
	var service members.Address
	var mine []members.Address
	d.cfg.State.View(func(s *fsm.State) {
		if !s.Performs(core.DutyRegistrations) {
			return // nothing is unregistered either, because that could remove the registrations of the other cluster
		}
		mine = s.Members.OwnedAddresses(d.cfg.Node, d.cfg.Cluster.Incarnation())
		g, _ = s.Directory.RoutingGateway(id)
		service, _ = s.Directory.Registrant(&g)
	})
	var wanted []trunks.Trunk
	if service.Owner == d.cfg.Node && g.Protocol == directory.SIP {
		if t, ok := d.trunk(&g, service); ok {
			wanted = append(wanted, t)
			if t.Publish, t.Expires = true, g.Login.Publish; t.Expires > 0 {
				wanted = append(wanted, t)
			}
		}
	}
	d.Trunks.Set(id, wanted, func(service netip.Addr) bool {
		return slices.ContainsFunc(mine, func(a members.Address) bool {
			ip, err := netip.ParseAddr(a.IP)
			return err == nil && ip == service
		})
	})
}

// trunk returns the settings for registering with gateway g from the given service address. It returns false if any of
// these is not available yet: the registrar's address, the listener, or the token for our Contact (see contactMark).
func (d *Directory) trunk(g *directory.RoutingGateway, at members.Address) (t trunks.Trunk, ok bool) {
	via, _ := sip.ParseTransport(g.Transport())
	ip := netip.MustParseAddr(at.IP)
	t = trunks.Trunk{Gateway: g.ID, ServiceAddr: ip, Via: via, Domain: g.Host, Expires: g.Login.Expires}
	t.Port = sip.PortConn(g.Profile.LocalPort)
	t.Stay, t.Clear = g.Login.Unregister == directory.UnregisterNever, g.Login.Unregister == directory.UnregisterAll
	for _, a := range g.Addrs {
		t.Servers = append(t.Servers, replica.AddrPort(a))
	}
	if len(t.Servers) == 0 {
		t.Servers = slices.Clone(d.Resolve(g.Host, g.Transport(), 0))
	}
	t.Servers = slices.DeleteFunc(t.Servers, func(a netip.AddrPort) bool { return a.Addr().Is4() != ip.Is4() })
	l := d.cfg.Listeners.Get(ip)
	if len(t.Servers) == 0 || l == nil {
		return t, false
	}
	first := t.Servers[0]
	if t.Domain == "" {
		t.Domain = first.Addr().String()
		if first.Addr().Is6() {
			t.Domain = "[" + t.Domain + "]"
		}
	}
	if g.Registration.Active() {
		t.Current = replica.AddrPort(g.Registration.Server)
	}
	t.User, t.Epoch = g.Login.User, uint64(at.Epoch)
	t.As, _ = d.Login(g.ID) // without a password, the registrar may authenticate by IP
	r := &g.Registration
	if r.Mark == "" || d.logTime().Sub(r.Marked) > markLifetime {
		d.renewMark(g.ID, at.IP)
	}
	if r.Mark == "" {
		return t, false // retried when the new Contact token is committed
	}
	t.Contact = l.Endpoint.ContactAt("", t.User, sip.Peer{Transport: via, Addr: first}, t.Port) + ";" + contactMark + "=" + markOf(g.ID, r.Mark)
	return t, true
}

const (
	// contactMark is the name of a URI parameter in the Contact of our outbound registrations. Its value is a random
	// token. A registrar sends calls to our Contact URI unchanged (RFC 3261 section 16.6, step 2), so the token shows
	// which registration an incoming call belongs to.
	contactMark = "reg"
	// markLifetime is how long the random token in our Contact (see contactMark) is used before it is replaced. The
	// token is sent unencrypted, so it must expire. It is not replaced more often because a registrar may mishandle any
	// change of our Contact.
	markLifetime = 24 * time.Hour
	// MarksEvery is how often the random tokens in the Contacts of our outbound registrations are checked for expiry.
	MarksEvery = time.Hour
)

// markNames returns the base32 encoding that is used for the gateway ID in the "reg" parameter of our Contact URI.
func markNames() *base32.Encoding { return base32.StdEncoding.WithPadding(base32.NoPadding) }

// markOf returns the value of our Contact's "reg" parameter: the encoded gateway ID, a dot, and the random token.
func markOf(gateway, mark string) string {
	return strings.ToLower(markNames().EncodeToString([]byte(gateway)) + "." + mark)
}

// renewMark commits a new random token for the Contact that we register with a gateway. The new Contact is registered
// only after the commit, so that a node that takes over the address recognises calls that carry the token.
func (d *Directory) renewMark(gateway, service string) {
	body := &directory.Registered{Gateway: gateway, ServiceAddr: service, Mark: rand.Text()}
	now := time.Now()
	d.cfg.Proposer.Submit(call.Command{Priority: cluster.PriorityStart, Flow: call.AdminFlow, Body: body, Since: now, Until: now.Add(registeredWait)}, func(r fsm.Result, err error) {
		if err != nil || r.Code != core.OK {
			d.cfg.Logger.Warn("renewing the token in the registration's Contact failed", "gateway", gateway, "code", r.Code, "err", err)
			d.unmarked.Mark(subjectOf(gateway, false), true)
		}
	})
}

// MappingGatewayOf identifies an inbound call from a carrier with which we have registered. It recognizes the call by the
// token that we put in our Contact, which comes back in the Request-URI (see contactMark). It returns the call's
// mapping gateway and the routing gateway that we registered with, or empty strings for any other call.
//
// The token is sent unencrypted and could be copied. The call must therefore also come from that routing gateway,
// unless Login.Anywhere is set.
func (d *Directory) MappingGatewayOf(req *sip.Request) (mappingGateway, over string) {
	if !strings.Contains(strings.ToLower(req.URI), contactMark+"=") {
		return "", ""
	}
	uri, err := sip.ParseURI(req.URI)
	if err != nil {
		return "", ""
	}
	mark, _ := uri.Param(contactMark)
	mark = sip.Unescaped(mark)
	name, _, _ := strings.Cut(mark, ".")
	id, err := markNames().DecodeString(strings.ToUpper(name))
	if err != nil {
		return "", ""
	}
	var g directory.RoutingGateway
	d.cfg.State.View(func(s *fsm.State) { g, _ = s.Directory.RoutingGateway(string(id)) })
	known := false
	for _, m := range []string{g.Registration.Mark, g.Registration.Former} {
		known = known || m != "" && hmac.Equal([]byte(strings.ToLower(mark)), []byte(markOf(g.ID, m)))
	}
	src := req.Source.Addr.Addr().Unmap()
	if !known || !g.Login.Register || g.Login.MappingGateway == "" || !g.Login.Anywhere && !d.Belongs(g.ID, false, src) {
		return "", ""
	}
	return g.Login.MappingGateway, g.ID
}

// authRetries implements trunks.Config.Retries.
func (d *Directory) authRetries() (uint32, time.Duration) {
	p := d.Params()
	return p.AuthRetries, p.AuthTimeout
}

// sendRegister implements trunks.Config.Send.
func (d *Directory) sendRegister(service netip.Addr, req *sip.Request, wait time.Duration, done func(*sip.Response, error)) error {
	l := d.cfg.Listeners.Get(service)
	if l == nil || !d.cfg.Failover.Serving() || !l.CanSend() {
		return trunks.ErrNotHere
	}
	_, err := l.Endpoint.Request(req, sip.Options{FirstResponse: wait}, func(res *sip.Response, err error) {
		if err != nil || res.Status >= 200 {
			done(res, err)
		}
	})
	return err
}

// Registered commits the outcome of a registration, unless the replicated state already records the same outcome.
func (d *Directory) Registered(r trunks.Report) {
	service, known := r.ServiceAddr.String(), false
	server := core.Addr{IP: r.Server.Addr().As16(), Port: r.Server.Port()}
	d.cfg.State.View(func(s *fsm.State) {
		g, ok := s.Directory.RoutingGateway(r.Gateway)
		old := g.Registration
		known = !ok || int(old.Status) == r.Status && old.ServiceAddr == service && old.Server == server && old.Node == d.cfg.Node
	})
	if known {
		return
	}
	d.cfg.Logger.Info("registration status changed", "gateway", r.Gateway, "service_address", service, "status", r.Status, "reason", r.Reason)
	body := &directory.Registered{Gateway: r.Gateway, ServiceAddr: service, Server: server, Status: uint16(r.Status), Reason: clipped(r.Reason)}
	now := time.Now()
	d.cfg.Proposer.Submit(call.Command{Priority: cluster.PriorityStart, Flow: call.AdminFlow, Body: body, Since: now, Until: now.Add(registeredWait)}, func(_ fsm.Result, err error) {
		if err != nil {
			d.cfg.Logger.Warn("recording the registration status failed", "gateway", r.Gateway, "err", err)
			d.Trunks.Repeat(r.Gateway) // calls follow the recorded server, so the record must not stay outdated
		}
	})
}

// registeredWait is the timeout for committing a Registered command, including any wait for a Raft leader.
const registeredWait = 10 * time.Second

// clipped truncates a peer's reason phrase to 200 bytes and makes it valid UTF-8.
func clipped(s string) string {
	const most = 200
	return strings.ToValidUTF8(s[:min(len(s), most)], "?")
}
