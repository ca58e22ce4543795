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
	"time"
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
	Since map[Kind]uint16
}

// Newest returns the newest supported feature level.
func (f Features) Newest() uint16 { return cmp.Or(f.Level, Level) }

// Time is log time, in microseconds since the Unix epoch (UTC). The leader stamps it on each log entry. It never
// decreases, and it is the only clock that the state machine uses.
type Time int64

// Std returns t as a time.Time in UTC, for display.
func (t Time) Std() time.Time { return time.UnixMicro(int64(t)).UTC() }

// Add returns t+d, at microsecond resolution.
func (t Time) Add(d time.Duration) Time { return t + Time(d.Microseconds()) }

// Sub returns t-u.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t-u) * time.Microsecond }

// NodeID is the name of a cluster member, as configured by [node] name.
type NodeID string

// CallID identifies a call in the cluster. It is a keyed hash of the ingress and the Call-ID, From tag, CSeq and top
// Via branch of the caller's INVITE, so a retransmission that reaches another node gets the same ID.
type CallID [16]byte

// Hash is a 128-bit hash, such as the sum over the canonical encodings of all records.
type Hash [16]byte

// Epoch counts the owners of a call. The node that starts the call has epoch 1, and each takeover adds one. A decision
// made under an older epoch is rejected.
type Epoch uint64

// Entry is one log entry: a batch of commands and the log time at which they are applied.
type Entry struct {
	At       Time
	Commands []Command
}

// Applied holds the output of applying one log entry.
type Applied struct {
	Index     uint64
	At        Time
	Results   []Result   // one for each command, in order
	CDRs      []CDR      // every node must store them; Seq has no gaps
	Transfers []Transfer // stored and numbered in the same way as CDRs
	Events    []Event    // changes that a node may need to act on
}
