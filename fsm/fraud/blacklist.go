package fraud

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/stir"
	"tandem/fsm/table"
)

const maxBlacklistEntries = 200_000

// watch holds the dynamic blacklist's in-memory counters, which are derived from the replicated records.
type watch struct {
	malicious *Tracker
	noAnswer  *Tracker
	live      Live
}

func (s *State) reindexWatch() {
	s.ix.watch = watch{malicious: NewTracker(s.windowsOf(Malicious)), noAnswer: NewTracker(s.windowsOf(NoAnswer))}
}

// Attempt holds the details of a call that the dynamic blacklist and the fraud rules need.
type Attempt struct {
	Account string
	Caller  string // normalised by [number.Identity]
	Callee  string // without steering and tech prefixes
	// Forms holds the callee's number and its routing number, both before and after each dial plan. Numbers on the
	// white list are left out, because fraud rules do not apply to them.
	Forms    []number.Form
	Node     core.NodeID // the node that handles the call
	Identity stir.Grade  // the outcome of STIR/SHAKEN verification
	OnNet    bool        // the callee is one of our own numbers, so prefixes, ranges and types do not match it
	Outside  bool        // see [WatchKey]
	// Scope confines the counters and blacklist entries of the caller to one called number. It is empty unless a carrier
	// has delivered the call.
	Scope string
}

// CountConcurrent reports whether one more live call would take the caller over the limit of concurrent calls, and
// blocks the caller if so. With a nil tx it changes nothing.
func (s *State) CountConcurrent(tx *core.Tx, a Attempt) (Evidence, bool) {
	k := s.counter(Concurrent, a.Scope, a.Account, a.Caller)
	e, tripped := s.ix.watch.live.Check(k, Rule{Limit: s.env.Params.ConcurrentLimit}, int64(s.env.Now))
	if tripped && tx != nil {
		s.blockNumber(k, e, s.env.Params.ConcurrentExpire, a, a.Callee)
	}
	return e, tripped
}

// CountLive counts a live call towards its caller's limit of concurrent calls.
func (s *State) CountLive(_ *core.Tx, a Attempt) {
	a.eachLiveKey(s.ix.watch.live.Start)
}

// UncountLive undoes [State.CountLive] when the call ends.
func (s *State) UncountLive(_ *core.Tx, a Attempt) {
	a.eachLiveKey(s.ix.watch.live.End)
}

// eachLiveKey calls f with the keys under which a live call is counted: one for its account, and one for all accounts.
// Both counts are kept even if the system parameters use neither, so that changing a parameter does not read every call.
func (a *Attempt) eachLiveKey(f func(Key)) {
	k := accountCounter(Concurrent, a.Scope, a.Account, a.Caller)
	if f(k); k.Account != "" {
		k.Account = ""
		f(k)
	}
}

// CountAnswer records whether a call that rang was answered. It blocks the callee after too many unanswered calls in a
// row. An answered call resets the count. The argument gateway is the call's routing gateway, which may have a
// blacklist of its own.
func (s *State) CountAnswer(tx *core.Tx, a Attempt, gateway string, answered bool) {
	if s.env.Params.NoAnswerLimit == 0 || !Countable(a.Callee) {
		return
	}
	scope := ""
	if g := s.directory.FindRoutingGateway(gateway); g != nil && g.Standalone {
		scope = g.ID
	}
	k, rule := s.counter(NoAnswer, scope, a.Account, a.Callee), Rule{Limit: s.env.Params.NoAnswerLimit, Within: s.env.Params.NoAnswerWindow}
	if answered {
		s.ix.watch.noAnswer.Reset(windowStore{s, tx}, k)
	} else if e, tripped := s.ix.watch.noAnswer.Count(windowStore{s, tx}, k, rule, int64(s.env.Now)); tripped {
		s.blockNumber(k, e, s.env.Params.NoAnswerExpire, a, a.Caller)
	}
}

// CountHits records that a blacklist entry has rejected n attempts, or has excluded a gateway from their routes. The
// evidence for the entry does not change.
func (s *State) CountHits(_ *core.Tx, k Key, n uint32, at core.Time) {
	if entry := s.blacklist.Edit(k); entry != nil {
		entry.Hits += uint64(n)
		entry.LastHit = max(entry.LastHit, at)
	}
}

// EntryLike returns the stored entry that a new entry would extend, or the zero entry.
func (s *State) EntryLike(b *BlacklistEntry) BlacklistEntry {
	k := b.Key()
	if source, err := ParseSource(b.Number); err == nil && b.List == Addresses {
		k.Number = SourceName(source)
	}
	stored, _ := table.Copy(s.blacklist, k)
	return stored
}

// IsManual reports whether an operator has added the entry with the given key, which must exist.
func (s *State) IsManual(k Key) bool { return s.blacklist.Get(k).Manual }

// AnyBlocked reports whether the dynamic blacklist has any entry.
func (s *State) AnyBlocked() bool { return s.blacklist.Len() > 0 }

// CountEntries returns three counts: the blacklist entries, the sliding windows in which calls are being counted, and
// the windows that this replica has evicted to stay within its size limits.
func (s *State) CountEntries() (entries, windows int, evicted uint64) {
	return s.blacklist.Len(), s.windows.Len(), s.ix.watch.malicious.Evicted() + s.ix.watch.noAnswer.Evicted()
}

func (s *State) windowsOf(list BlacklistKind) iter.Seq2[Key, Window] {
	return func(yield func(Key, Window) bool) {
		for _, k := range s.windows.Keys() {
			if k.List == uint8(list) && !yield(k, *s.windows.Get(k)) {
				return
			}
		}
	}
}

// windowStore implements [Windows] for a [Tracker]. It stores the windows in the replicated state.
type windowStore struct {
	s  *State
	tx *core.Tx
}

// Window returns the sliding window of recent calls for a key, and whether it exists.
func (w windowStore) Window(k Key) (Window, bool) {
	if v := w.s.windows.Get(k); v != nil {
		return *v, true
	}
	return Window{}, false
}

// SetWindow adds or replaces a window.
func (w windowStore) SetWindow(k Key, v Window) { w.s.windows.Put(k, v) }

// DropWindow deletes the recent call attempts that the dynamic blacklist has counted under the key k.
func (w windowStore) DropWindow(k Key) { w.s.windows.Remove(k) }

// counter returns the key under which the dynamic blacklist counts the calls of number n for an account. If the
// CrossAccount parameter is set, all accounts share one key.
func (s *State) counter(list BlacklistKind, scope, account, n string) Key {
	if s.env.Params.CrossAccount {
		account = ""
	}
	return accountCounter(list, scope, account, n)
}

// accountCounter is like [State.counter], but ignores the CrossAccount parameter.
func accountCounter(list BlacklistKind, scope, account, n string) Key {
	if bare := number.Bare(n); Countable(bare) {
		n = bare // otherwise a caller could evade the count by inserting * or #
	}
	return Key{List: uint8(list), Scope: scope, Account: account, Number: n}
}

// CountMalicious counts a call attempt towards the caller's limit of attempts. The scope is the ID of a routing
// gateway, or empty for the whole cluster. When the limit is reached, CountMalicious blocks the caller in that scope
// and returns the key of the blacklist entry. With a nil tx it changes nothing.
func (s *State) CountMalicious(tx *core.Tx, a Attempt, scope string) (k Key, e Evidence, tripped bool) {
	k = s.counter(Malicious, cmp.Or(scope, a.Scope), a.Account, a.Caller)
	rule := Rule{Limit: s.env.Params.MaliciousLimit, Within: s.env.Params.MaliciousWindow, Spilled: s.spilled(k)}
	if tx == nil {
		before, _ := table.Copy(s.windows, k)
		_, e, tripped = rule.Try(before, int64(s.env.Now))
		return k, e, tripped
	}
	if e, tripped = s.ix.watch.malicious.Count(windowStore{s, tx}, k, rule, int64(s.env.Now)); tripped {
		s.blockNumber(k, e, s.env.Params.MaliciousExpire, a, a.Callee)
		if s.blacklist.Get(k) == nil { // the blacklist is full, so keep the count to reject further attempts
			s.spill(tx, k, int(e.Count-rule.Spilled))
		}
	}
	return k, e, tripped
}

// blockNumber adds a number to the dynamic blacklist for the given lifetime, together with the evidence.
func (s *State) blockNumber(k Key, e Evidence, lifetime time.Duration, by Attempt, sample string) {
	old, until := s.blacklist.Get(k), s.env.Now.Add(lifetime)
	branch := s.ledger.TenantOf(by.Account).Branch
	switch {
	case old == nil && s.ix.shares.UsedUp(branch, maxBlacklistEntries-s.blacklist.Len()):
		return // the tenant causes no new entries until old entries expire
	case old != nil && (old.Until == 0 || old.Until > until):
		return // never shorten an existing entry, which is usually a manual entry
	}
	b := BlacklistEntry{
		Number: k.Number, List: BlacklistKind(k.List), Scope: k.Scope, Account: k.Account,
		Since: s.env.Now, Until: until, LastCall: s.env.Now, Node: by.Node, Branch: branch,
		Limit: e.Limit, Count: e.Count, Window: e.Within, First: core.Time(e.First), Sample: sample,
	}
	s.enlist(k, b)
}

// enlist adds or replaces a blacklist entry and schedules its expiry. It never weakens a block that is in force: only
// [DeleteBlacklistEntry] and the entry's expiry lift a block.
func (s *State) enlist(k Key, b BlacklistEntry) {
	if old := s.blacklist.Get(k); old == nil {
		s.indexAddress(k, 1)
	} else {
		s.ix.shares.Add(old.Branch, -1)
		if old.inForce(s.env.Now) && s.env.Since(core.LevelKeepBlocks) {
			b.include(old)
		}
	}
	s.ix.shares.Add(b.Branch, 1)
	s.blacklist.Put(k, b)
	if b.Until != 0 {
		s.ix.blacklist.Add(b.Until, k)
	}
}

// include extends the entry so that it blocks every call that the entry old blocks. An empty memo keeps the
// old memo.
func (b *BlacklistEntry) include(old *BlacklistEntry) {
	if old.Until == 0 || b.Until != 0 && old.Until > b.Until {
		b.Until = old.Until
	}
	b.Manual = b.Manual || old.Manual // a manual entry also matches the rewritten forms of a number
	b.Memo = cmp.Or(b.Memo, old.Memo)
	b.Both = b.Both || old.Both
}

// LevelChanges lists what a higher feature level changes for the existing blacklist.
func (s *State) LevelChanges() []core.LevelChange {
	manual := false
	s.blacklist.Each(func(_ Key, b *BlacklistEntry) { manual = manual || b.Manual && b.inForce(s.env.Now) })
	if !manual {
		return nil
	}
	return []core.LevelChange{{
		Gate: core.LevelKeepBlocks, Object: "blacklist",
		Change: "adding a blocked number or address again no longer shortens its block or narrows its direction, and a number is also blocked with a trunk 0 after its country code or with extra digits at its end",
		Keep:   "to shorten a block, run tandem blacklist rm NUMBER before tandem blacklist add NUMBER; to exempt a longer number, run tandem blacklist add NUMBER --allow",
	}}
}

// unlist removes a blacklist entry, if it exists.
func (s *State) unlist(k Key) {
	if old := s.blacklist.Get(k); old != nil {
		s.ix.shares.Add(old.Branch, -1)
	}
	if s.blacklist.Remove(k) {
		s.indexAddress(k, -1)
	}
}

// longestBlock is the maximum lifetime of a blacklist entry that expires: 100 years.
const longestBlock = 100 * 365 * 24 * time.Hour

// PutBlacklistEntry adds a manual entry to the dynamic blacklist, or extends an existing entry. Apply computes the
// expiry time and ignores BlacklistEntry.Until. A node also uses this command to ban an address automatically after
// wrong passwords. Such a ban is not a manual entry: its Node field is set, and it keeps the evidence that the node
// supplied.
type PutBlacklistEntry struct {
	BlacklistEntry BlacklistEntry
	For            time.Duration // lifetime; 0: SS_SIP_DYNAMIC_BLACKLIST_EXPIRE
	Forever        bool          // keep the entry until it is deleted
}

// Kind returns [core.KindPutBlacklistEntry].
func (*PutBlacklistEntry) Kind() core.Kind { return core.KindPutBlacklistEntry }

// Fields implements [core.Encodable].
func (b *PutBlacklistEntry) Fields(c *wire.Codec) {
	b.BlacklistEntry.Fields(c)
	wire.Int(c, &b.For)
	c.Bool(&b.Forever)
	c.Extra().End()
}

// PutBlacklistEntry adds or extends a manual blacklist entry.
func (s *State) PutBlacklistEntry(_ *core.Tx, put *PutBlacklistEntry) core.Outcome {
	b := &put.BlacklistEntry
	if b.List == Addresses {
		return s.putAddress(put)
	}
	if err := number.Valid(b.Number); err != nil || b.Number == "" {
		return core.Invalidf("number", "%q is not a valid number: use digits only", b.Number)
	}
	if b.List < Malicious || b.List > Concurrent {
		return core.Invalidf("list", "unknown list %d: use malicious, no-answer or concurrent", b.List)
	}
	if b.Both && b.List != Malicious {
		return core.Invalidf("list", "an entry that blocks both directions must be on the malicious list, not on the %s list", b.List)
	}
	if b.Scope != "" && s.directory.FindRoutingGateway(b.Scope) == nil {
		return core.Invalidf("scope", "routing gateway %q not found", b.Scope)
	}
	if b.Account != "" && s.ledger.FindAccount(b.Account) == nil {
		return core.Invalidf("account", "%q not found", b.Account)
	}
	if put.For < 0 {
		return core.Invalidf("for", "%s must not be negative", put.For)
	}
	k := Key{List: uint8(b.List), Scope: b.Scope, Account: b.Account, Number: b.Number}
	old := s.blacklist.Get(k)
	if old == nil && s.blacklist.Len() >= maxBlacklistEntries {
		return core.Reject(core.Full, fmt.Sprintf("the dynamic blacklist can hold at most %d entries", maxBlacklistEntries))
	}
	n := BlacklistEntry{Number: b.Number, List: b.List, Scope: b.Scope, Account: b.Account, Since: s.env.Now}
	if old != nil {
		n = *old
	}
	n.Manual, n.Both, n.Memo, n.Until = true, b.Both, b.Memo, 0
	if !put.Forever {
		n.Until = s.env.Now.Add(cmp.Or(min(put.For, longestBlock), s.env.Params.BlockExpire))
	}
	s.enlist(k, n)
	return core.Outcome{}
}

// DeleteBlacklistEntry removes an entry of the dynamic blacklist.
type DeleteBlacklistEntry struct {
	Number string
	List   BlacklistKind
	Scope  string // routing gateway id, or empty for the whole cluster
	// If Exact is set, only the entry for Account is removed. An empty Account means the entry that applies to all accounts.
	Exact   bool
	Account string
}

// Kind returns [core.KindDeleteBlacklistEntry].
func (*DeleteBlacklistEntry) Kind() core.Kind { return core.KindDeleteBlacklistEntry }

// Fields implements [core.Encodable].
func (b *DeleteBlacklistEntry) Fields(c *wire.Codec) {
	core.WireDigits(c, &b.Number)
	wire.Enum(c, &b.List, Addresses)
	core.WireName(c, &b.Scope)
	c.Bool(&b.Exact)
	core.WireName(c, &b.Account)
	c.Extra().End()
}

// DeleteBlacklistEntry removes a number's entries in one list and scope. Result.Count is the number removed.
func (s *State) DeleteBlacklistEntry(_ *core.Tx, b *DeleteBlacklistEntry) core.Outcome {
	var found []Key
	s.blacklist.Each(func(k Key, _ *BlacklistEntry) {
		if k.Number == b.Number && k.List == uint8(b.List) && k.Scope == b.Scope && (!b.Exact || k.Account == b.Account) {
			found = append(found, k)
		}
	})
	if len(found) == 0 {
		return core.Reject(core.NotFound, fmt.Sprintf("number %q is not on the %s list", b.Number, b.List))
	}
	slices.SortFunc(found, Key.Compare)
	for _, k := range found {
		s.unlist(k)
	}
	return core.Outcome{Count: uint64(len(found))}
}

// BarsCaller reports whether a caller number is on the do-not-originate list, on the cluster's blacklist, or on the
// blacklist of the given routing gateway.
func (s *State) BarsCaller(gateway, caller string) bool {
	f := s.lists.Received(caller)
	if barred := s.lists.NeverCalls(&f); barred || !s.AnyBlocked() {
		return barred
	}
	_, everywhere := s.CallerBlock("", "", &f)
	_, here := s.CallerBlock(gateway, "", &f)
	return everywhere || here
}
