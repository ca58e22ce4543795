package view

import (
	"cmp"
	"net"
	"strconv"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/client"
)

// NoteOwners fills in part of the cluster status. It counts calls, non-voting nodes and zones. It also lists the nodes
// that are down or draining, and the service addresses that are not on their home node.
func NoteOwners(out *client.Status, st *fsm.State) {
	for _, m := range st.Members.List() {
		n := Node(st, &m)
		if !n.Voter {
			out.NonVoters++
			if m.Up {
				out.NonVotersUp++
			}
		}
		switch {
		case !m.Up:
			out.Down = append(out.Down, n.Node)
			out.Waiting += n.Calls
			continue
		case m.Draining:
			out.Draining = append(out.Draining, n)
		}
		out.Calls += n.Calls
	}
	for _, a := range st.Members.Addresses() {
		if a.Owner != a.Home {
			out.Away = append(out.Away, Address(&a))
		}
	}
	if zones := st.Members.Zones(); len(zones) > 0 && zones[len(zones)-1].Name != "" {
		for _, z := range zones {
			out.Zones = append(out.Zones, client.Zone{Zone: z.Name, Nodes: z.Nodes, Up: z.Up, Voters: z.Voters})
		}
	}
}

// Node converts a cluster member to its API representation.
func Node(st *fsm.State, m *members.Member) client.Node {
	n := client.Node{
		Node: string(m.Node), Up: m.Up, Since: Time(m.Since), Witness: m.Witness, Incarnation: m.Incarnation,
		Version: m.Version, Level: m.Level, Calls: st.Calls.CountOwnedCalls(m.Node, m.Incarnation), Addresses: []client.ServiceAddress{},
		Draining: m.Draining, DrainBy: m.DrainBy, DrainReason: m.DrainReason, Voter: st.Members.Votes(m.Node), Zone: m.Zone,
	}
	movable := 0
	for _, a := range st.Members.OwnedAddresses(m.Node, m.Incarnation) {
		n.Addresses = append(n.Addresses, Address(&a))
		if a.Move != members.MoveReinvite {
			movable++
		}
	}
	n.Drained = n.Draining && n.Calls == 0 && movable == 0
	return n
}

// Address converts a service address to its API representation.
func Address(a *members.Address) client.ServiceAddress {
	return client.ServiceAddress{
		IP: a.IP, Public: a.Public, Move: cmp.Or(a.Move, members.MoveBind), Home: string(a.Home), Owner: string(a.Owner),
		Epoch: uint64(a.Epoch), Since: Time(a.Since),
	}
}

// parameterKinds returns the names of the kinds of system parameters, indexed by the value of the kind's constant.
func parameterKinds() []string {
	return []string{"", "flag", "count", "time", "money", "choice", "lengths", "networks", "zone", "name", "order", "text"}
}

// Parameter converts a system parameter to its API representation, including its current value.
func Parameter(st *fsm.State, p *core.Parameter) client.Parameter {
	usual := st.ParameterDefault(p)
	value, set := st.ParameterValue(p.Name)
	if !set {
		value = usual
	}
	return client.Parameter{
		Name: p.Name, Value: value, Default: usual, Changed: value != usual, VOSDefault: p.VOSDefault, Group: p.Group,
		Kind: nameOf(parameterKinds(), int(p.Kind)), Unit: p.Unit, Range: p.Range(), About: p.About, Aliases: p.Aliases,
		Label: p.Label, Example: p.Example, Level: string(p.Level), Choices: p.Choices,
		Provisional: !set && st.DefaultIsProvisional(p),
	}
}

// Servers returns the public service addresses with the given port, as in "203.0.113.1:5060".
func Servers(st *fsm.State, port uint16) (servers []string) {
	for _, a := range st.Members.Addresses() {
		servers = append(servers, net.JoinHostPort(cmp.Or(a.Public, a.IP), strconv.Itoa(int(port))))
	}
	return servers
}
