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

// Limits on the counting windows (RULES.md, rule 9). A [Window] holds the recent events of one phone number. Counts are
// exact until a limit is reached. Then the least recently used window of the account with the most windows is evicted,
// so a flood of random caller numbers affects only the account that sends it. [Windows.Spill] adds the evicted count to
// an approximate counter ([SketchPage]).
const (
	// MaxWindows is the maximum number of counting windows, one per tracked number, in one list of the dynamic
	// blacklist.
	MaxWindows = 200_000
	// MaxEvents is the maximum total number of timestamps that the counting windows of one blacklist may store.
	MaxEvents = 2_000_000
	// MaxLimit is the highest threshold that a fraud rule can have. It is also the maximum number of events stored in
	// one counting window.
	MaxLimit = 1000
)

// Key identifies the sliding window in which the dynamic blacklist counts the calls of one phone number.
type Key struct {
	List    uint8  // a BlacklistKind
	Scope   string // routing gateway or [Attempt.Scope]; empty: the whole cluster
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

// Rule is the threshold at which a number is added to the dynamic blacklist.
type Rule struct {
	Limit   uint32        // count that trips the rule, at most MaxLimit; 0: off
	Within  time.Duration // length of the sliding window; 0: events count until they are reset
	Spilled uint32        // events of the checked number that were counted approximately, in the sketch
}

// Evidence records why a blacklist rule tripped. It holds the number of events (Count), the period in which they
// occurred (Within), and the times of the first and last event.
type Evidence struct {
	Limit, Count uint32
	Within       time.Duration
	First, Last  int64 // log time, microseconds
}

// Countable reports whether the dynamic blacklist counts the calls of a number. It ignores short, empty and anonymous
// numbers, because too many people share them (RULES.md, rule 9).
func Countable(number string) bool { return len(number) > shortest }

// shortest is a length in digits. The dynamic blacklist ignores numbers of this length or shorter.
const shortest = 3

// Windows stores the counting windows of a [Tracker].
type Windows interface {
	// Window returns the window for a key and reports whether it exists.
	Window(Key) (Window, bool)
	// SetWindow adds or replaces a window.
	SetWindow(Key, Window)
	// DropWindow removes a window.
	DropWindow(Key)
	// Spill is called when the recent call history of a number is evicted to free memory. The argument "events" is the
	// number of discarded events that were still within the rule's time window.
	Spill(k Key, events int)
}

// start returns the time at which the rule's sliding window begins, given the current time. Only events after the
// returned time are counted.
func (r Rule) start(now int64) int64 {
	if r.Within <= 0 {
		return math.MinInt64
	}
	return now - r.Within.Microseconds()
}

// limit returns the rule's limit, capped at MaxLimit, the largest number of events that a sliding window can hold.
func (r Rule) limit() uint32 { return min(r.Limit, MaxLimit) }

// trips reports whether a count reaches the limit. It is always false if the rule is off.
func (r Rule) trips(count int) bool { return r.Limit > 0 && count >= int(r.limit()) }

// Try adds an event at the given time to a window of recent events, and returns the updated window. It also reports
// whether the event triggers the fraud rule and, if so, returns the evidence.
func (r Rule) Try(before Window, at int64) (Window, Evidence, bool) {
	w := before.Add(at, r.start(max(at, before.Last())))
	if !r.trips(w.Len() + int(r.Spilled)) {
		return w, Evidence{}, false
	}
	return w, Evidence{Limit: r.limit(), Count: uint32(w.Len()) + r.Spilled, Within: r.Within, First: w.First(), Last: w.Last()}, true
}
