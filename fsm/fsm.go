// Package fsm implements the replicated state machine. Every decision that costs money or blocks a call is made here
// and nowhere else.
//
// The records and rules are in the domain packages below this directory, such as members, ledger and calls.
// ARCHITECTURE.md lists all domains in the order in which they may import each other, and all of them build on packages
// core and table. This package combines the domains into a [State]. It encodes commands, applies each command only
// once, passes it to its domain, and writes snapshots.
//
// [State.Apply] takes one committed log [Entry] and returns the outcome. Apply handles every input and is
// deterministic: it uses no clock, no randomness and no I/O, and does not depend on map iteration order. The time comes
// from the log entry. A rejection is a result code rather than a Go error, because rejections are replicated too.
//
// Apply has no side effects. It returns CDRs, transfers and events in [Applied]. Package node compares the calls and
// addresses that the state assigns to a node with those that the node actually serves, and corrects any difference.
//
// A command states a request or an observation, such as "this INVITE came from that address". It never carries a result
// that the sender computed from an older state.
package fsm

import (
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Entry is one log entry: a batch of commands and the log time at which they are applied.
type Entry struct {
	At       core.Time
	Commands []core.Command
	Skip     []string // the steps that have panicked on all replicas and are left out; see [core.Step]
}

// Applied holds the output of applying one log entry.
type Applied struct {
	Index     uint64
	At        core.Time
	Results   []Result          // one for each command, in order
	CDRs      []calls.CDR       // every node must store them; Seq has no gaps
	Transfers []ledger.Transfer // stored and numbered in the same way as CDRs
	Changes   []access.Audited  // additions to the audit trail; stored and numbered in the same way as CDRs
	Events    []core.Event      // changes that a node may need to act on
}

// Result is the answer to one command.
type Result = calls.Result
