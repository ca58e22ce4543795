package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Branches returns the cluster's branch after its ancestors. The caller must not modify the list.
func (s *State) Branches() core.Ancestry { return s.env.Head.Branches }

// Standing returns what the cluster leaves to another cluster. The caller must not modify its slices.
func (s *State) Standing() core.Standing { return s.env.Head.Standing }

// Performs reports whether the cluster performs a duty. A copy and a replaced cluster leave some duties out.
func (s *State) Performs(d core.Duties) bool { return s.env.Head.Standing.Off&d == 0 }

// Generation returns the generation that is part of the serial numbers of new CDRs and transfers.
func (s *State) Generation() uint32 {
	if all := s.env.Head.Generations; len(all) > 0 {
		return all[len(all)-1].Number
	}
	return 1
}

// beginFirstBranch names the log when the feature level rises. The log time makes the identity unique.
func (s *State) beginFirstBranch() {
	seed := s.env.HashBody(&BeginBranch{ID: core.BranchID(s.env.Now), Parent: core.BranchID(s.env.Index)})
	s.appendBranch(core.Branch{ID: core.BranchID(binary.BigEndian.Uint64(seed[:]) | 1), Cause: core.BranchFirst})
}

func (s *State) appendBranch(b core.Branch) {
	h := &s.env.Head
	b.At, b.Index, b.CDRs, b.Transfers = s.env.Now, s.env.Index, h.CDRs, h.Transfers
	h.Branches = append(slices.Clip(h.Branches), b)
}

// BeginBranch starts a new branch of the log.
type BeginBranch struct {
	ID     core.BranchID // random
	Parent core.BranchID // must be the current branch
	Cause  core.BranchCause
	// Generation starts new serial numbers and pauses invoicing, if it is above [State.Generation].
	Generation uint32
	Replaces   []core.BranchID
	Awaited    []core.NodeID // the nodes that the cluster had before a restore or recovery
	Found      Rollback      // how a rollback was noticed; it needs a new Generation
}

// Kind returns [core.KindBeginBranch].
func (*BeginBranch) Kind() core.Kind { return core.KindBeginBranch }

// Fields implements [core.Encodable].
func (b *BeginBranch) Fields(c *wire.Codec) {
	core.WireBranchID(c, &b.ID)
	core.WireBranchID(c, &b.Parent)
	wire.Enum(c, &b.Cause, core.BranchRollback)
	c.U32(&b.Generation)
	wire.Slice(c, &b.Replaces, core.MaxReplaced, core.WireBranchID)
	wire.Slice(c, &b.Awaited, core.MaxMembers, core.WireNode)
	x := c.Extra()
	wire.Add(&x, 250, &b.Found, wireRollback)
	x.End()
}

func (s *State) beginBranch(b *BeginBranch) core.Outcome {
	h := &s.env.Head
	switch current := h.Branches.Current().ID; {
	case b.ID == 0 || b.Cause == core.BranchFirst:
		return core.Reject(core.Invalid, "a branch needs an identity and a cause")
	case b.ID == current:
		return core.Outcome{}
	case b.Parent != current || h.Branches.Has(b.ID):
		return core.Reject(core.Conflict, fmt.Sprintf("the cluster is on branch %s", current))
	case b.Found != (Rollback{}) && (b.Cause != core.BranchRollback || b.Generation <= s.Generation()):
		return core.Reject(core.Invalid, "a rollback needs its cause and a new generation")
	case len(h.Branches) == core.MaxBranches:
		return core.Reject(core.Full, core.ErrGenerations.Error())
	}
	if b.Generation > s.Generation() {
		if err := h.BeginGeneration(b.Generation); err != nil {
			return core.Reject(core.Full, err.Error())
		}
	}
	s.appendBranch(core.Branch{ID: b.ID, Parent: b.Parent, Cause: b.Cause, Replaces: b.Replaces})
	switch b.Cause {
	case core.BranchCopy:
		h.Standing, h.Awaited = core.Standing{Off: core.AllDuties &^ core.DutyCalls}, nil
	case core.BranchRestore, core.BranchRecovery:
		if h.Standing.Successor != 0 { // the branch of a copy keeps its duties off
			h.Standing = core.Standing{}
		}
		h.Awaited = slices.Compact(slices.Sorted(slices.Values(slices.Concat(h.Awaited, b.Awaited))))
		h.Awaited = h.Awaited[:min(len(h.Awaited), core.MaxMembers)]
	}
	if b.Found != (Rollback{}) {
		s.rollBack(b.Found)
	}
	s.History.Reindex(s.tx) // the catalogue gives the serial numbers to new segments
	return core.Outcome{}
}

// StandDown reports that a node has met the cluster's declared successor. The cluster then keeps its established calls
// and its data, but leaves new calls and everything that the outside world sees to the successor.
type StandDown struct {
	Successor core.BranchID
	Addresses []string // the successor's service addresses
}

// Kind returns [core.KindStandDown].
func (*StandDown) Kind() core.Kind { return core.KindStandDown }

// Fields implements [core.Encodable].
func (b *StandDown) Fields(c *wire.Codec) {
	core.WireBranchID(c, &b.Successor)
	wire.Slice(c, &b.Addresses, core.MaxMembers*core.MaxAddrs, core.WireName)
	c.Extra().End()
}

func (s *State) standDown(b *StandDown) core.Outcome {
	standing := &s.env.Head.Standing
	if b.Successor == 0 {
		return core.Reject(core.Invalid, "the successor needs an identity")
	}
	if slices.Contains(standing.Overruled, b.Successor) {
		return core.Outcome{}
	}
	standing.Off |= core.AllDuties &^ (core.DutyAddresses | core.DutyAlarms)
	standing.Successor, standing.Yielded = b.Successor, b.Addresses
	s.tx.Emit(core.Event{Kind: core.EventConfig})
	return core.Outcome{}
}

// ResumeDuties turns on duties of a copy, or all duties of a cluster that has stood down.
type ResumeDuties struct {
	Duties core.Duties
	// Successor must name the successor of a cluster that has stood down. The cluster ignores that successor from now on.
	Successor core.BranchID
}

// Kind returns [core.KindResumeDuties].
func (*ResumeDuties) Kind() core.Kind { return core.KindResumeDuties }

// Fields implements [core.Encodable].
func (b *ResumeDuties) Fields(c *wire.Codec) {
	wire.Enum(c, &b.Duties, core.AllDuties)
	core.WireBranchID(c, &b.Successor)
	c.Extra().End()
}

func (s *State) resumeDuties(b *ResumeDuties) core.Outcome {
	standing := &s.env.Head.Standing
	switch {
	case standing.Successor != 0 && b.Successor != standing.Successor:
		return core.Reject(core.Conflict, fmt.Sprintf("the cluster has been replaced by branch %s: name that branch to resume in spite of it", standing.Successor))
	case standing.Successor != 0 && b.Duties != core.AllDuties:
		return core.Invalidf("duties", "a cluster that has been replaced resumes all its duties at once")
	}
	if b.Successor != 0 && !slices.Contains(standing.Overruled, b.Successor) {
		kept := standing.Overruled[max(len(standing.Overruled)+1-core.MaxReplaced, 0):]
		standing.Overruled = append(slices.Clip(kept), b.Successor)
	}
	standing.Off, standing.Successor, standing.Yielded = standing.Off&^b.Duties, 0, nil
	s.tx.Emit(core.Event{Kind: core.EventConfig})
	return core.Outcome{}
}
