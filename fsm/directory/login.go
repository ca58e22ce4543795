package directory

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Login holds the credentials with which we authenticate to a routing gateway, and says whether we register with it.
type Login struct {
	User     string // our user name; if empty, no credentials are sent
	AuthUser string // the user name in digest authentication; if empty, User is used
	// Password is encrypted by the node that received it. Apply stores it but cannot read it.
	Password string
	// Realm is the only realm whose challenges are answered. If it is empty, the first realm that sends a challenge is
	// used.
	Realm    string
	Register bool
	Expires  time.Duration // requested expiry; 0 means one hour
	// ServiceAddr is the service address from which we register with the gateway. Calls from and to the gateway also
	// use this address. If the field is empty, [State.Registrant] chooses the address that registers. Without a
	// registration, calls may then be sent from any address.
	ServiceAddr string
	// MappingGateway names the mapping gateway for incoming calls that are addressed to the Contact URI that we registered
	// with the carrier. If it is empty, the mapping gateway is chosen by the call's source address, as usual.
	MappingGateway string
	// Anywhere allows calls to our registered Contact URI to come from any address, not only from the gateway's
	// addresses. Anyone who knows that URI can then place such calls.
	Anywhere bool
	// Transit allows calls to our registered Contact URI to be routed to gateways, not only to our phones.
	Transit bool
	// Dynamic means that the gateway registers with us as User. It must prove Password, if a password is set.
	Dynamic bool
	// KeepUser means that calls go to the unchanged Contact URI that the gateway has registered with us.
	KeepUser   bool
	Unregister UnregisterMode
	Publish    time.Duration // expiry that we request in PUBLISH; 0 means that we send no PUBLISH
	Port       uint16        // RAS port of the carrier's H.323 gatekeeper; 0 means 1719
	Zone       string        // identifier of that gatekeeper; empty means any
}

// Registration is the result of the switch's latest registration with a gateway. The result of an H.323 registration
// is expressed as the SIP status 200, 403 or 408.
type Registration struct {
	Status      uint16      // SIP status; 200 means registered, 0 not yet attempted
	Reason      string      // reason for a failure
	ServiceAddr string      // service address from which the REGISTER is sent
	Server      core.Addr   // the carrier's SIP server to which the REGISTER is sent
	Node        core.NodeID // node that reported the result
	Since       core.Time   // when this status began
	// Mark is a random token in the Contact URI that we register with a carrier. An incoming call whose URI contains
	// the token is recognized as belonging to this registration. The token changes from time to time. The field Former
	// holds the previous token, which is still accepted for calls that were sent just before the change.
	Mark   string
	Former string
	Marked core.Time // when Mark was last changed
}

// Fields implements [core.Encodable].
func (r *Registration) Fields(c *wire.Codec) {
	c.U16(&r.Status)
	core.WireMemo(c, &r.Reason)
	core.WireName(c, &r.ServiceAddr)
	core.WireNode(c, &r.Node)
	wire.Int(c, &r.Since)
	x := c.Extra()
	wire.Add(&x, 1, &r.Mark, core.WireName)
	wire.Add(&x, 2, &r.Former, core.WireName)
	wire.Add(&x, 3, &r.Marked, wire.Int)
	wire.Add(&x, 4, &r.Server, core.WireEach)
	x.End()
}

// Active reports whether we are registered with a SIP server. Calls then go from ServiceAddr to Server, because a
// carrier may accept no other pair.
func (r *Registration) Active() bool { return r.Status == 200 && r.Server != core.Addr{} }

// admitLogin validates the gateway's login. If the user name has changed, it discards the previous user's password and
// registration.
func (s *State) admitLogin(g *RoutingGateway, old *Login) core.Outcome {
	l := &g.Login
	if l.User != old.User && l.Password == old.Password {
		l.Password = ""
	}
	if l.User != old.User || !l.Register {
		g.Registration = Registration{}
	}
	if r := &g.Registration; g.Protocol != SIP || len(g.Addrs) > 0 && !slices.Contains(g.Addrs, r.Server) {
		r.Server = core.Addr{}
	}
	switch {
	case l.User == "" && (l.Register || l.Password != "" && g.Stream.URL == "" || l.Realm != "" || l.AuthUser != ""):
		return core.Invalidf("username", "is required for registration and authentication")
	case l.ServiceAddr != "" && l.ServiceAddr != old.ServiceAddr && s.members.FindAddress(l.ServiceAddr) == nil:
		return core.Invalidf("service_address", "%q is not a service address of this cluster", l.ServiceAddr)
	}
	if ip, ok := core.ParseIP(l.ServiceAddr); ok && slices.ContainsFunc(g.Addrs, func(a core.Addr) bool { return a.Is4() != core.Is4(ip) }) {
		return core.Invalidf("service_address", "%s cannot reach an address of the other IP version: choose a service address of the same version as addrs", l.ServiceAddr)
	}
	return core.Outcome{}
}

// Registered is the command that records a new status of our SIP registration with a routing gateway.
type Registered struct {
	Gateway     string
	ServiceAddr string    // service address from which the REGISTER is sent
	Server      core.Addr // zero for H.323
	Status      uint16    // final SIP status; 408: no response
	Reason      string    // reason for a failure
	// Mark is a token to put into the Contact of the next REGISTER, so that inbound calls can be matched to this
	// registration. A command that sets Mark only stores the token, and its status fields are ignored.
	Mark string
}

// Kind returns [core.KindRegistered].
func (*Registered) Kind() core.Kind { return core.KindRegistered }

// Fields implements [core.Encodable].
func (b *Registered) Fields(c *wire.Codec) {
	core.WireName(c, &b.Gateway)
	core.WireName(c, &b.ServiceAddr)
	c.U16(&b.Status)
	core.WireMemo(c, &b.Reason)
	x := c.Extra()
	wire.Add(&x, 1, &b.Mark, core.WireName)
	wire.Add(&x, 2, &b.Server, core.WireEach)
	x.End()
}

// Registered records the result of our REGISTER to a routing gateway, or a new token for our Contact header (see
// Registration.Mark). It returns Conflict if the command is outdated, because another node or service address now
// handles the registration.
func (s *State) Registered(tx *core.Tx, cmd *core.Command, b *Registered) core.Outcome {
	g := s.routings.Edit(b.Gateway)
	if g == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("routing gateway %q not found", b.Gateway))
	}
	if a, ok := s.Registrant(g); !ok || a.IP != b.ServiceAddr || a.Owner != cmd.Origin.Node {
		return core.Reject(core.Conflict, fmt.Sprintf("service address %s is not responsible for the registration with gateway %q", b.ServiceAddr, b.Gateway))
	}
	r := &g.Registration
	if b.Mark != "" {
		r.Mark, r.Former, r.Marked = b.Mark, r.Mark, s.env.Now
		tx.Changed(g.Subject())
		return core.Outcome{}
	}
	r.Status, r.Server = b.Status, b.Server
	r.Reason = b.Reason
	r.ServiceAddr = b.ServiceAddr
	r.Node = cmd.Origin.Node
	r.Since = s.env.EventTime(cmd, 0)
	s.setRouteData(g, s.ix.out[g.ID].plans)
	s.noteTrouble(g)
	return core.Outcome{}
}

// Registrant returns the service address that registers with gateway g, and reports whether there is such an address.
// Only the owner of the address sends the registrations.
//
// Unless the operator has configured an address, Registrant chooses among the addresses that have an owner and can
// reach the gateway. It uses a hash of the gateway ID and the IP address, so that gateways are spread over the
// addresses and adding an address moves only a few gateways.
func (s *State) Registrant(g *RoutingGateway) (members.Address, bool) {
	if !g.Login.Register || g.Disabled {
		return members.Address{}, false
	}
	if g.Login.ServiceAddr != "" {
		return s.members.Address(g.Login.ServiceAddr)
	}
	var best *members.Address
	var highest uint64
	var peer core.Addr
	if len(g.Addrs) > 0 {
		peer = g.Addrs[0]
	}
	for _, a := range s.members.Addresses() {
		ip := a.IP
		own, _ := core.ParseIP(ip)
		if a.Owner == "" || len(g.Addrs) > 0 && core.Is4(own) != g.Addrs[0].Is4() {
			continue
		}
		if w := weight(g.ID, ip); best == nil || cmp.Or(a.Reach(peer)-best.Reach(peer), cmp.Compare(w, highest)) > 0 {
			best, highest = &a, w
		}
	}
	if best == nil {
		return members.Address{}, false
	}
	return *best, true
}

// weight returns a hash of a gateway's name and a service address. Registrant uses the hash to choose the address from
// which the switch registers with the gateway. Every node computes the same hash.
func weight(gateway, ip string) uint64 {
	return table.SipHash([16]byte{}, []byte(gateway+"\x00"+ip)).Hi
}

// UnregisterMode says which contacts we remove from a carrier's registrar.
type UnregisterMode uint8

// The values of UnregisterMode.
const (
	UnregisterOwn   UnregisterMode = iota // our own contact, when we stop registering
	UnregisterNever                       // none
	UnregisterAll                         // our own contact, and all contacts of our user name before we register
)

var unregisterMode = schema.Enum[UnregisterMode]("own", "never", "all").Captioned("Our own contact", "Never unregister", "All contacts")

// describeLogin describes how we authenticate and register at the carrier.
func (g *RoutingGateway) describeLogin(d *schema.Description) {
	d.Group("login at the carrier")
	schema.Add(d, 99, "auth_username", &g.Login.AuthUser, core.LongText,
		"The name with which we answer the carrier's authentication challenges, if it differs from the user name that we register").
		Label("Authentication name").Example("line7@carrier.example").Default("the user name").NotFor(roleH323)
	schema.Add(d, 100, "username", &g.Login.User, core.LongText,
		"The user name with which we authenticate and register at the carrier, or with which a gateway with a dynamic address registers with us").
		Label("User name").Example("trunk1")
	schema.Add(d, 101, "password", &g.Login.Password, core.SealedText,
		"The password that belongs to the user name. It cannot be displayed after it is saved").
		Label("Gateway password")
	schema.Add(d, 102, "realm", &g.Login.Realm, core.LongText,
		"Answer authentication challenges only for this realm").
		Label("Authentication realm").Example("sip.example.com").Default("the realm of the first challenge").NotFor(roleH323)
	schema.Add(d, 103, "register", &g.Login.Register, schema.Bool,
		"Register with the carrier's SIP registrar or H.323 gatekeeper, using the user name and password").
		Label("Register at the carrier")
	schema.Add(d, 104, "expires", &g.Login.Expires, schema.Duration,
		"The expiry time that we request when we register").
		Label("Registration lifetime").Default("3600 s").Within(20, 7200)
	schema.Add(d, 105, "service_address", &g.Login.ServiceAddr, core.ShortText,
		"The service address (one of the cluster's IP addresses) from which we register with the carrier and send"+
			" it calls").
		Label("Local service address").Example("192.0.2.10").Default("any service address").NotFor(roleH323)
	schema.Add(d, 106, "mapping_gateway", &g.Login.MappingGateway, core.MappingRef,
		"Handle calls that arrive through our registration with this carrier as if they came from this mapping "+
			"gateway").
		Label("Gateway for incoming calls").Default("chosen by source address").NotFor(roleH323)
	schema.Add(d, 107, "accept_any_source", &g.Login.Anywhere, schema.Bool,
		"Accept incoming calls for this registration from any IP address, not only from the carrier. Anyone who learns "+
			"our registered SIP address can then send calls").
		Label("Accept from any address").NotFor(roleH323)
	schema.Add(d, 108, "transit", &g.Login.Transit, schema.Bool,
		"Allow calls that arrive through our registration with this carrier to go out again through routing "+
			"gateways. Otherwise, these calls can reach only phones").
		Label("Allow transit calls").NotFor(roleH323)
	schema.Add(d, 109, "dynamic", &g.Login.Dynamic, schema.Bool,
		"The gateway has no fixed address, and registers with this switch under the user name. Calls go to the address from which it has registered").
		Label("Dynamic address")
	schema.Add(d, 110, "gatekeeper_port", &g.Login.Port, portNumber,
		"The UDP port of the carrier's gatekeeper, at the gateway's first IP address").
		Label("Gatekeeper port").Default("1719").For(roleH323)
	schema.Add(d, 111, "gatekeeper_id", &g.Login.Zone, core.ShortText,
		"Register only with the gatekeeper that has this identifier (zone name)").
		Label("Gatekeeper identifier").Example("zone1").Default("any gatekeeper").For(roleH323)
	schema.Add(d, 112, "call_contact", &g.Login.KeepUser, schema.Bool,
		"Send calls to the unchanged Contact URI that the gateway has registered, with the called number only in the To header. "+
			"Softphones need this. Otherwise the called number replaces the user part of the URI").
		Label("Call the registered URI").NotFor(roleH323)
	schema.Add(d, 113, "unregister", &g.Login.Unregister, unregisterMode,
		"Which contacts we remove from the carrier's registrar. The value \"own\" removes our contact when we stop registering. "+
			"The value \"all\" also removes all contacts of the user name before we register. With \"never\", contacts only expire").
		Label("Unregister contacts").Default("own").NotFor(roleH323)
	schema.Add(d, 114, "publish", &g.Login.Publish, schema.Duration,
		"While we register with the carrier, also tell it by PUBLISH (RFC 3903) that we are available, and request this expiry time").
		Label("PUBLISH lifetime").Default("no PUBLISH").Within(20, 7200).NotFor(roleH323)
}
