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

// SIP gateways register like phones, and their contacts are stored in the same table. A phone's contacts are stored
// under its number. A gateway's contacts are stored under gatewayPrefix and its user name, because a device that sends
// and receives calls registers once for its mapping gateway and its routing gateway.
const gatewayPrefix = "gateway:"

const (
	// gatewayContacts is the number of contacts that are kept for a gateway. A further contact replaces the oldest.
	gatewayContacts = 4
	// longestGatewayContact is the longest lifetime of a SIP gateway's registration. It is short, because a gateway
	// whose contact was removed during a network fault gets no calls until it registers again.
	longestGatewayContact = 5 * time.Minute
)

// SubscriberName returns the name under which the contacts of the SIP gateways with a user name are stored. Pass the
// name to [State.Bindings] in place of a phone's number.
func SubscriberName(user string) string { return gatewayPrefix + user }

// wireSubscriber encodes or decodes a phone's number or the result of [SubscriberName].
func wireSubscriber(c *wire.Codec, v *string) { c.String(v, len(gatewayPrefix)+core.MaxName) }

// Subscriber holds what the SIP registrar needs to know about a phone or gateway.
type Subscriber struct {
	Name     string        // the name under which its contacts are stored
	Users    [2]string     // the user parts that it may register
	Contacts int           // limit on the contacts in one REGISTER; 0 selects the default
	Longest  time.Duration // longest lifetime of a registration
	// Credential is the ID of the phone's [Credential] that the login name stands for, if any.
	Credential string
}

// SubscriberOf returns the phone or SIP gateway that registers with a login name (see [LoginName]).
func (s *State) SubscriberOf(login string) (Subscriber, bool) {
	longest := s.env.Params.LongestBinding
	if p := s.phones.Get(s.ix.users[login]); p != nil {
		return Subscriber{p.Number, [2]string{p.Number, p.SIPUser()}, int(p.MaxContacts), longest, ""}, true
	}
	if p, k := s.CredentialOf(login); p != nil {
		return Subscriber{p.Number, [2]string{p.Number, p.SIPUser()}, 1, longest, k.ID}, true
	}
	if m, r := s.sipGateways(login); m == nil && r == nil {
		return Subscriber{}, false
	}
	return Subscriber{SubscriberName(login), [2]string{login, login}, 0, min(longest, longestGatewayContact), ""}, true
}

// RegistersBySIP reports whether the gateway may register with our SIP registrar. It need not register to send calls.
func (g *MappingGateway) RegistersBySIP() bool { return g.Protocol == SIP && g.Access.User != "" }

// RegistersBySIP reports whether the gateway must register with our SIP registrar before it receives calls.
func (g *RoutingGateway) RegistersBySIP() bool { return g.Protocol == SIP && g.Login.Dynamic }

// sipGateways returns the SIP gateways that register with a user name. Either may be nil.
func (s *State) sipGateways(user string) (m *MappingGateway, r *RoutingGateway) {
	if g := s.mappings.Get(s.ix.logins[user]); g != nil && g.RegistersBySIP() {
		m = g
	}
	if g := s.routings.Get(s.ix.dynamic[user]); g != nil && g.RegistersBySIP() {
		r = g
	}
	return m, r
}

// SIPRoutingGateway returns the stored routing gateway whose contacts are stored under a name, or nil. The caller must
// not change the gateway or keep the pointer.
func (s *State) SIPRoutingGateway(name string) (r *RoutingGateway) {
	if user, ok := strings.CutPrefix(name, gatewayPrefix); ok {
		_, r = s.sipGateways(user)
	}
	return r
}

// subscribed reports whether a phone or gateway exists whose contacts are stored under a name.
func (s *State) subscribed(name string) bool {
	if user, ok := strings.CutPrefix(name, gatewayPrefix); ok {
		m, r := s.sipGateways(user)
		return m != nil || r != nil
	}
	return s.phones.Get(name) != nil
}

// RegisteredGateways returns the names of all SIP gateways that have contacts, sorted.
func (s *State) RegisteredGateways() (names []string) {
	for _, users := range [...]map[string]string{s.ix.logins, s.ix.dynamic} {
		for user := range users {
			if name := SubscriberName(user); len(s.ix.bound[name]) > 0 {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// admitSubscriber checks that the phone or gateway of a REGISTER exists and may register over the request's flow. If a
// user name belongs to a mapping gateway and a routing gateway, the routing gateway decides, because only its calls are
// sent to the contact.
func (s *State) admitSubscriber(b *PutBinding) core.Outcome {
	if p := s.phones.Get(b.Number); p != nil {
		if code := s.mayRegister(p.Account, b.Flow.Peer); code != core.OK {
			return core.Reject(code, fmt.Sprintf("phone %s of account %q may not register", p.Number, p.Account))
		}
		if id := b.Flow.Credential; id != "" && p.Credential(id, s.env.Now) == nil {
			return core.Reject(core.Expired, fmt.Sprintf("the credential of phone %s has expired or was revoked", p.Number))
		}
		return core.Outcome{}
	}
	if !s.subscribed(b.Number) {
		return core.Reject(core.NotFound, fmt.Sprintf("phone %q not found", b.Number))
	}
	m, r := s.sipGateways(strings.TrimPrefix(b.Number, gatewayPrefix))
	switch {
	case r != nil && !r.allowsFlow(&b.Flow):
		return core.Reject(core.WrongAddress, fmt.Sprintf("%s may not register from %s over %s", r.Subject(), b.Flow.Peer, b.Flow.Via))
	case r != nil:
	case len(m.Addrs) > 0 && !core.AnyContains(m.Addrs, b.Flow.Peer), s.WrongPort(m, b.Flow.Peer):
		return core.Reject(core.WrongAddress, fmt.Sprintf("%s may not register from %s", m.Subject(), b.Flow.Peer))
	default:
		if code := s.mayRegister(m.Account, b.Flow.Peer); code != core.OK {
			return core.Reject(code, fmt.Sprintf("%s of account %q may not register", m.Subject(), m.Account))
		}
	}
	return core.Outcome{}
}

// MayRegister reports whether the phone or gateway whose contacts are stored under a name may register over a flow.
func (s *State) MayRegister(name string, flow Flow) bool {
	return s.admitSubscriber(&PutBinding{Number: name, Flow: flow}).Code == core.OK
}

// allowsFlow reports whether the gateway's settings allow a registration over a flow.
func (g *RoutingGateway) allowsFlow(f *Flow) bool {
	return (len(g.Sources) == 0 || core.AnyContains(g.Sources, f.Peer)) && cmp.Or(g.Via, f.Via) == f.Via &&
		cmp.Or(g.Login.ServiceAddr, f.ServiceAddr) == f.ServiceAddr
}

// SIPContact returns the best contact at which a routing gateway that registers by SIP can be called now, or nil.
func (s *State) SIPContact(g *RoutingGateway) *Binding {
	for _, b := range s.Reachable(SubscriberName(g.Login.User)) {
		if g.allowsFlow(&b.Flow) { // the settings may have changed since the gateway registered
			return b
		}
	}
	return nil
}

// Unregistered reports whether a routing gateway has a dynamic address that is currently unknown.
func (s *State) Unregistered(g *RoutingGateway) bool {
	return g.Login.Dynamic && !g.Binding.Active() && (g.Protocol != SIP || s.SIPContact(g) == nil)
}

// AtContact returns the settings for a call to a routing gateway. It returns e itself unless the gateway registers by
// SIP, in which case it returns a copy that leads to the gateway's contact.
func (s *State) AtContact(g *RoutingGateway, e *Egress) *Egress {
	if !g.RegistersBySIP() {
		return e
	}
	if b := s.SIPContact(g); b != nil {
		e = new(*e)
		e.Addrs, e.Via, e.Path, e.Flow = []core.Addr{b.Flow.Peer}, b.Flow.Via, b.Path, b.Flow
		e.Registered, e.KeepUser = b.Contact, g.Login.KeepUser
	}
	return e
}

// MappingBinding returns the registration of a mapping gateway with this switch, in either protocol.
func (s *State) MappingBinding(g *MappingGateway) GatewayBinding {
	if g.RegistersBySIP() {
		if all := s.Reachable(SubscriberName(g.Access.User)); len(all) > 0 {
			return all[0].ofGateway()
		}
	}
	return g.Binding
}

// RoutingBinding returns the registration of a routing gateway with this switch, in either protocol.
func (s *State) RoutingBinding(g *RoutingGateway) GatewayBinding {
	if g.RegistersBySIP() {
		if b := s.SIPContact(g); b != nil {
			return b.ofGateway()
		}
	}
	return g.Binding
}

func (b *Binding) ofGateway() GatewayBinding {
	return GatewayBinding{
		Source: b.Flow.Peer, Port: b.Flow.Peer.Port, ServiceAddr: b.Flow.ServiceAddr, Product: b.UserAgent, Since: b.Since, Expires: b.Expires,
	}
}

// credentials hold the user name and the encrypted password with which a gateway registers by SIP. They are zero for a
// gateway that does not register.
type credentials struct {
	user   string
	secret Digests
}

func (g *MappingGateway) credentials() credentials {
	if g.RegistersBySIP() {
		return credentials{g.Access.User, g.Access.Digests}
	}
	return credentials{}
}

func (g *RoutingGateway) credentials() credentials {
	if g.RegistersBySIP() {
		return credentials{g.Login.User, Digests{Password: g.Login.Password}}
	}
	return credentials{}
}

// revokeMapping removes the contacts of a mapping gateway whose credentials change, unless they belong to a routing
// gateway.
func (s *State) revokeMapping(tx *core.Tx, old, next credentials) {
	if old != next && s.SIPRoutingGateway(SubscriberName(old.user)) == nil {
		s.unbindAll(tx, SubscriberName(old.user))
	}
}

// revokeRouting removes the contacts of a routing gateway whose credentials change. It also removes the contacts of a new
// user name, because they were registered without the routing gateway's password.
func (s *State) revokeRouting(tx *core.Tx, old, next credentials) {
	if old != next {
		s.unbindAll(tx, SubscriberName(old.user))
		s.unbindAll(tx, SubscriberName(next.user))
	}
}

// unbindAll removes all contacts of a phone or gateway.
func (s *State) unbindAll(tx *core.Tx, name string) {
	ids := slices.Clone(s.ix.bound[name])
	for _, id := range ids {
		s.unbind(tx, bindingKey{name, id})
	}
	if len(ids) > 0 {
		tx.Emit(core.Event{Kind: core.EventBinding, ID: name})
	}
}

// SubscriberAccount returns the account of the phone or gateway that registers under a name, or "" if there is none.
func (s *State) SubscriberAccount(name string) string {
	user, gateway := strings.CutPrefix(name, gatewayPrefix)
	switch p, m, r := s.phones.Get(name), s.mappings.Get(s.ix.logins[user]), s.routings.Get(s.ix.dynamic[user]); {
	case p != nil:
		return p.Account
	case gateway && m != nil:
		return m.Account
	case gateway && r != nil:
		return r.Account
	}
	return ""
}
