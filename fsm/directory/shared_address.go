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
	Users  [2]string // the user parts of From and Contact
	Domain string    // the SIP domain in which the sender would authenticate
	// Registered is true if any device is registered from the address and port of Source.
	Registered bool
	// Credentials is true if the INVITE answers a challenge, perhaps over a new connection.
	Credentials bool
}

// NeedsPassword reports whether an INVITE from the IP address of a gateway comes from a phone or gateway that has a
// password. Such an INVITE must be challenged, so that it is not charged to the trunk at that address. A trunk may send
// any caller number, so a name alone counts only if no trunk would accept the call.
func (s *State) NeedsPassword(c *Claim) bool {
	if !s.env.Since(core.LevelSharedAddress) {
		return false
	}
	noTrunk := s.MappingGatewayAt(SIP, c.Source, c.Callee) == nil
	if noTrunk && c.Registered {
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
