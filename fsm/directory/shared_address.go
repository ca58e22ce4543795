package directory

import (
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/number"
)

// Claim holds what an INVITE says about its sender.
type Claim struct {
	Source core.Addr
	Callee string    // as dialled, with any tech prefix
	Users  [4]string // the user parts of From, Contact, P-Preferred-Identity and P-Asserted-Identity
	Domain string    // the SIP domain in which the sender would authenticate
	// Registered is true if any device is registered from the address and port of Source.
	Registered bool
	// SameContact is true if a device that places calls has registered the user part of the INVITE's Contact from Source.
	SameContact bool
	// Gateways holds the names of the mapping gateways that are registered from Source, as [SubscriberName] returns them.
	Gateways []string
	// Credentials is true if the INVITE answers a challenge, perhaps over a new connection.
	Credentials bool
}

// NeedsPassword reports whether an INVITE from the IP address of a gateway comes from a phone or gateway that has a
// password. Such an INVITE must be challenged, so that it is not charged to the trunk at that address. A trunk may send
// any caller number, so a name alone counts only if no trunk would accept the call. So does a registered port alone, because
// one PBX can register a device and send a trunk's calls from the same port.
func (s *State) NeedsPassword(c *Claim) bool {
	if !s.env.Since(core.LevelSharedAddress) {
		return false
	}
	trunk := s.MappingGatewayAt(SIP, c.Source, c.Callee)
	noTrunk := trunk == nil
	if noTrunk && c.Registered || c.SameContact {
		return true
	}
	if (noTrunk || trunk.Port == 0 && trunk.TechPrefix == "") && s.ix.ownPorts.find(SIP, c.Source, c.Callee) != "" {
		return true
	}
	if !noTrunk && s.callsAsRegisteredGateway(c, trunk) {
		return true
	}
	return slices.ContainsFunc(c.Users[:], func(user string) bool {
		login := LoginName(user, c.Domain)
		if g, _ := s.sipGateways(login); g != nil {
			expected := core.AnyContains(g.Addrs, c.Source) && (g.Port == c.Source.Port || g.Port == 0 && number.Valid(user) != nil)
			return noTrunk || expected || s.registeredFrom(SubscriberName(login), c)
		}
		for _, n := range [...]string{s.ix.users[login], strings.TrimPrefix(user, "+")} {
			if s.phones.Get(n) != nil && (noTrunk || s.registeredFrom(n, c)) {
				return true
			}
		}
		return false
	})
}

// callsAsRegisteredGateway reports whether an INVITE has a caller number that belongs to the account of a gateway that is
// registered from its source, and not to the trunk's account. A tech prefix identifies the trunk whatever the caller is.
func (s *State) callsAsRegisteredGateway(c *Claim, trunk *MappingGateway) bool {
	owns := func(account, user string) bool {
		a, caller := s.ledger.FindAccount(account), number.Dialled(user)
		return a != nil && caller != "" && (s.OwnsCaller(a, caller) || s.OwnsCaller(a, number.International(caller)))
	}
	return trunk.TechPrefix == "" && slices.ContainsFunc(c.Gateways, func(name string) bool {
		g, _ := s.sipGateways(strings.TrimPrefix(name, gatewayPrefix))
		return g != nil && slices.ContainsFunc(c.Users[:], func(user string) bool { return owns(g.Account, user) && !owns(trunk.Account, user) })
	})
}

// hostsWithPort returns the single IP addresses of a mapping gateway that has a user name and a source port.
func (g *MappingGateway) hostsWithPort() []core.Prefix {
	if !g.RegistersBySIP() || g.Port == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(g.Addrs), func(p core.Prefix) bool { return p.Bits != hostBits })
}

// PlacesCalls reports whether the contacts that are stored under a name belong to a phone or a mapping gateway.
func (s *State) PlacesCalls(name string) bool {
	if user, ok := strings.CutPrefix(name, gatewayPrefix); ok {
		g, _ := s.sipGateways(user)
		return g != nil
	}
	return s.phones.Get(name) != nil
}

// registeredFrom reports whether the named phone or gateway is registered from the source of an INVITE.
func (s *State) registeredFrom(name string, c *Claim) bool {
	return slices.ContainsFunc(s.ix.bound[name], func(id string) bool {
		peer := s.bindings.Get(bindingKey{name, id}).Flow.Peer
		return peer == c.Source || peer.IP == c.Source.IP && c.Credentials
	})
}

// WrongPort reports whether a mapping gateway with a user name must reject a call or registration because of its source
// port. The port of any other gateway is checked when the gateway is looked up by its address.
func (s *State) WrongPort(g *MappingGateway, from core.Addr) bool {
	return g.RegistersBySIP() && g.Port != 0 && g.Port != from.Port && s.env.Since(core.LevelPortWithPassword)
}

// TrunkBeside returns a mapping gateway without a password that accepts calls from where a phone, or a mapping gateway
// with a user name, sends its calls. It also returns the shared network. The gateway is nil if there is none.
func (s *State) TrunkBeside(device core.Record) (trunk *MappingGateway, shared core.Prefix) {
	offer := func(network core.Prefix, port uint16) {
		for _, g := range s.Enclosing(network) {
			if g.Protocol == SIP && (g.Port == 0 || g.Port == port) && (trunk == nil || g.ID < trunk.ID) {
				trunk, shared = g, network
			}
		}
	}
	name := device.Subject().ID
	if g, gateway := device.(*MappingGateway); gateway {
		if !g.RegistersBySIP() {
			return nil, shared
		}
		name = SubscriberName(g.Access.User)
		for _, network := range g.Addrs {
			offer(network, g.Port)
		}
	}
	for _, id := range s.ix.bound[name] {
		peer := s.bindings.Get(bindingKey{name, id}).Flow.Peer
		offer(core.Prefix{IP: peer.IP, Bits: hostBits}, peer.Port)
	}
	return trunk, shared
}
