package core

import (
	"fmt"
	"slices"

	"tandem/cluster/wire"
)

// BranchID is the random identity of a [Branch]. Zero means none.
type BranchID uint64

// String returns the identity as 16 hexadecimal digits.
func (id BranchID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// WireBranchID encodes or decodes an identity.
func WireBranchID(c *wire.Codec, id *BranchID) { wire.Uint(c, id) }

// BranchCause says why a branch has begun.
type BranchCause uint8

// The causes of a branch.
const (
	BranchFirst    BranchCause = iota // the cluster has reached feature level 2
	BranchRestore                     // a restore from a backup, which succeeds the original
	BranchRecovery                    // a recovery from one node, which succeeds the original
	BranchCopy                        // a restore or recovery that leaves the original in service
	BranchRollback                    // the nodes' disks have returned to an earlier time
)

// String returns the name of the cause, such as "restore".
func (c BranchCause) String() string {
	return EnumName([]string{"first", "restore", "recovery", "copy", "rollback"}, int(c))
}

// Limits of the lists that describe branches.
const (
	MaxBranches = maxGenerations
	MaxReplaced = 16
)

// Branch is one unbroken run of the log. A new branch begins whenever a cluster continues from a state that another run
// of the log may have continued too (RULES.md, rule 19).
type Branch struct {
	ID, Parent BranchID
	Cause      BranchCause
	// At is the log time at which the branch has left its parent. Index, CDRs and Transfers are the last log index and the
	// last sequence numbers that it shares with the parent.
	At                     Time
	Index, CDRs, Transfers uint64
	// Replaces lists the branches that were still in use when an operator declared this branch as their successor.
	Replaces []BranchID
}

// Fields implements [Encodable].
func (b *Branch) Fields(c *wire.Codec) {
	WireBranchID(c, &b.ID)
	WireBranchID(c, &b.Parent)
	wire.Enum(c, &b.Cause, BranchRollback)
	wire.Int(c, &b.At)
	c.Uint(&b.Index)
	c.Uint(&b.CDRs)
	c.Uint(&b.Transfers)
	wire.Slice(c, &b.Replaces, MaxReplaced, WireBranchID)
	c.Extra().End()
}

// Ancestry lists a cluster's branch after all its ancestors, oldest first. It is empty at feature level 1.
type Ancestry []Branch

// Current returns the newest branch, or the zero Branch.
func (a Ancestry) Current() Branch {
	if len(a) == 0 {
		return Branch{}
	}
	return a[len(a)-1]
}

// Has reports whether a branch is the current branch or one of its ancestors.
func (a Ancestry) Has(id BranchID) bool {
	return slices.ContainsFunc(a, func(b Branch) bool { return b.ID == id })
}

// shared returns the number of branches that both ancestries begin with.
func (a Ancestry) shared(other Ancestry) (n int) {
	for n < min(len(a), len(other)) && a[n].ID == other[n].ID {
		n++
	}
	return n
}

// Fork returns the first branch with which either cluster has left their common log. It reports false if they have no
// common branch, or the same ancestry.
func (a Ancestry) Fork(other Ancestry) (Branch, bool) {
	n := a.shared(other)
	switch {
	case n == 0 || n == len(a) && n == len(other):
		return Branch{}, false
	case n == len(a) || n < len(other) && other[n].Index < a[n].Index:
		return other[n], true
	}
	return a[n], true
}

// Relation says what another cluster with the same identity is to this one.
type Relation uint8

// The relations between two clusters that do not share a log.
const (
	Rival       Relation = iota // neither is the declared successor of the other
	Successor                   // the other cluster has replaced this one
	Predecessor                 // this cluster has replaced the other one
	Copy                        // one of them is a copy
)

// String returns the name of the relation, such as "successor".
func (r Relation) String() string {
	return EnumName([]string{"rival", "successor", "predecessor", "copy"}, int(r))
}

// Relation returns what a cluster with the other ancestry is to this one. The clusters must not share a log.
func (a Ancestry) Relation(other Ancestry) Relation {
	n := a.shared(other)
	ours, theirs := a[n:], other[n:]
	switch replaced, replacing := theirs.replaces(a, ours), ours.replaces(other, theirs); {
	case slices.ContainsFunc(slices.Concat(ours, theirs), func(b Branch) bool { return b.Cause == BranchCopy }):
		return Copy
	case replaced && !replacing:
		return Successor
	case replacing && !replaced:
		return Predecessor
	}
	return Rival
}

// replaces reports whether the branches of a declare a cluster as replaced. That cluster has the ancestry old, and own
// is the part of it that a lacks. A rollback of the old cluster does not make it a new cluster.
func (a Ancestry) replaces(old, own Ancestry) bool {
	declared := func(b Branch) bool { return b.Cause != BranchRollback }
	if len(own) < len(old) && !slices.ContainsFunc(own, declared) {
		return slices.ContainsFunc(a, declared)
	}
	for _, b := range slices.Backward(old) {
		if slices.ContainsFunc(a, func(n Branch) bool { return slices.Contains(n.Replaces, b.ID) }) {
			return true
		}
		if declared(b) {
			break
		}
	}
	return false
}

// Duties is a set of the ways in which a cluster acts on the outside world.
type Duties uint8

// The duties that a copy or a replaced cluster does not perform.
const (
	DutyCalls         Duties = 1 << iota // accept new calls other than emergency calls
	DutyAddresses                        // open service addresses
	DutyBackup                           // write the continuous backup
	DutySinks                            // write to all other sinks, and delete from them
	DutyMail                             // send invoices, reports and all other mail to customers and users
	DutyAlarms                           // send alarms to the notification channels
	DutyRegistrations                    // register with carriers and gatekeepers
	AllDuties         Duties = 1<<iota - 1
)

var dutyNames = []string{"calls", "addresses", "backup", "sinks", "mail", "alarms", "registrations"}

// Names returns the names of the duties in the set.
func (d Duties) Names() []string {
	names := []string{}
	for i, name := range dutyNames {
		if d&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// DutyNamed returns the duty with the given name, or 0.
func DutyNamed(name string) Duties {
	if i := slices.Index(dutyNames, name); i >= 0 {
		return 1 << i
	}
	return 0
}

// Standing says which duties the cluster leaves to another cluster. Its slices are never modified in place.
type Standing struct {
	Off       Duties
	Successor BranchID   // the branch that has replaced this cluster
	Yielded   []string   // the successor's service addresses
	Overruled []BranchID // successors in spite of which an operator has resumed the cluster
}
