package fraud

import (
	"cmp"
	"slices"
	"time"
)

// Blacklist is the rules of the three dynamic lists.
type Blacklist struct{ Malicious, NoAnswer, Concurrent ListRule }

// ListRule is the rule of one list, and how long its entries last.
type ListRule struct {
	Rule
	List  uint8 // as in [Key]
	Lasts time.Duration
}

// PastAttempt is what the dynamic blacklist needs to know of a call that is over.
type PastAttempt struct {
	Start, End     int64
	Account        string // empty: all accounts count together
	Caller, Callee string
	Routed         bool // it was not refused at once
	Answered       bool
	RangOut        bool // it rang, and nobody answered
}

// Listing is a number that a rule would have blocked, once or several times.
type Listing struct {
	Key
	Evidence     // of the first time
	Refused  int // calls
	Answered int // of those, the ones that were in fact answered

	until int64
}

// Replay runs past attempts, in any order, through the rules. It returns the numbers that
// they would have blocked, those with the most refused calls first.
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

// start reports whether an attempt becomes a call.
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

// blocking returns the entry that refuses an attempt, or nil.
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
	if r.windows[k] = w; tripped {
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
