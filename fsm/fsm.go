// Package fsm implements the replicated state machine. Every decision that costs money or blocks a call is made here
// and nowhere else.
//
// The records and rules are in the domain packages below this directory: members, lists, rates, ledger, directory,
// fraud, calls, alarms, exports and access. A domain imports only domains that come before it in this list, and all of
// them build on packages core and table. This package combines the domains into a [State]. It encodes commands, applies
// each command only once, passes it to its domain, and writes snapshots.
//
// [State.Apply] takes one committed log [Entry] and returns the outcome. Apply handles every input and is
// deterministic: it uses no clock, no randomness and no I/O, and does not depend on map iteration order. The time comes
// from the log entry. A rejection is a result code rather than a Go error, because rejections are replicated too.
//
// Apply has no side effects. It returns CDRs, transfers and events in [Applied]. Package node compares what the state
// says a node owns with what the node actually serves, and acts on the difference.
//
// A command states a request or an observation, such as "this INVITE came from that address". It never carries a result
// that the sender computed from an older state.
package fsm

import (
	"cmp"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Level is the newest feature level that this program supports. A cluster starts at level 1. After the first release,
// any change to an outcome of Apply, whether a fix or a feature, takes effect only at a higher level.
const Level uint16 = 1

// Features describes what one version of the program can apply. The zero value describes this program. Tests use
// other values to run a later version beside it.
type Features struct {
	// Level is the newest supported feature level. Zero means [Level].
	Level uint16
	// Since overrides [core.Kind.Level] for some kinds of command.
	Since map[core.Kind]uint16
}

// Newest returns the newest supported feature level.
func (f Features) Newest() uint16 { return cmp.Or(f.Level, Level) }

// Requires returns the feature level that the cluster must have reached before a kind of command may be proposed.
func (f Features) Requires(k core.Kind) uint16 { return cmp.Or(f.Since[k], k.Level()) }

// Entry is one log entry: a batch of commands and the log time at which they are applied.
type Entry struct {
	At       core.Time
	Commands []core.Command
}

// Applied holds the output of applying one log entry.
type Applied struct {
	Index     uint64
	At        core.Time
	Results   []Result          // one for each command, in order
	CDRs      []calls.CDR       // every node must store them; Seq has no gaps
	Transfers []ledger.Transfer // stored and numbered in the same way as CDRs
	Events    []core.Event      // changes that a node may need to act on
}

// Result is the answer to one command.
type Result = calls.Result
