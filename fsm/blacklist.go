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

// watch holds the dynamic blacklist's in-memory counters, which are derived from the replicated records.
type watch struct {
	malicious *fraud.Tracker
	noAnswer  *fraud.Tracker
	live      fraud.Live
}

// reindexFraud rebuilds the dynamic blacklist's counters after a restore or a change of the rules.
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

// windowStore lets package fraud store its counting windows in the replicated state.
type windowStore struct{ s *State }

// Window returns the counting window for a key, and whether it exists.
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

// counter returns the key under which a number's calls through an account are counted. If CrossAccount is set, all
// accounts share one key.
func (s *State) counter(list BlacklistKind, scope, account, n string) fraud.Key {
	if bare := number.Bare(n); fraud.Countable(bare) {
		n = bare // otherwise, moving a * would make each attempt a different caller
	}
	k := fraud.Key{List: uint8(list), Scope: scope, Account: account, Number: n}
	if s.set.CrossAccount {
		k.Account = ""
	}
	return k
}

const uncounted = FlagEmergency | FlagWhite | FlagUncounted

// countAttempt counts an INVITE against its caller's limits. It uses the caller number as the customer sent it, because
// a dial plan may give all callers the same number or each call a different number. The attempt that trips a rule is
// rejected, whatever else was decided about it.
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
	// A routing gateway with its own blacklist counts the attempts that would be sent to it. If its limit is reached,
	// only that gateway is removed from the plan.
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

// countMalicious counts an attempt in one scope and reports whether it reached the limit. If so, it blocks the caller
// in that scope. A dry run changes nothing.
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
		if s.blacklist.get(k) == nil { // the blacklist is full, so the count must keep the caller blocked
			windowStore{s}.Spill(k, int(e.Count-rule.Spilled))
		}
		d.hits = append(d.hits, k)
	}
	return e, tripped
}

// watchStart adds a call to its caller's count of concurrent calls.
func (s *State) watchStart(c *Call) {
	if s.set.ConcurrentLimit > 0 && c.Flags&uncounted == 0 {
		s.ix.watch.live.Start(s.counter(Concurrent, "", c.Account, c.givenCaller()))
	}
}

// watchEnd removes a call from its caller's count of concurrent calls. It also counts consecutive calls that the callee
// did not answer, and blocks the callee at the limit.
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

// rangOut reports whether an unanswered call counts against its callee. The call must have rung, because a 480 without
// ringing reflects on the carrier rather than the callee.
func rangOut(ringing Time, reason EndReason) bool {
	return ringing != 0 && (reason == EndCanceled || reason == EndTimeout || reason == EndNoAnswer)
}

// blockNumber adds a number to the dynamic blacklist for the given lifetime, together with the evidence.
func (s *State) blockNumber(k fraud.Key, e fraud.Evidence, lifetime time.Duration, by NodeID, sample string) {
	old, until := s.blacklist.get(k), s.now.Add(lifetime)
	switch {
	case old == nil && s.blacklist.len() >= maxBlacklistEntries:
		return // a full blacklist takes no new entries until old entries expire
	case old != nil && (old.Until == 0 || old.Until > until):
		return // keep a longer (usually manual) entry; rejected calls are counted too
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

// unlist removes a blacklist entry and emits EventUnblocked.
func (s *State) unlist(k fraud.Key) {
	if s.blacklist.remove(k) {
		if BlacklistKind(k.List) == Addresses {
			s.ix.addresses--
		}
		s.event(Event{Kind: EventUnblocked, ID: k.Number})
	}
}

// longestBlock is the maximum lifetime of a blacklist entry that expires: 100 years.
const longestBlock = 100 * 365 * 24 * time.Hour

// putBlacklistEntry adds or replaces a manual blacklist entry.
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

// deleteBlacklistEntry removes a number's entries in one list and scope, for all accounts. Result.Count is the number
// removed.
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
