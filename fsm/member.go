package fsm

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

// Address is the cluster's record of a service address. It is identified by its IP address, which calls store in the
// ServiceAddr field of [Call]. The owner of the address serves the calls on it.
type Address struct {
	IP          string
	Public      string
	Move        string
	Home        NodeID // node that configures it; if empty, it is removed after its last call
	Owner       NodeID // empty if no node owns the address
	Incarnation uint64 // incarnation of the owner
	Epoch       Epoch  // increases whenever Owner or Incarnation changes
	Since       Time   // when the current owner took over
}

// Member is the state machine's record of a node.
type Member struct {
	Node        NodeID
	Incarnation uint64
	Up          bool
	Witness     bool
	Level       uint16
	Version     string
	Addresses   []ServiceAddress // service addresses in the node's configuration
	Since       Time             // when Up last changed
	LastBeat    Time
	Low         uint64 // lower bound of the idempotency window
	Joined      Time   // time of the first NodeUp
	Draining    bool   // the node gets no new work; see SetDrain
	DrainBy     string // who requested the drain
	DrainReason string
	Unreachable []string // routing gateways that do not answer its OPTIONS, sorted
}

// FencingVote is a member's statement that it has not answered a silent incarnation for long enough that the
// incarnation's lease has expired, and that it will never answer that incarnation again. The vote counts only while the
// process that cast it is the member's current incarnation and is up.
type FencingVote struct {
	Node        NodeID
	Incarnation uint64
}

// Legs is a set of the legs of a call.
type Legs uint8

// The legs of a call.
const (
	LegA Legs = 1 << iota // to the caller
	LegB                  // to the callee
)

const bothLegs = LegA | LegB
