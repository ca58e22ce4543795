package directory

import (
	"fmt"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/fsm/table"
)

// Login holds the credentials with which we authenticate to a routing gateway, and says whether we register with it.
type Login struct {
	User string // our user name; if empty, no credentials are sent
	// Password is encrypted by the node that received it. Apply stores it but cannot read it.
	Password string
	// Realm is the only realm whose challenges are answered. If it is empty, the first realm that sends a challenge is
	// used.
	Realm    string
	Register bool
	Expires  time.Duration // requested expiry; 0 means one hour
	// ServiceAddr is the service address that registers with the gateway. It receives the gateway's calls and sends our
	// calls to the gateway. If it is empty, [State.Registrant] chooses the address that registers, and calls may be
	// sent from any address.
	ServiceAddr string
	// Ingress is the mapping gateway for calls that arrive over the registration, regardless of their source address.
	// If it is empty, the source address determines the mapping gateway.
	Ingress string
	// Anywhere accepts calls over the registration from any address, not only from the gateway's addresses. Anyone who
	// has seen our Contact can then place such calls.
	Anywhere bool
	// Transit allows calls that arrive over the registration to be routed to gateways, not only to our phones.
	Transit bool
}

// Registration is the result of the switch's latest SIP registration with a gateway.
type Registration struct {
	Status      uint16      // SIP status; 200 means registered, 0 not yet attempted
	Reason      string      // reason for a failure
	ServiceAddr string      // service address from which the REGISTER is sent
	Node        core.NodeID // node that reported the result
	Since       core.Time   // when this status began
	// Mark is a random token in the Contact that we register. It identifies calls that arrive over the registration.
	// The token changes from time to time. Former is the previous token, which calls in transit may still use.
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
	x.End()
}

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
	switch {
	case l.User == "" && (l.Register || l.Password != "" || l.Realm != ""):
		return core.Invalidf("username", "whom to register and to authenticate as")
	case l.ServiceAddr != "" && l.ServiceAddr != old.ServiceAddr && s.members.FindAddress(l.ServiceAddr) == nil:
		return core.Invalidf("service_address", "%q is no service address", l.ServiceAddr)
	}
	return core.Outcome{}
}

// Registered reports a change in the status of our registration with a routing gateway.
type Registered struct {
	Gateway     string
	ServiceAddr string // service address from which the REGISTER is sent
	Status      uint16 // final SIP status; 408: no response
	Reason      string // reason for a failure
	// Mark is the token to put into the Contact of the next REGISTER. If Mark is set, the status fields are ignored.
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
	x.End()
}

// Registered records the result of a registration, or a new token for our Contact (see Registration.Mark). It rejects a
// late report with Conflict if the reporting service address or node no longer registers with the gateway.
func (s *State) Registered(tx *core.Tx, cmd *core.Command, b *Registered) core.Outcome {
	g := s.routings.Edit(b.Gateway)
	if g == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("routing gateway %q is not there", b.Gateway))
	}
	if a, ok := s.Registrant(g); !ok || a.IP != b.ServiceAddr || a.Owner != cmd.Origin.Node {
		return core.Reject(core.Conflict, fmt.Sprintf("%s does not register with gateway %q", b.ServiceAddr, b.Gateway))
	}
	r := &g.Registration
	if b.Mark != "" {
		r.Mark, r.Former, r.Marked = b.Mark, r.Mark, s.env.Now
		tx.Emit(core.Event{Kind: core.EventConfig, ID: b.Gateway})
		return core.Outcome{}
	}
	r.Status, r.Reason, r.ServiceAddr, r.Node, r.Since = b.Status, b.Reason, b.ServiceAddr, cmd.Origin.Node, s.env.EventTime(cmd, 0)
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
	for _, a := range s.members.Addresses() {
		ip := a.IP
		own, _ := core.ParseIP(ip)
		if a.Owner == "" || len(g.Addrs) > 0 && core.Is4(own) != g.Addrs[0].Is4() {
			continue
		}
		if w := weight(g.ID, ip); best == nil || w > highest {
			best, highest = &a, w
		}
	}
	if best == nil {
		return members.Address{}, false
	}
	return *best, true
}

// weight returns the hash by which Registrant ranks an address for a gateway. It is the same on every node.
func weight(gateway, ip string) uint64 {
	return table.SipHash([16]byte{}, []byte(gateway+"\x00"+ip)).Hi
}
