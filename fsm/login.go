package fsm

import (
	"fmt"
	"time"
)

// Login is how we prove to a routing gateway who we are, and whether we register
// there.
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
	Status      uint16 // SIP status; 200 means registered, 0 not yet attempted
	Reason      string // reason for a failure
	ServiceAddr string // service address from which the REGISTER is sent
	Node        NodeID // node that reported the result
	Since       Time   // when this status began
	// Mark is a random token in the Contact that we register. It identifies calls that arrive over the registration.
	// The token changes from time to time. Former is the previous token, which calls in transit may still use.
	Mark   string
	Former string
	Marked Time // when Mark was last changed
}

// maxSealed is the maximum length of an encrypted password, including the encryption overhead.
const maxSealed = 512

// admitLogin validates the gateway's login. If the user name has changed, it discards the previous user's password and
// registration.
func (g *RoutingGateway) admitLogin(s *State, old *Login) Result {
	l := &g.Login
	if l.User != old.User && l.Password == old.Password {
		l.Password = ""
	}
	if l.User != old.User || !l.Register {
		g.Registration = Registration{}
	}
	switch {
	case l.User == "" && (l.Register || l.Password != "" || l.Realm != ""):
		return invalid("username", "whom to register and to authenticate as")
	case l.ServiceAddr != "" && l.ServiceAddr != old.ServiceAddr && s.addresses.get(l.ServiceAddr) == nil:
		return invalid("service_address", "%q is no service address", l.ServiceAddr)
	}
	return Result{}
}

// registered records the result of a registration, or a new Contact mark. It rejects a late report with Conflict if the
// reporting service address or node no longer registers with the gateway.
func (s *State) registered(cmd *Command, b *Registered) Result {
	g := s.routings.edit(b.Gateway)
	if g == nil {
		return refuse(NotFound, fmt.Sprintf("routing gateway %q is not there", b.Gateway))
	}
	if a, ok := s.Registrant(g); !ok || a.IP != b.ServiceAddr || a.Owner != cmd.Origin.Node {
		return refuse(Conflict, fmt.Sprintf("%s does not register with gateway %q", b.ServiceAddr, b.Gateway))
	}
	r := &g.Registration
	if b.Mark != "" {
		r.Mark, r.Former, r.Marked = b.Mark, r.Mark, s.now
		s.event(Event{Kind: EventConfig, ID: b.Gateway})
		return Result{}
	}
	r.Status, r.Reason, r.ServiceAddr, r.Node, r.Since = b.Status, b.Reason, b.ServiceAddr, cmd.Origin.Node, s.eventTime(cmd, 0)
	return Result{}
}

// Registrant returns the service address that registers with gateway g, and reports whether there is such an address.
// Only the owner of the address sends the registrations.
//
// Unless the operator has configured an address, Registrant chooses among the addresses that have an owner and can
// reach the gateway. It uses a hash of the gateway ID and the IP address, so that gateways are spread over the
// addresses and adding an address moves only a few gateways.
func (s *State) Registrant(g *RoutingGateway) (Address, bool) {
	if !g.Login.Register || g.Disabled {
		return Address{}, false
	}
	if g.Login.ServiceAddr != "" {
		return one(s.addresses, g.Login.ServiceAddr)
	}
	var best *Address
	var highest uint64
	for _, ip := range s.addresses.keys() {
		a := s.addresses.get(ip)
		own, _ := parseIP(ip)
		if a.Owner == "" || len(g.Addrs) > 0 && is4(own) != g.Addrs[0].Is4() {
			continue
		}
		if w := weight(g.ID, ip); best == nil || w > highest {
			best, highest = a, w
		}
	}
	if best == nil {
		return Address{}, false
	}
	return *best, true
}

// weight returns the hash by which Registrant ranks an address for a gateway. It is the same on every node.
func weight(gateway, ip string) uint64 { return sipHash([16]byte{}, []byte(gateway+"\x00"+ip)).hi }
