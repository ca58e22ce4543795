package fraud

import (
	"cmp"
	"slices"
	"time"
)

// Blacklist holds the three rules of the dynamic blacklist.
type Blacklist struct{ Malicious, NoAnswer, Concurrent ListRule }

// ListRule is a rule of the dynamic blacklist. It specifies when a number is added, to which list, and for how long.
type ListRule struct {
	Rule
	List  uint8 // a BlacklistKind
	Lasts time.Duration
}

// PastAttempt holds the data that the dynamic blacklist needs about a finished call.
type PastAttempt struct {
	Start, End     int64
	Account        string // empty: all accounts count together
	Caller, Callee string
	Routed         bool // the call was not rejected immediately
	Answered       bool
	RangOut        bool // it rang, and nobody answered
}

// Listing is a number that a rule would have blocked, once or several times.
type Listing struct {
	Key
	Evidence     // the evidence from the first time that the number was blocked
	Refused  int // calls that would have been rejected
	Answered int // how many of the Refused calls were in fact answered

	until int64
}

// Replay applies the rules to past attempts, which may be given in any order. It returns the numbers that would have
// been blocked, starting with the number that has the most rejected calls.
func (b Blacklist) Replay(attempts []PastAttempt) []Listing {
	type event struct {
		at      int64
		attempt int
		ends    bool
	}
	events := make([]event, 0, 2*len(attempts))
	for i, a := range attempts {
		events = append(events, event{a.Start, i, false}, event{max(a.End, a.Start+1), i, true})
	}
	slices.SortFunc(events, func(a, b event) int { return cmp.Or(cmp.Compare(a.at, b.at), a.attempt-b.attempt) })
	r := blacklistReplay{Blacklist: b, windows: map[Key]Window{}, listed: map[Key]*Listing{}}
	started := make([]bool, len(attempts))
	for _, e := range events {
		if a := &attempts[e.attempt]; !e.ends {
			started[e.attempt] = r.start(a)
		} else if started[e.attempt] {
			r.end(a)
		}
	}
	var out []Listing
	for _, l := range r.listed {
		out = append(out, *l)
	}
	slices.SortFunc(out, func(a, b Listing) int { return cmp.Or(b.Refused-a.Refused, a.Key.Compare(b.Key)) })
	return out
}

type blacklistReplay struct {
	Blacklist
	windows map[Key]Window
	live    Live
	listed  map[Key]*Listing
}

func (l ListRule) key(a *PastAttempt, number string) Key {
	return Key{List: l.List, Account: a.Account, Number: number}
}

// start applies the dynamic blacklist rules to the start of a past call attempt. It returns true if the attempt was
// routed and the rules would not have blocked it.
func (r *blacklistReplay) start(a *PastAttempt) bool {
	atOnce := r.Concurrent.key(a, a.Caller)
	if r.blocking(a) == nil && Countable(a.Caller) {
		if e, tripped := r.live.Check(atOnce, r.Concurrent.Rule, a.Start); tripped && a.Routed {
			r.block(r.Concurrent, atOnce, e)
		} else {
			r.count(r.Malicious, r.Malicious.key(a, a.Caller), a.Start)
		}
	}
	if l := r.blocking(a); l != nil {
		if l.Refused++; a.Answered {
			l.Answered++
		}
		return false
	}
	if a.Routed {
		r.live.Start(atOnce)
	}
	return a.Routed
}

func (r *blacklistReplay) end(a *PastAttempt) {
	r.live.End(r.Concurrent.key(a, a.Caller))
	if k := r.NoAnswer.key(a, a.Callee); a.Answered {
		delete(r.windows, k)
	} else if a.RangOut && Countable(a.Callee) {
		r.count(r.NoAnswer, k, a.End)
	}
}

// blocking returns the simulated blacklist entry that would have rejected a past call attempt, or nil if there is none.
func (r *blacklistReplay) blocking(a *PastAttempt) *Listing {
	for _, k := range [...]Key{r.Malicious.key(a, a.Caller), r.Concurrent.key(a, a.Caller), r.NoAnswer.key(a, a.Callee)} {
		if l := r.listed[k]; l != nil && a.Start < l.until {
			return l
		}
	}
	return nil
}

func (r *blacklistReplay) count(rule ListRule, k Key, at int64) {
	if rule.Limit == 0 {
		return
	}
	w, e, tripped := rule.Try(r.windows[k], at)
	r.windows[k] = w
	if tripped {
		delete(r.windows, k)
		r.block(rule, k, e)
	}
}

func (r *blacklistReplay) block(rule ListRule, k Key, e Evidence) {
	if r.listed[k] == nil {
		r.listed[k] = &Listing{Key: k, Evidence: e}
	}
	r.listed[k].until = e.Last + rule.Lasts.Microseconds()
}
