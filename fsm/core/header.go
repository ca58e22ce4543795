package core

import (
	"time"

	"tandem/cluster/wire"
)

// Header holds the global counters and keys of the replicated state. It is the only record that is not in a table.
type Header struct {
	HashKey   [16]byte
	At        Time // log time of the last entry
	Level     uint16
	CDRs      uint64 // sequence number of the last CDR
	Transfers uint64
	Link      Hash  // hash chain link of the last CDR
	Horizon   int32 // first UTC day whose records are still kept
	Forgotten Hash  // hash chain link of the last CDR before Horizon
	// Generations lists the cluster's generations, oldest first, except for the original one. A new generation begins
	// when the cluster is recovered. The slice is never modified in place.
	Generations []generation
	// Removals lists the removed nodes that may not rejoin, sorted by name. The slice is never modified in place.
	Removals []Removal
	Changes  uint64        // sequence number of the last change in the audit trail
	Calls    uint64        // total number of calls ever started
	Leap     time.Duration // how far an operator last advanced log time
	LeapTo   Time          // log time immediately after an operator last advanced it
	// LastErasedCall is when the last call ended whose customer has been erased.
	LastErasedCall Time
	Voters         Voters

	ReplacedBindings uint64 // number of SIP registrations that were replaced
	InvoicesPaused   bool   // the cluster was restored, and no operator has confirmed the next invoice numbers yet
	RaisedAt         uint64 // index of the log entry that has activated Level

	Branches Ancestry // never modified in place
	Standing Standing
	// Awaited lists the nodes that the cluster had before a restore or recovery, and that have not returned, sorted by
	// name. The slice is never modified in place.
	Awaited []NodeID
}

// Voters lists the nodes that grant leases and cast fencing votes (RULES.md, rule 23).
type Voters struct {
	Names    []NodeID // sorted; the slice is never modified in place
	Version  uint64   // rises with each change of Names
	Changing bool     // a node may still hold a lease from the previous voters
}

// Fields implements [Encodable].
func (h *Header) Fields(c *wire.Codec) {
	c.Fixed(h.HashKey[:])
	wire.Int(c, &h.At)
	c.U16(&h.Level)
	c.Uint(&h.CDRs)
	c.Uint(&h.Transfers)
	c.Fixed(h.Link[:])
	WireInt32(c, &h.Horizon)
	c.Fixed(h.Forgotten[:])
	wire.Slice(c, &h.Generations, maxGenerations, WireEach)
	x := c.Extra()
	wire.AddSlice(&x, 1, &h.Removals, MaxRemovals, WireEach[Removal])
	wire.Add(&x, 2, &h.Changes, (*wire.Codec).Uint)
	wire.Add(&x, 3, &h.Calls, (*wire.Codec).Uint)
	wire.Add(&x, 10, &h.Leap, wire.Int)
	wire.Add(&x, 11, &h.LeapTo, wire.Int)
	wire.Add(&x, 12, &h.LastErasedCall, wire.Int)
	wire.Add(&x, 30, &h.ReplacedBindings, (*wire.Codec).Uint)
	wire.Add(&x, 45, &h.InvoicesPaused, (*wire.Codec).Bool)
	wire.AddSlice(&x, 230, &h.Voters.Names, MaxMembers, WireNode)
	wire.Add(&x, 231, &h.Voters.Version, (*wire.Codec).Uint)
	wire.Add(&x, 232, &h.Voters.Changing, (*wire.Codec).Bool)
	wire.Add(&x, 233, &h.RaisedAt, (*wire.Codec).Uint)
	wire.AddSlice(&x, 240, (*[]Branch)(&h.Branches), MaxBranches, WireEach[Branch])
	wire.Add(&x, 241, &h.Standing.Off, func(c *wire.Codec, d *Duties) { wire.Enum(c, d, AllDuties) })
	wire.Add(&x, 242, &h.Standing.Successor, WireBranchID)
	wire.AddSlice(&x, 243, &h.Standing.Yielded, MaxMembers*MaxAddrs, WireName)
	wire.AddSlice(&x, 244, &h.Standing.Overruled, MaxReplaced, WireBranchID)
	wire.AddSlice(&x, 245, &h.Awaited, MaxMembers, WireNode)
	x.End()
}

// MaxRemovals is the maximum number of removed node names that the state records.
const MaxRemovals = 1000

// Removal records a node that was removed from the cluster. The node's certificate is still valid and could be
// recovered from its disk, so no node may join under its name until an operator admits it again.
type Removal struct {
	Node NodeID
	At   Time
}

// Fields implements [Encodable].
func (r *Removal) Fields(c *wire.Codec) {
	WireNode(c, &r.Node)
	wire.Int(c, &r.At)
	c.Extra().End()
}
