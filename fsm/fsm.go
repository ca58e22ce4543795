// Package fsm implements the replicated state machine. Every decision that costs money or blocks a call is made here
// and nowhere else.
//
// [State] holds accounts and their balances, rate tables, gateways, number lists, the dynamic blacklist with its
// counters, system parameters, live calls with their reservations, the cluster's members and the feature level.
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
	"fmt"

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
	// Since holds the level that introduced each kind of command that was added after level 1. Such a command must
	// stay out of the log until its level is in force, because older programs cannot decode it.
	Since map[core.Kind]uint16
}

// Newest returns the newest supported feature level.
func (f Features) Newest() uint16 { return cmp.Or(f.Level, Level) }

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

// raiseLevel activates a feature level, provided that all members support it.
func (s *State) raiseLevel(b *RaiseFeatureLevel) core.Outcome {
	if b.Level < s.env.Head.Level {
		return core.Reject(core.Conflict, fmt.Sprintf("feature level %d is in force and cannot fall", s.env.Head.Level))
	}
	for _, m := range s.Members.List() {
		if m.Level < b.Level {
			return core.Reject(core.Conflict, fmt.Sprintf("node %s knows feature level %d", m.Node, m.Level))
		}
	}
	// This check must come after the check of the members, because its result depends on the binary and replicas may
	// run different binaries.
	if b.Level > s.supported {
		return core.Reject(core.Unsupported, fmt.Sprintf("feature level %d: this program knows %d", b.Level, s.supported))
	}
	s.env.Head.Level = b.Level
	return core.Outcome{}
}

// Result is the answer to one command.
type Result = calls.Result
