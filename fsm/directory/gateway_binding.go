package directory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// GatewayBinding is the registration of a gateway that has a dynamic address. It is stored only for H.323 gateways.
// For a SIP gateway, it is derived from the gateway's best [Binding].
type GatewayBinding struct {
	Source      core.Addr // source address of the latest registration
	Port        uint16    // the port at that IP address on which the gateway accepts calls
	ServiceAddr string    // service address that received the registration
	Product     string    // the gateway's own description of its make and version
	Since       core.Time // when the gateway first registered from this IP address
	Expires     core.Time // zero if the gateway is not registered
	// Stamp is the time in the newest accepted password token, in seconds by the gateway's clock. Stamp is kept after
	// the registration ends, so that an attacker cannot replay a captured token from another address.
	Stamp uint32
}

// Fields implements [core.Encodable].
func (b *GatewayBinding) Fields(c *wire.Codec) {
	b.Source.Fields(c)
	c.U16(&b.Port)
	core.WireName(c, &b.ServiceAddr)
	core.WireMemo(c, &b.Product)
	wire.Int(c, &b.Since)
	wire.Int(c, &b.Expires)
	c.U32(&b.Stamp)
	c.Extra().End()
}

// Active reports whether the gateway is registered.
func (b *GatewayBinding) Active() bool { return b.Expires != 0 }

// At reports whether the gateway is registered from the IP address of a.
func (b *GatewayBinding) At(a core.Addr) bool { return b.Active() && b.Source.IP == a.IP }

// Contact returns the address at which the gateway accepts calls. It always has the IP address from which the gateway
// has registered, so a gateway cannot direct calls to another host.
func (b *GatewayBinding) Contact() core.Addr { return core.Addr{IP: b.Source.IP, Port: b.Port} }

// Dynamic reports whether the gateway must register before it can send calls.
func (g *MappingGateway) Dynamic() bool { return g.Protocol == H323 && g.Access.User != "" }

// Networks returns the source networks from which calls are attributed to the gateway without a password check.
func (g *MappingGateway) Networks() []core.Prefix {
	switch {
	case g.Binding.Active():
		return []core.Prefix{{IP: g.Binding.Source.IP, Bits: hostBits}}
	case g.Access.User != "":
		return nil
	}
	return g.Addrs
}

// hostBits is the length of a [core.Prefix] that holds one IPv4 or IPv6 address.
const hostBits = 128

// Targets returns the addresses to which calls are sent: the registered address of a dynamic gateway, or else the
// configured addresses.
func (g *RoutingGateway) Targets() []core.Addr {
	if g.Binding.Active() {
		return []core.Addr{g.Binding.Contact()}
	}
	return g.Addrs
}

// DynamicGateway holds what a registrar needs to know about a mapping or routing gateway that registers with us.
type DynamicGateway struct {
	Subject  core.Subject
	Networks []core.Prefix // networks from which the gateway may register; empty means any
	Secured  bool          // the gateway must authenticate with a password
	Password string        // encrypted; empty if the password was saved for another protocol
	Binding  GatewayBinding
}

// Allows reports whether the gateway may register from an address. A gateway needs a password or a list of networks.
func (g *DynamicGateway) Allows(from core.Addr) bool {
	return g.Secured && len(g.Networks) == 0 || core.AnyContains(g.Networks, from)
}

// AsDynamic returns the settings with which the gateway registers, and its registration.
func (g *MappingGateway) AsDynamic() DynamicGateway {
	return DynamicGateway{g.Subject(), g.Addrs, g.Access.Digests != Digests{}, g.Access.Password, g.Binding}
}

// AsDynamic returns the settings with which the gateway registers, and its registration.
func (g *RoutingGateway) AsDynamic() DynamicGateway {
	return DynamicGateway{g.Subject(), g.Sources, g.Login.Password != "", g.Login.Password, g.Binding}
}

// DynamicGateways returns the H.323 gateways that register under a user name. A device that sends and receives calls
// registers once, so the name may belong to one mapping gateway and one routing gateway.
func (s *State) DynamicGateways(user string) (all []DynamicGateway) {
	if g := s.mappings.Get(s.ix.logins[user]); g != nil && g.Dynamic() {
		all = append(all, g.AsDynamic())
	}
	if g := s.routings.Get(s.ix.dynamic[user]); g != nil && g.Protocol == H323 {
		all = append(all, g.AsDynamic())
	}
	return all
}

// BindAction says what a [BindGateway] command does.
type BindAction uint8

// The values of BindAction.
const (
	Bind   BindAction = iota // registers the gateway, and replaces any earlier registration
	Renew                    // extends the registration from the same IP address
	Unbind                   // ends the registration from the same IP address
)

// BindGateway reports an authenticated request from a gateway that has a dynamic address.
type BindGateway struct {
	User             string
	Mapping, Routing bool // which of the user's gateways the request was authenticated for
	Action           BindAction
	Source           core.Addr
	Port             uint16
	ServiceAddr      string
	Product          string
	For              time.Duration // minimum remaining lifetime of the registration
	Stamp            uint32        // the time in the request's password token, or 0 if it has none
}

// Kind returns [core.KindBindGateway].
func (*BindGateway) Kind() core.Kind { return core.KindBindGateway }

// Fields implements [core.Encodable].
func (b *BindGateway) Fields(c *wire.Codec) {
	core.WireName(c, &b.User)
	c.Bool(&b.Mapping)
	c.Bool(&b.Routing)
	wire.Enum(c, &b.Action, Unbind)
	b.Source.Fields(c)
	c.U16(&b.Port)
	core.WireName(c, &b.ServiceAddr)
	core.WireMemo(c, &b.Product)
	wire.Int(c, &b.For)
	c.U32(&b.Stamp)
	c.Extra().End()
}

// longestGatewayBinding is the longest registration lifetime that one command can set.
const longestGatewayBinding = time.Hour

// BindGateway changes the registrations of all gateways that the command names, or of none. It returns NotFound if
// there is no such gateway or registration, WrongAddress if the source is not allowed or the token is a replay, and
// Conflict if the calls from the source already belong to another mapping gateway.
func (s *State) BindGateway(tx *core.Tx, cmd *core.Command, b *BindGateway) core.Outcome {
	var named []DynamicGateway
	for _, g := range s.DynamicGateways(b.User) {
		if mapping := g.Subject.Kind == core.SubjectMapping; mapping && b.Mapping || !mapping && b.Routing {
			if r := s.checkBinding(&g, b); r.Code != core.OK {
				return r
			}
			named = append(named, g)
		}
	}
	if named == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("no gateway registers with the user name %q", b.User))
	}
	at := s.env.EventTime(cmd, 0)
	for _, g := range named {
		n := g.Binding
		if !n.At(b.Source) {
			n.Since, n.Expires = at, 0
		}
		if b.Action == Bind {
			n.Port, n.Product = b.Port, b.Product
		}
		n.Source, n.ServiceAddr = b.Source, b.ServiceAddr
		n.Expires = max(n.Expires, at.Add(min(max(b.For, time.Second), longestGatewayBinding)))
		if b.Action == Unbind {
			n.Expires = 0
		}
		if g.Secured {
			n.Stamp = max(n.Stamp, b.Stamp)
		}
		s.setBinding(tx, g.Subject, n)
	}
	return core.Outcome{}
}

func (s *State) checkBinding(g *DynamicGateway, b *BindGateway) core.Outcome {
	old := &g.Binding
	// Requests from the registered address may arrive out of order, so an older token is accepted there, except for
	// Unbind. A token from a different address must be newer than the last accepted token.
	replayed := b.Stamp < old.Stamp && (!old.At(b.Source) || b.Action == Unbind) || b.Stamp == old.Stamp && old.Source.IP != b.Source.IP
	switch {
	case !g.Allows(b.Source):
		return core.Reject(core.WrongAddress, fmt.Sprintf("%s may not register from %s", g.Subject, b.Source))
	case b.Action != Bind && !old.At(b.Source):
		return core.Reject(core.NotFound, fmt.Sprintf("%s is not registered from %s", g.Subject, b.Source))
	case g.Secured && replayed:
		return core.Reject(core.WrongAddress, fmt.Sprintf("the password token for %s is not newer than an earlier token", g.Subject))
	case b.Action == Bind && g.Subject.Kind == core.SubjectMapping:
		moved := *s.mappings.Get(g.Subject.ID)
		moved.Binding = GatewayBinding{Source: b.Source, Expires: 1}
		return s.checkTie(&moved)
	}
	return core.Outcome{}
}

// setBinding stores a gateway's registration, and updates the indexes if its address has changed.
func (s *State) setBinding(tx *core.Tx, of core.Subject, n GatewayBinding) {
	moved := func(old GatewayBinding) bool { return old.Active() != n.Active() || old.Contact() != n.Contact() }
	if n.Active() {
		s.ix.lapsing.Add(n.Expires, of)
	}
	if of.Kind == core.SubjectMapping {
		g := s.mappings.Edit(of.ID)
		if moved(g.Binding) {
			tx.Changed(of)
		}
		s.ix.unknown(g)
		g.Binding = n
		s.ix.known(g)
		return
	}
	g := s.routings.Edit(of.ID)
	old := g.Binding
	g.Binding = n
	if moved(old) {
		s.setRouteData(g, s.ix.out[g.ID].plans)
		tx.Changed(of)
	}
}

// bindingOf returns a gateway's registration, or the zero value if the gateway does not exist.
func (s *State) bindingOf(of core.Subject) GatewayBinding {
	if g := s.mappings.Get(of.ID); g != nil && of.Kind == core.SubjectMapping {
		return g.Binding
	}
	if g := s.routings.Get(of.ID); g != nil && of.Kind == core.SubjectRouting {
		return g.Binding
	}
	return GatewayBinding{}
}

// expireGateways removes the gateway registrations that were not renewed in time.
func (s *State) expireGateways(tx *core.Tx) {
	s.ix.lapsing.Expire(s.env, s.env.Now, func(due core.Due[core.Subject]) bool {
		b := s.bindingOf(due.Key)
		if b.Expires != due.At {
			return false
		}
		b.Expires = 0
		s.setBinding(tx, due.Key, b)
		return true
	})
}

// registeredGateways returns the gateways that are registered, in a fixed order.
func (s *State) registeredGateways() (all []core.Subject) {
	s.mappings.Each(func(_ string, g *MappingGateway) {
		if g.Binding.Active() {
			all = append(all, g.Subject())
		}
	})
	s.routings.Each(func(_ string, g *RoutingGateway) {
		if g.Binding.Active() {
			all = append(all, g.Subject())
		}
	})
	slices.SortFunc(all, compareSubjects)
	return all
}

func compareSubjects(a, b core.Subject) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), strings.Compare(a.ID, b.ID))
}

// checkDynamic validates the registration settings of a routing gateway, for both directions: the gateway registers
// with us, or we register with the gateway. It ends a registration that the new settings do not allow.
func (s *State) checkDynamic(g, old *RoutingGateway) core.Outcome {
	l := &g.Login
	if view := g.AsDynamic(); !l.Dynamic || l.User != old.Login.User || g.Protocol != H323 {
		g.Binding = GatewayBinding{}
	} else if !view.Allows(g.Binding.Source) || l.Password != old.Login.Password {
		g.Binding.Expires = 0
	}
	switch other := s.ix.dynamic[l.User]; {
	case g.Protocol == H323 && l.User != "" && !l.Dynamic && !l.Register:
		return core.Invalidf("username", "has no effect on an H.323 gateway unless register or dynamic is set")
	case !l.Register && l.Publish != 0:
		return core.Invalidf("publish", "has no effect unless register is set")
	case !l.Dynamic && l.KeepUser:
		return core.Invalidf("call_contact", "has no effect unless dynamic is set")
	case g.Profile.LocalPort != 0 && g.Transport() != "udp":
		return core.Invalidf("profile.local_port", "works only with the transport udp")
	case !l.Dynamic:
	case g.Protocol == SIP && s.ix.users[l.User] != "":
		return core.Reject(core.Conflict, fmt.Sprintf("phone %q already uses the username %q", s.ix.users[l.User], l.User))
	case g.Profile.LocalPort != 0:
		return core.Invalidf("dynamic", "cannot be combined with local_port, because gateways register at the usual SIP port")
	case l.Register:
		return core.Invalidf("dynamic", "cannot be combined with register, because only one side can be the registrar")
	case len(g.Addrs) > 0 || g.Host != "":
		return core.Invalidf("dynamic", "replaces addrs and host; clear them, and use sources to restrict where the gateway may register from")
	case !core.IsName(l.User) || len(l.User) > core.MaxName:
		return core.Invalidf("username", "a dynamic gateway needs a user name of up to %d letters, digits and . _ -", core.MaxName)
	case other != "" && other != g.ID:
		return core.Reject(core.Conflict, fmt.Sprintf("routing gateway %q already registers with the username %q", other, l.User))
	}
	return core.Outcome{}
}

// replaceDynamic updates the index of the routing gateways that register with us.
func (x *indexes) replaceDynamic(old, g *RoutingGateway) {
	if old.Login.Dynamic {
		delete(x.dynamic, old.Login.User)
	}
	if g.Login.Dynamic {
		x.dynamic[g.Login.User] = g.ID
	}
}
