package members

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Values of the Move setting, which says how a service address moves to the node that takes it over.
const (
	MoveBind     = "bind"     // default; every node can bind the address, such as 127.0.0.2
	MoveNetlink  = "netlink"  // the node adds the address to its interface and announces it
	MoveHook     = "hook"     // a program supplied by the operator moves the address
	MoveBGP      = "bgp"      // the owner announces a host route
	MoveAWS      = "aws"      // the owner associates an Elastic IP with its instance
	MoveHetzner  = "hetzner"  // the owner assigns a floating IP to its server
	MoveReinvite = "reinvite" // the address does not move; the new owner re-INVITEs the calls to its own address
)

// ServiceAddress is an IP address on which the cluster serves calls, as given in a node's configuration.
type ServiceAddress struct {
	IP       string
	Public   string // address advertised in Contact and SDP; empty means IP
	Move     string // a Move constant; empty means MoveBind
	Networks string // the networks that the address reaches without NAT, in CIDR notation and separated by spaces
}

// Fields implements [core.Encodable].
func (a *ServiceAddress) Fields(c *wire.Codec) {
	core.WireName(c, &a.IP)
	core.WireName(c, &a.Public)
	core.WireName(c, &a.Move)
	x := c.Extra()
	wire.Add(&x, 1, &a.Networks, wireNetworks)
	x.End()
}

// MaxNetworks is the maximum number of networks of one service address.
const MaxNetworks = 32

func wireNetworks(c *wire.Codec, s *string) {
	c.String(s, MaxNetworks*len("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff/128 "))
}

// Address is the cluster's record of a service address. Its key is the IP address, which each call records in
// calls.Call.ServiceAddr. The node that owns the address serves all calls on that address.
type Address struct {
	IP          string
	Public      string
	Move        string
	Home        core.NodeID // the node configured with the address; empty: delete it after its last call
	Owner       core.NodeID // empty if no node owns the address
	Incarnation uint64      // incarnation of the owner
	Epoch       core.Epoch  // increases whenever Owner or Incarnation changes
	Since       core.Time   // when the current owner took over
	Assigned    bool        // an operator set Home to a node whose configuration does not list the address
	Networks    string      // see ServiceAddress
	Rank        uint8       // position in the configuration, from 1; 0 if the address is in no group. See [State.Together].
}

// Fields implements [core.Encodable].
func (a *Address) Fields(c *wire.Codec) {
	core.WireName(c, &a.IP)
	core.WireName(c, &a.Public)
	core.WireName(c, &a.Move)
	core.WireNode(c, &a.Home)
	core.WireNode(c, &a.Owner)
	c.Uint(&a.Incarnation)
	wire.Uint(c, &a.Epoch)
	wire.Int(c, &a.Since)
	x := c.Extra()
	wire.Add(&x, 1, &a.Assigned, (*wire.Codec).Bool)
	wire.Add(&x, 2, &a.Rank, (*wire.Codec).U8)
	wire.Add(&x, 3, &a.Networks, wireNetworks)
	x.End()
}

// DescribeOwner describes the address's current owner for error messages.
func (a *Address) DescribeOwner() string {
	return fmt.Sprintf("address %s is served by %s since epoch %d", a.IP, cmp.Or(string(a.Owner), "nobody"), a.Epoch)
}

// maxAddresses limits the service addresses in the cluster. It allows every member to configure the maximum number.
const maxAddresses = core.MaxMembers * core.MaxAddrs

// checkAddresses validates the service addresses in a node's configuration. It returns Invalid for a malformed entry,
// Conflict for an address that another node has configured, and Full if there would be too many.
func (s *State) checkAddresses(b *NodeUp) core.Outcome {
	if b.Witness && len(b.Addresses) > 0 {
		return core.Invalidf("addresses", "a witness cannot have service addresses")
	}
	known := make(map[string]bool, len(b.Addresses))
	added := 0
	for _, a := range b.Addresses {
		switch a.Move {
		case "", MoveBind, MoveNetlink, MoveHook, MoveBGP, MoveAWS, MoveHetzner, MoveReinvite:
		default:
			return core.Invalidf("addresses", "unknown move method %q: use bind, netlink, bgp, aws, hetzner, hook or reinvite", a.Move)
		}
		// Require the canonical form, so that each address has only one spelling.
		if ip, ok := core.ParseIP(a.IP); !ok || string(core.AppendIP(nil, ip)) != a.IP {
			return core.Invalidf("addresses", "%q is not an IP address in canonical form", a.IP)
		}
		if known[a.IP] {
			return core.Invalidf("addresses", "%s is listed twice", a.IP)
		}
		known[a.IP] = true
		if old := s.addresses.Get(a.IP); old == nil {
			added++
		} else if old.Home != b.Node && s.claimed(old) {
			return core.Reject(core.Conflict, fmt.Sprintf("address %s is also in the configuration of node %s", a.IP, old.Home))
		}
	}
	if s.addresses.Len()+added > maxAddresses {
		return core.Reject(core.Full, fmt.Sprintf("a cluster can have at most %d service addresses", maxAddresses))
	}
	return core.Outcome{}
}

// configure updates the service addresses to match the configuration of a node that is starting. An address that
// another node currently serves stays with that node until a HandOver returns it.
func (s *State) configure(tx *core.Tx, b *NodeUp) {
	for i, own := range b.Addresses {
		a := s.addresses.Edit(own.IP)
		if a == nil {
			a = s.addresses.Put(own.IP, Address{IP: own.IP})
		}
		a.Home, a.Public, a.Move, a.Assigned = b.Node, own.Public, own.Move, false
		a.Networks, a.Rank = own.Networks, 0
		if grouped(own, b.Addresses) {
			a.Rank = uint8(i + 1)
		}
		if a.Move == "" {
			a.Move = MoveBind
		}
		if a.Owner == "" {
			s.serve(tx, a, b.Node, b.Incarnation)
		}
	}
	configured := func(ip string) bool {
		return slices.ContainsFunc(b.Addresses, func(a ServiceAddress) bool { return a.IP == ip })
	}
	for _, ip := range s.addresses.Keys() {
		a := s.addresses.Get(ip)
		switch {
		case a.Owner == b.Node && a.Incarnation != b.Incarnation:
			s.serve(tx, s.addresses.Edit(ip), b.Node, b.Incarnation)
		case a.Home != b.Node:
			continue
		}
		if a.Home == b.Node && !a.Assigned && !configured(ip) {
			a = s.addresses.Edit(ip)
			a.Home, a.Rank = "", 0
		}
	}
	s.sweepAddresses(tx)
}

// serve assigns an address to a running process (incarnation) of node n, or to no node if n is empty. It increments the
// address's epoch, which counts the changes of owner.
func (s *State) serve(tx *core.Tx, a *Address, n core.NodeID, incarnation uint64) {
	a.Owner, a.Incarnation, a.Since = n, incarnation, s.env.Now
	a.Epoch++
	tx.Emit(core.Event{Kind: core.EventAddress, ID: a.IP, Node: n})
}

// sweepAddresses removes service addresses that are in no node's configuration and carry no calls.
func (s *State) sweepAddresses(tx *core.Tx) {
	var homeless []string
	s.addresses.Each(func(ip string, a *Address) {
		if a.Home == "" {
			homeless = append(homeless, ip)
		}
	})
	if len(homeless) == 0 {
		return
	}
	carries := s.usedAddresses()
	slices.Sort(homeless)
	for _, ip := range homeless {
		if !carries[ip] {
			s.addresses.Remove(ip)
			tx.Emit(core.Event{Kind: core.EventAddress, ID: ip})
		}
	}
}

// addressesOf returns the sorted addresses that a node serves.
func (s *State) addressesOf(n core.NodeID) []string {
	var ips []string
	s.addresses.Each(func(ip string, a *Address) {
		if a.Owner == n {
			ips = append(ips, ip)
		}
	})
	slices.Sort(ips)
	return ips
}

// HandOver moves a service address and its calls to another node. The node that owns the address (Command.Origin) first
// stops serving the calls and then proposes this command. If the address cannot move between hosts, the other node
// takes over only the calls. Result.Count is the number of calls moved.
type HandOver struct {
	IP string
	To core.NodeID
	// Failed means that the owner could not take the address. A draining node then accepts it too.
	Failed bool
}

// Kind returns [core.KindHandOver].
func (*HandOver) Kind() core.Kind { return core.KindHandOver }

// Fields implements [core.Encodable].
func (b *HandOver) Fields(c *wire.Codec) {
	core.WireName(c, &b.IP)
	core.WireNode(c, &b.To)
	c.Bool(&b.Failed)
	c.Extra().End()
}

// HandOver moves a service address and its calls to another node at the request of the current owner. The addresses
// of [State.Together] move in the same step. Result.Count is the number of calls moved.
func (s *State) HandOver(tx *core.Tx, cmd *core.Command, b *HandOver) core.Outcome {
	a := s.addresses.Get(b.IP)
	if a == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("service address %q not found", b.IP))
	}
	from, to := &cmd.Origin, s.members.Get(b.To)
	switch {
	case to == nil:
		return core.Reject(core.NotFound, fmt.Sprintf("node %q is not a member", b.To))
	case b.To == from.Node:
		return core.Invalidf("to", "node %s already has this address", b.To)
	case !to.Up:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s is down", b.To))
	case to.Witness:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s is a witness", b.To))
	case to.Draining && (!b.Failed || to.Unverified):
		return core.Reject(core.Conflict, fmt.Sprintf("node %s is draining", b.To))
	}
	served := a.Owner == from.Node && a.Incarnation == from.Incarnation
	// With MoveReinvite, only the calls move to the other node, and the address normally stays. The exception is a
	// return to the address's home node: the address may have left that node while it still had another Move setting.
	moves := a.Move != MoveReinvite || served && b.To == a.Home
	if moves && !served {
		return core.Reject(core.StaleEpoch, a.DescribeOwner())
	}
	n := 0
	for _, ip := range s.Together(b.IP) {
		if moves {
			s.serve(tx, s.addresses.Edit(ip), to.Node, to.Incarnation)
		}
		n += s.calls.Move(tx, from.Node, to, ip)
	}
	s.sweepAddresses(tx)
	return core.Outcome{Count: uint64(n)}
}

// AddressToCallFrom picks the service address for an originated call, or returns nil if there is none. It prefers IPv4,
// which most gateways support, and then an address of the node that received the request.
func (s *State) AddressToCallFrom(asked core.NodeID) (best *Address) {
	bestScore := 0
	for _, ip := range s.addresses.Keys() {
		a := s.addresses.Get(ip)
		if m := s.members.Get(a.Owner); m == nil || !m.Up || m.Draining || a.Home == "" {
			continue
		}
		score := 1
		if !strings.Contains(ip, ":") {
			score += 2
		}
		if a.Owner == asked {
			score++
		}
		if score > bestScore {
			best, bestScore = a, score
		}
	}
	return best
}

// Address returns the service address with the given IP and reports whether it exists.
func (s *State) Address(ip string) (Address, bool) { return table.Copy(s.addresses, ip) }

// Addresses returns all service addresses, sorted by their IP strings.
func (s *State) Addresses() []Address { return s.addresses.Page(nil, maxAddresses, nil) }

// OwnedAddresses returns the service addresses that the given incarnation of node n must serve, sorted by their IP
// strings.
func (s *State) OwnedAddresses(n core.NodeID, incarnation uint64) []Address {
	return s.addresses.Page(nil, maxAddresses, func(a *Address) bool {
		return a.Owner == n && a.Incarnation == incarnation
	})
}

// FindAddress returns the stored address, or nil. The caller must not change the address or keep the pointer after the
// current log entry has been applied.
func (s *State) FindAddress(id string) *Address { return s.addresses.Get(id) }
