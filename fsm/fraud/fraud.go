// Package fraud owns the dynamic blacklist and the fraud rules, with their counters and incidents. Package calls
// reports each call to [State] and acts on the verdict; this package never ends a call itself.
//
// The dynamic blacklist has three rules: too many attempts by a caller in a sliding window (malicious), too many
// consecutive calls that a callee did not answer (no answer), and too many concurrent calls by a caller (concurrent).
// Counts are exact and use log time. A rule trips when the count reaches its limit, and the attempt that trips it is
// rejected.
//
// A [Window] is immutable. Counting an event returns a new Window, so a snapshot can keep reading the old one. [State]
// stores windows and blacklist entries as separate records. The eviction order ([Tracker]) and the counts
// of concurrent calls ([Live]) are not part of the replicated state; they are derived from the records.
//
// Toll fraud can change its caller and callee numbers at will, so it is detected per customer. A customer's [Activity]
// is checked against [Limits], either for live calls or in a [Replay] of past calls.
package fraud

import (
	"cmp"
	"math"
	"strings"
	"time"
)

// Limits on the stored windows (RULES.md, rule 9). A [Window] holds the recent events of one number, and counts are
// exact as long as all windows fit. When a limit is reached, the account with the most windows loses its least recently
// used window, so a flood of random callers evicts only the windows of its own account. The evicted count is passed to
// [Windows.Spill], which adds it to an approximate counter ([SketchPage]).
const (
	// MaxWindows is the maximum number of windows in one list.
	MaxWindows = 200_000
	// MaxEvents is the maximum number of event times in all windows of one list.
	MaxEvents = 2_000_000
	// MaxLimit is the highest limit that a rule can have, and the maximum number of events in a window.
	MaxLimit = 1000
)

// Key identifies a window.
type Key struct {
	List    uint8  // a BlacklistKind
	Scope   string // routing gateway; empty: the whole cluster
	Account string // the calling account; empty: all accounts together
	Number  string
}

// Compare orders keys by list, scope, account and number.
func (k Key) Compare(l Key) int {
	return cmp.Or(
		cmp.Compare(k.List, l.List),
		strings.Compare(k.Scope, l.Scope),
		strings.Compare(k.Account, l.Account),
		strings.Compare(k.Number, l.Number),
	)
}

// Rule is the threshold at which a number is added to a list.
type Rule struct {
	Limit   uint32        // count that trips the rule, at most MaxLimit; 0: off
	Within  time.Duration // length of the sliding window; 0: events count until they are reset
	Spilled uint32        // additional events for the number being checked, taken from the sketch
}

// Evidence records why a rule tripped: Count events occurred in the period Within, the first at First and the last at
// Last.
type Evidence struct {
	Limit, Count uint32
	Within       time.Duration
	First, Last  int64 // log time, microseconds
}

// Countable reports whether the dynamic blacklist counts the calls of a number. It ignores short, empty and anonymous
// numbers, because too many people share them (RULES.md, rule 9).
func Countable(number string) bool { return len(number) > shortest }

// shortest is a number of digits. The dynamic blacklist ignores numbers of this length or shorter.
const shortest = 3

// Windows is the storage for the windows that a [Tracker] counts in.
type Windows interface {
	// Window returns the window for a key and reports whether it exists.
	Window(Key) (Window, bool)
	// SetWindow adds or replaces a window.
	SetWindow(Key, Window)
	// DropWindow removes a window.
	DropWindow(Key)
	// Spill is called when a window is evicted, with the number of its events that still count.
	Spill(k Key, events int)
}

// start returns the start of the sliding window at now. Only later events count.
func (r Rule) start(now int64) int64 {
	if r.Within <= 0 {
		return math.MinInt64
	}
	return now - r.Within.Microseconds()
}

// limit returns the effective limit, capped at MaxLimit because a window holds no more events.
func (r Rule) limit() uint32 { return min(r.Limit, MaxLimit) }

// trips reports whether a count reaches the limit. It is always false if the rule is off.
func (r Rule) trips(count int) bool { return r.Limit > 0 && count >= int(r.limit()) }

// Try returns the window with an event added at the given time. It also reports whether that event trips the rule and,
// if so, the evidence.
func (r Rule) Try(before Window, at int64) (Window, Evidence, bool) {
	w := before.Add(at, r.start(max(at, before.Last())))
	if !r.trips(w.Len() + int(r.Spilled)) {
		return w, Evidence{}, false
	}
	return w, Evidence{Limit: r.limit(), Count: uint32(w.Len()) + r.Spilled, Within: r.Within, First: w.First(), Last: w.Last()}, true
}
