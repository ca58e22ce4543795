package members

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Values of the Move setting, which says how a service address moves to the node that takes it over.
const (
	MoveBind     = "bind"     // default; every node can bind the address, as in 127/8
	MoveNetlink  = "netlink"  // the node adds the address to its interface and announces it
	MoveHook     = "hook"     // a program supplied by the operator moves the address
	MoveReinvite = "reinvite" // cannot move; the failover target re-invites from its own address
)

// ServiceAddress is a service address as given in a node's configuration.
type ServiceAddress struct {
	IP     string
	Public string // address advertised in Contact and SDP; empty means IP
	Move   string // a Move constant; empty means MoveBind
}

// Fields implements [core.Encodable].
func (a *ServiceAddress) Fields(c *wire.Codec) {
	core.WireName(c, &a.IP)
	core.WireName(c, &a.Public)
	core.WireName(c, &a.Move)
	c.Extra().End()
}

// Address is the cluster's record of a service address. It is identified by its IP address, which calls store in the
// ServiceAddr field of calls.Call. The owner of the address serves the calls on it.
type Address struct {
	IP          string
	Public      string
	Move        string
	Home        core.NodeID // node that configures it; if empty, it is removed after its last call
	Owner       core.NodeID // empty if no node owns the address
	Incarnation uint64      // incarnation of the owner
	Epoch       core.Epoch  // increases whenever Owner or Incarnation changes
	Since       core.Time   // when the current owner took over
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
	c.Extra().End()
}

// Member is the state machine's record of a node.
type Member struct {
	Node        core.NodeID
	Incarnation uint64
	Up          bool
	Witness     bool
	Level       uint16
	Version     string
	Addresses   []ServiceAddress // service addresses in the node's configuration
	Since       core.Time        // when Up last changed
	LastBeat    core.Time
	Low         uint64    // lower bound of the idempotency window
	Joined      core.Time // time of the first NodeUp
	Draining    bool      // the node gets no new work; see SetDrain
	DrainBy     string    // who requested the drain
	DrainReason string
	Unreachable []string // routing gateways that do not answer its OPTIONS, sorted
}

// Fields implements [core.Encodable].
func (m *Member) Fields(c *wire.Codec) {
	core.WireNode(c, &m.Node)
	c.Uint(&m.Incarnation)
	c.Bool(&m.Up)
	c.Bool(&m.Witness)
	c.U16(&m.Level)
	core.WireName(c, &m.Version)
	wire.Slice(c, &m.Addresses, core.MaxAddrs, core.WireEach[ServiceAddress])
	wire.Int(c, &m.Since)
	wire.Int(c, &m.LastBeat)
	c.Uint(&m.Low)
	wire.Int(c, &m.Joined)
	c.Bool(&m.Draining)
	core.WireName(c, &m.DrainBy)
	core.WireMemo(c, &m.DrainReason)
	x := c.Extra()
	wire.AddSlice(&x, 1, &m.Unreachable, MaxUnreachable, core.WireName)
	x.End()
}

// FencingVote is a member's statement that it has not answered a silent incarnation for long enough that the
// incarnation's lease has expired, and that it will never answer that incarnation again. The vote counts only while the
// process that cast it is the member's current incarnation and is up.
type FencingVote struct {
	Node        core.NodeID
	Incarnation uint64
}

// Fields implements [core.Encodable].
func (p *FencingVote) Fields(c *wire.Codec) {
	core.WireNode(c, &p.Node)
	c.Uint(&p.Incarnation)
	c.Extra().End()
}

// Calls is what package members needs from the live calls, which are in a higher package.
type Calls interface {
	// CountOwned returns the number of live calls that a node owns.
	CountOwned(core.NodeID) int
	// UsedAddresses returns the set of service addresses that carry live calls.
	UsedAddresses() map[string]bool
	// Move gives a node's calls on one service address to another member, or all its calls if the address is empty.
	// It returns the number of calls that moved.
	Move(tx *core.Tx, from core.NodeID, to *Member, address string) int
}

// MaxUnreachable limits the gateways that a calls.Beat can report. Any further gateways are treated as reachable.
const MaxUnreachable = 1024
