package members

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Member is the state machine's record of a node.
type Member struct {
	Node          core.NodeID
	Incarnation   uint64
	Up            bool
	Witness       bool
	Level         uint16
	Version       string
	Addresses     []ServiceAddress // service addresses in the node's configuration
	Since         core.Time        // when Up last changed
	LastBeat      core.Time
	Low           uint64    // lowest command sequence number whose result is kept for retries
	Joined        core.Time // time of the first NodeUp
	Draining      bool      // the node gets no new work; see SetDrain
	DrainBy       string    // who requested the drain
	DrainReason   string
	Unreachable   []string // routing gateways that do not answer the node's OPTIONS requests, sorted
	Zone          string   // the room, rack or zone in the node's configuration
	DrainPersists bool     // the drain continues after a restart
	Unverified    bool     // the node has restarted during a persistent drain, and rejects new calls

	// The log index of the node's latest [NodeUp], and the sequence numbers of the last CDR and transfer before it.
	StartIndex, StartCDRs, StartTransfers uint64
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
	wire.Add(&x, 230, &m.Zone, core.WireName)
	wire.Add(&x, 231, &m.DrainPersists, (*wire.Codec).Bool)
	wire.Add(&x, 232, &m.Unverified, (*wire.Codec).Bool)
	wire.Add(&x, 250, &m.StartIndex, (*wire.Codec).Uint)
	wire.Add(&x, 251, &m.StartCDRs, (*wire.Codec).Uint)
	wire.Add(&x, 252, &m.StartTransfers, (*wire.Codec).Uint)
	x.End()
}

// MaxUnreachable limits how many unreachable gateways a node can report in one heartbeat (calls.Beat). Any further
// gateways are treated as reachable.
const MaxUnreachable = 1024

// Count returns the number of members, whether they are up or down.
func (s *State) Count() int { return s.members.Len() }

// Member returns the record of a node and reports whether it exists.
func (s *State) Member(id core.NodeID) (Member, bool) { return table.Copy(s.members, id) }

// InCharge returns the node that runs cluster-wide tasks such as alarms and scheduled mail, or "" if there is none.
// This is normally the leader. A witness node only stores the log and votes. It has no encryption keys and no CDRs, so
// it cannot run these tasks. While a witness is the leader, InCharge returns the first node by name that is up and is
// not a witness.
func (s *State) InCharge(leader core.NodeID) core.NodeID {
	if m := s.members.Get(leader); m == nil || !m.Witness {
		return leader
	}
	for _, m := range s.List() {
		if m.Up && !m.Witness {
			return m.Node
		}
	}
	return ""
}

// List returns all members, whether they are up or down, sorted by name.
func (s *State) List() []Member { return s.members.Page(nil, core.MaxMembers, nil) }

// EachMember calls f for every member, in no particular order. f must not modify or retain its
// argument.
func (s *State) EachMember(f func(*Member)) {
	s.members.Each(func(_ core.NodeID, m *Member) { f(m) })
}

// FullNodeAfter returns the next node after n, in name order and wrapping around, that is up and is not a witness. It
// returns "" if there is none.
func (s *State) FullNodeAfter(n core.NodeID) (first core.NodeID) {
	for _, m := range s.List() {
		switch {
		case !m.Up || m.Witness:
		case m.Node > n:
			return m.Node
		case first == "":
			first = m.Node
		}
	}
	return first
}

// FindMember returns the stored member, or nil. The caller must not change the member or keep the pointer after the
// current log entry has been applied.
func (s *State) FindMember(id core.NodeID) *Member { return s.members.Get(id) }

// EditMember returns the stored member for modification in place, or nil.
func (s *State) EditMember(_ *core.Tx, id core.NodeID) *Member { return s.members.Edit(id) }
