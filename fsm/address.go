package fsm

import (
	"cmp"
	"fmt"
	"slices"
)

// maxAddresses limits the service addresses in the cluster. It allows every member to configure the maximum number.
const maxAddresses = maxMembers * maxAddrs

// checkAddresses validates the service addresses in a node's configuration. It returns Invalid for a malformed entry,
// Conflict for an address that another node has configured, and Full if there would be too many.
func (s *State) checkAddresses(b *NodeUp) Result {
	if b.Witness && len(b.Addresses) > 0 {
		return invalid("addresses", "a witness serves none")
	}
	known := make(map[string]bool, len(b.Addresses))
	added := 0
	for _, a := range b.Addresses {
		switch a.Move {
		case "", MoveBind, MoveNetlink, MoveHook, MoveReinvite:
		default:
			return invalid("addresses", "move %q: bind, netlink, hook or reinvite", a.Move)
		}
		// Require the canonical form, so that each address has only one spelling.
		if ip, ok := parseIP(a.IP); !ok || string(appendIP(nil, ip)) != a.IP {
			return invalid("addresses", "%q is no IP address in its usual form", a.IP)
		}
		if known[a.IP] {
			return invalid("addresses", "%s is named twice", a.IP)
		}
		known[a.IP] = true
		if old := s.addresses.get(a.IP); old == nil {
			added++
		} else if old.Home != "" && old.Home != b.Node {
			return refuse(Conflict, fmt.Sprintf("address %s is in the configuration of node %s, too", a.IP, old.Home))
		}
	}
	if s.addresses.len()+added > maxAddresses {
		return refuse(Full, fmt.Sprintf("%d service addresses", maxAddresses))
	}
	return Result{}
}

// configure updates the service addresses to match the configuration of a node that is starting. An address that
// another node currently serves stays with that node until a HandOver returns it.
func (s *State) configure(b *NodeUp) {
	for _, own := range b.Addresses {
		a := s.addresses.edit(own.IP)
		if a == nil {
			a = s.addresses.put(own.IP, Address{IP: own.IP})
		}
		a.Home, a.Public, a.Move = b.Node, own.Public, own.Move
		if a.Move == "" {
			a.Move = MoveBind
		}
		if a.Owner == "" {
			s.serve(a, b.Node, b.Incarnation)
		}
	}
	configured := func(ip string) bool {
		return slices.ContainsFunc(b.Addresses, func(a ServiceAddress) bool { return a.IP == ip })
	}
	for _, ip := range s.addresses.keys() {
		a := s.addresses.get(ip)
		switch {
		case a.Owner == b.Node && a.Incarnation != b.Incarnation:
			s.serve(s.addresses.edit(ip), b.Node, b.Incarnation)
		case a.Home != b.Node:
			continue
		}
		if a.Home == b.Node && !configured(ip) {
			s.addresses.edit(ip).Home = ""
		}
	}
	s.sweepAddresses()
}

// serve assigns an address to an incarnation of a node, or to no node if n is empty, and increments the address's
// epoch.
func (s *State) serve(a *Address, n NodeID, incarnation uint64) {
	a.Owner, a.Incarnation, a.Since = n, incarnation, s.now
	a.Epoch++
	s.event(Event{Kind: EventAddress, ID: a.IP, Node: n})
}

// sweepAddresses removes service addresses that are in no node's configuration and carry no calls.
func (s *State) sweepAddresses() {
	var homeless []string
	s.addresses.each(func(ip string, a *Address) {
		if a.Home == "" {
			homeless = append(homeless, ip)
		}
	})
	if len(homeless) == 0 {
		return
	}
	carries := map[string]bool{}
	s.calls.each(func(_ CallID, c *Call) { carries[c.ServiceAddr] = true })
	slices.Sort(homeless)
	for _, ip := range homeless {
		if !carries[ip] {
			s.addresses.remove(ip)
			s.event(Event{Kind: EventAddress, ID: ip})
		}
	}
}

// addressesOf returns the sorted addresses that a node serves.
func (s *State) addressesOf(n NodeID) []string {
	var ips []string
	s.addresses.each(func(ip string, a *Address) {
		if a.Owner == n {
			ips = append(ips, ip)
		}
	})
	slices.Sort(ips)
	return ips
}

// handOver moves a service address and its calls to another node at the request of the current owner. Result.Count is
// the number of calls moved.
func (s *State) handOver(cmd *Command, b *HandOver) Result {
	a := s.addresses.get(b.IP)
	if a == nil {
		return refuse(NotFound, fmt.Sprintf("service address %q is not there", b.IP))
	}
	from, to := &cmd.Origin, s.members.get(b.To)
	switch {
	case to == nil:
		return refuse(NotFound, fmt.Sprintf("node %q is not a member", b.To))
	case b.To == from.Node:
		return invalid("to", "node %s has it", b.To)
	case !to.Up:
		return refuse(Conflict, fmt.Sprintf("node %s is down", b.To))
	case to.Witness:
		return refuse(Conflict, fmt.Sprintf("node %s is a witness", b.To))
	case to.Draining:
		return refuse(Conflict, fmt.Sprintf("node %s is draining", b.To))
	}
	served := a.Owner == from.Node && a.Incarnation == from.Incarnation
	// An address that cannot move may still be away from its home node, because it was movable earlier. It is allowed
	// to return home.
	moves := a.Move != MoveReinvite || served && b.To == a.Home
	if moves && !served {
		return refuse(StaleEpoch, a.served())
	}
	if moves {
		s.serve(s.addresses.edit(b.IP), to.Node, to.Incarnation)
	}
	n := s.move(from.Node, to, func(c *Call) bool { return c.ServiceAddr == b.IP })
	s.inheritOrphans(from.Node, to, b.IP)
	s.sweepAddresses()
	return Result{Count: uint64(n)}
}

// served describes the address's current owner for error messages.
func (a *Address) served() string {
	return fmt.Sprintf("address %s is served by %s since epoch %d", a.IP, cmp.Or(string(a.Owner), "nobody"), a.Epoch)
}
