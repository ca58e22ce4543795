package fsm

import (
	"fmt"
	"time"
)

// Login is how we prove to a routing gateway who we are, and whether we register
// there.
type Login struct {
	User string // whom we authenticate as; empty: the gateway gets no credentials
	// Password is sealed by the node that took it. Apply keeps it and cannot read it.
	Password string
	// Realm is the only one that gets an answer; empty: the first that asks.
	Realm    string
	Register bool
	Expires  time.Duration // asked for; 0: an hour
	// Line is the service address that registers, and so where the gateway's calls
	// come in, and by which it is called; empty: see [State.Registrant], and any.
	ServiceAddr string
	// Ingress is the mapping gateway that calls over the registration belong to,
	// wherever they come from; empty: their source says whose they are.
	Ingress string
	// Anywhere lets calls over the registration come from any address, not only from the
	// gateway's own: then whoever has seen our Contact can place them.
	Anywhere bool
	// Transit lets them go on to gateways, and not only to our phones.
	Transit bool
}

// Registration is how our newest registration with a gateway went.
type Registration struct {
	Status      uint16 // 200: it stands; 0: we have not tried yet
	Reason      string // of a failure
	ServiceAddr string // service address that registers
	Node        NodeID // that said so
	Since       Time   // of this status
	// Mark is in our Contact there: a call to it has come over the registration. It is random and
	// changes; Former is the one before, by which calls may still be on their way.
	Mark   string
	Former string
	Marked Time // when Mark was new
}

// maxSealed bounds a password with what seals it.
const maxSealed = 512

// admitLogin drops the password and the registration of a former user, and checks the login.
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

// registered takes how a registration went. What an address says that does not
// register any more comes too late.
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

// Registrant returns the service address that registers with a gateway, and so the one node
// that does: its owner. Without a choice of the operator it is one that can reach the gateway
// and that some node serves, by a hash of both names, so that many gateways spread and one
// more address moves few of them.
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

// weight is that of an address for a gateway, the same on every node.
func weight(gateway, ip string) uint64 { return sipHash([16]byte{}, []byte(gateway+"\x00"+ip)).hi }
