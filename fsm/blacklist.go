package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"tandem/fsm/fraud"
	"tandem/fsm/number"
)

// watch is what the dynamic blacklist counts beside the records: it follows
// from them.
type watch struct {
	malicious *fraud.Tracker
	noAnswer  *fraud.Tracker
	live      fraud.Live
}

// reindexFraud builds the watch anew, after a restore or a change of the rules.
func (s *State) reindexFraud() {
	s.ix.watch = watch{
		malicious: fraud.NewTracker(s.windowsOf(Malicious)),
		noAnswer:  fraud.NewTracker(s.windowsOf(NoAnswer)),
	}
	s.calls.each(func(_ CallID, c *Call) { s.watchStart(c) })
}

func (s *State) windowsOf(list BlacklistKind) iter.Seq2[fraud.Key, fraud.Window] {
	return func(yield func(fraud.Key, fraud.Window) bool) {
		for _, k := range s.windows.keys() {
			if k.List == uint8(list) && !yield(k, *s.windows.get(k)) {
				return
			}
		}
	}
}

// windowStore lets package fraud keep its windows among the records.
type windowStore struct{ s *State }

// Window returns a window.
func (w windowStore) Window(k fraud.Key) (fraud.Window, bool) {
	if v := w.s.windows.get(k); v != nil {
		return *v, true
	}
	return fraud.Window{}, false
}

// SetWindow adds or replaces a window.
func (w windowStore) SetWindow(k fraud.Key, v fraud.Window) { w.s.windows.put(k, v) }

// DropWindow removes a window.
func (w windowStore) DropWindow(k fraud.Key) { w.s.windows.remove(k) }

// counter returns the key under which a number's calls through an account are
// counted.
func (s *State) counter(list BlacklistKind, scope, account, n string) fraud.Key {
	if bare := number.Bare(n); fraud.Countable(bare) {
		n = bare // or a * in another place would make another caller of each attempt
	}
	k := fraud.Key{List: uint8(list), Scope: scope, Account: account, Number: n}
	if s.set.CrossAccount {
		k.Account = ""
	}
	return k
}

const uncounted = FlagEmergency | FlagWhite | FlagUncounted

// countAttempt counts an INVITE in the windows of its caller, as the customer sent it: a
// dial plan may give all callers one number, or each call another. The attempt that
// trips a rule is refused, whatever else was decided about it.
func (s *State) countAttempt(d *decision) {
	if d.account == nil || d.flags&uncounted != 0 || d.code == CallerBlocked || d.code == CalleeBlocked {
		return
	}
	if rule := (fraud.Rule{Limit: s.set.ConcurrentLimit}); d.code == OK {
		k := s.counter(Concurrent, "", d.account.ID, d.givenCaller)
		if e, tripped := s.ix.watch.live.Check(k, rule, int64(s.now)); tripped {
			if !d.dryRun {
				s.blockNumber(k, e, s.set.ConcurrentExpire, d.node, d.callee)
			}
			d.refuse(CallerLimit, "caller %q: %d calls at once", d.givenCaller, e.Count)
			return
		}
	}
	if s.set.MaliciousLimit == 0 {
		return
	}
	// A gateway that keeps a list of its own counts what would come to it, and
	// loses only itself.
	for d.code == OK && d.standing[0] {
		gateway := d.routes[0].Gateway
		e, tripped := s.countMalicious(d, gateway)
		if !tripped {
			return
		}
		d.skipped = append(d.skipped, Skip{Gateway: gateway, Reason: "caller blacklisted"})
		d.routes = d.routes[1:]
		copy(d.standing[:], d.standing[1:])
		if len(d.routes) == 0 {
			d.refuse(CallerBlocked, "caller %q: %d attempts in %s", d.givenCaller, e.Count, e.Within)
			return
		}
	}
	if e, tripped := s.countMalicious(d, ""); tripped {
		d.refuse(CallerBlocked, "caller %q: %d attempts in %s", d.givenCaller, e.Count, e.Within)
	}
}

// countMalicious counts an attempt in one scope, and blocks the caller there at the limit.
func (s *State) countMalicious(d *decision, scope string) (fraud.Evidence, bool) {
	k := s.counter(Malicious, scope, d.account.ID, d.givenCaller)
	rule := fraud.Rule{Limit: s.set.MaliciousLimit, Within: s.set.MaliciousWindow, Spilled: s.spilled(k)}
	if d.dryRun {
		before, _ := one(s.windows, k)
		_, e, tripped := rule.Try(before, int64(s.now))
		return e, tripped
	}
	e, tripped := s.ix.watch.malicious.Count(windowStore{s}, k, rule, int64(s.now))
	if tripped {
		s.blockNumber(k, e, s.set.MaliciousExpire, d.node, d.callee)
		if s.blacklist.get(k) == nil { // the list is full: its count has to keep the caller out
			windowStore{s}.Spill(k, int(e.Count-rule.Spilled))
		}
		d.hits = append(d.hits, k)
	}
	return e, tripped
}

// watchStart counts a live call of its caller, watchEnd no longer.
func (s *State) watchStart(c *Call) {
	if s.set.ConcurrentLimit > 0 && c.Flags&uncounted == 0 {
		s.ix.watch.live.Start(s.counter(Concurrent, "", c.Account, c.givenCaller()))
	}
}

// watchEnd also counts calls in a row that the callee did not answer.
func (s *State) watchEnd(c *Call, e ending) {
	if s.set.ConcurrentLimit > 0 && c.Flags&uncounted == 0 {
		s.ix.watch.live.End(s.counter(Concurrent, "", c.Account, c.givenCaller()))
	}
	if s.set.NoAnswerLimit == 0 || c.Flags&(FlagEmergency|FlagWhite) != 0 || !fraud.Countable(c.Callee) {
		return
	}
	scope := ""
	if g := s.routings.get(c.gateway()); g != nil && g.Standalone {
		scope = g.ID
	}
	k := s.counter(NoAnswer, scope, c.Account, c.Callee)
	switch {
	case c.Answered != 0:
		s.ix.watch.noAnswer.Reset(windowStore{s}, k)
	case rangOut(c.Ringing, e.reason):
		rule := fraud.Rule{Limit: s.set.NoAnswerLimit, Within: s.set.NoAnswerWindow}
		if ev, tripped := s.ix.watch.noAnswer.Count(windowStore{s}, k, rule, int64(s.now)); tripped {
			s.blockNumber(k, ev, s.set.NoAnswerExpire, e.node, c.Caller)
		}
	}
}

// rangOut reports whether an unanswered call counts against its callee. A 480 without
// ringing says something about the carrier, not about the callee.
func rangOut(ringing Time, reason EndReason) bool {
	return ringing != 0 && (reason == EndCanceled || reason == EndTimeout || reason == EndNoAnswer)
}

// blockNumber puts a number on a list, with the evidence.
func (s *State) blockNumber(k fraud.Key, e fraud.Evidence, lifetime time.Duration, by NodeID, sample string) {
	old, until := s.blacklist.get(k), s.now.Add(lifetime)
	switch {
	case old == nil && s.blacklist.len() >= maxBlacklistEntries:
		return // a full list blocks no more; what is on it expires
	case old != nil && (old.Until == 0 || old.Until > until):
		return // an operator's, mostly: a call that is refused for something else is counted, too
	}
	b := BlacklistEntry{
		Number: k.Number, List: BlacklistKind(k.List), Scope: k.Scope, Account: k.Account,
		Since: s.now, Until: until, LastCall: s.now, Node: by,
		Limit: e.Limit, Count: e.Count, Window: e.Within, First: Time(e.First), Sample: sample,
	}
	s.enlist(k, b)
}

func (s *State) enlist(k fraud.Key, b BlacklistEntry) {
	if b.List == Addresses && s.blacklist.get(k) == nil {
		s.ix.addresses++
	}
	s.blacklist.put(k, b)
	if b.Until != 0 {
		s.ix.blacklist.push(dueKey[fraud.Key]{b.Until, k}, struct{}{})
	}
	s.event(Event{Kind: EventBlocked, ID: b.Number})
}

// unlist removes an entry and says so.
func (s *State) unlist(k fraud.Key) {
	if s.blacklist.remove(k) {
		if BlacklistKind(k.List) == Addresses {
			s.ix.addresses--
		}
		s.event(Event{Kind: EventUnblocked, ID: k.Number})
	}
}

// longestBlock bounds an entry with an end: a hundred years.
const longestBlock = 100 * 365 * 24 * time.Hour

// putBlacklistEntry adds a manual entry, or replaces one.
func (s *State) putBlacklistEntry(put *PutBlacklistEntry) Result {
	b := &put.BlacklistEntry
	if b.List == Addresses {
		return s.putAddress(put)
	}
	if err := number.Valid(b.Number); err != nil || b.Number == "" {
		return invalid("number", "%q: digits are needed", b.Number)
	}
	if b.List < Malicious || b.List > Concurrent {
		return invalid("list", "%d: malicious, no-answer or concurrent", b.List)
	}
	if b.Scope != "" && s.routings.get(b.Scope) == nil {
		return invalid("scope", "routing gateway %q is not there", b.Scope)
	}
	if b.Account != "" && s.accounts.get(b.Account) == nil {
		return invalid("account", "%q is not there", b.Account)
	}
	if put.For < 0 {
		return invalid("for", "%s: negative", put.For)
	}
	k := fraud.Key{List: uint8(b.List), Scope: b.Scope, Account: b.Account, Number: b.Number}
	old := s.blacklist.get(k)
	if old == nil && s.blacklist.len() >= maxBlacklistEntries {
		return refuse(Full, fmt.Sprintf("%d entries in the dynamic blacklist", maxBlacklistEntries))
	}
	n := BlacklistEntry{Number: b.Number, List: b.List, Scope: b.Scope, Account: b.Account, Since: s.now}
	if old != nil {
		n = *old
	}
	n.Manual, n.Memo, n.Until = true, b.Memo, 0
	if !put.Forever {
		n.Until = s.now.Add(cmp.Or(min(put.For, longestBlock), s.set.BlockExpire))
	}
	s.enlist(k, n)
	return Result{}
}

// deleteBlacklistEntry removes the entries of a number from a list and scope, whichever
// account's traffic made them.
func (s *State) deleteBlacklistEntry(b *DeleteBlacklistEntry) Result {
	var found []fraud.Key
	s.blacklist.each(func(k fraud.Key, _ *BlacklistEntry) {
		if k.Number == b.Number && k.List == uint8(b.List) && k.Scope == b.Scope {
			found = append(found, k)
		}
	})
	if len(found) == 0 {
		return refuse(NotFound, fmt.Sprintf("number %q is not on the %s list", b.Number, b.List))
	}
	slices.SortFunc(found, fraud.Key.Compare)
	for _, k := range found {
		s.unlist(k)
	}
	return Result{Count: uint64(len(found))}
}

// String returns the name of a list.
func (l BlacklistKind) String() string {
	switch l {
	case Malicious:
		return "malicious"
	case NoAnswer:
		return "no-answer"
	case Concurrent:
		return "concurrent"
	case Addresses:
		return "address"
	}
	return "unknown"
}

// key returns the key of an entry.
func (b *BlacklistEntry) key() fraud.Key {
	return fraud.Key{List: uint8(b.List), Scope: b.Scope, Account: b.Account, Number: b.Number}
}
