package fraud

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/table"
)

// BlacklistKind identifies the list that a dynamic blacklist entry is on.
type BlacklistKind uint8

// The lists of the dynamic blacklist. Manual entries also belong to one of these lists.
const (
	Malicious  BlacklistKind = 1 // callers with too many attempts in a time window
	NoAnswer   BlacklistKind = 2 // callees with too many consecutive unanswered calls
	Concurrent BlacklistKind = 3 // callers with too many concurrent calls
	// Addresses holds IP addresses instead of numbers. They are banned after wrong passwords or by an operator. Scope
	// is the username that the ban applies to, or empty to ban the whole address.
	Addresses BlacklistKind = 4
)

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

// BlacklistEntry is one entry of the dynamic blacklist, with its evidence.
type BlacklistEntry struct {
	Number   string
	List     BlacklistKind
	Scope    string // routing gateway, or username for an address ban; empty: all
	Account  string // the account whose calls caused the entry; empty: all accounts
	Since    core.Time
	Until    core.Time // 0: until deleted
	LastCall core.Time
	Node     core.NodeID // the node that saw the last call
	Manual   bool
	Limit    uint32        // the limit that was reached
	Count    uint32        // number of events that were counted
	Window   time.Duration // period in which they were counted
	First    core.Time     // time of the first event in the window
	Sample   string        // the other party's number in a sample call
	Hits     uint64        // number of calls that this entry rejected
	Memo     string
}

// Fields implements [core.Encodable].
func (b *BlacklistEntry) Fields(c *wire.Codec) {
	core.WireDigits(c, &b.Number)
	wire.Enum(c, &b.List, Addresses)
	core.WireName(c, &b.Scope)
	core.WireName(c, &b.Account)
	wire.Int(c, &b.Since)
	wire.Int(c, &b.Until)
	wire.Int(c, &b.LastCall)
	core.WireNode(c, &b.Node)
	c.Bool(&b.Manual)
	c.U32(&b.Limit)
	c.U32(&b.Count)
	wire.Int(c, &b.Window)
	wire.Int(c, &b.First)
	core.WireDigits(c, &b.Sample)
	c.Uint(&b.Hits)
	core.WireMemo(c, &b.Memo)
	c.Extra().End()
}

// key returns the key of an entry.
func (b *BlacklistEntry) key() Key {
	return Key{List: uint8(b.List), Scope: b.Scope, Account: b.Account, Number: b.Number}
}

// block is like blocked, but also tries the number with * and # removed.
func (s *State) block(list BlacklistKind, scope, account, n string) (Key, bool) {
	k, ok := s.blocked(list, scope, account, n)
	if bare := number.Bare(n); !ok && bare != n {
		return s.blocked(list, scope, account, bare)
	}
	return k, ok
}

// blocked returns the key of an unexpired blacklist entry for a number, either for the given account or for all
// accounts.
func (s *State) blocked(list BlacklistKind, scope, account, n string) (Key, bool) {
	if n == "" { // an anonymous caller has no number to block
		return Key{}, false
	}
	k := Key{List: uint8(list), Scope: scope, Account: account, Number: n}
	if b := s.blacklist.Get(k); b != nil && (b.Until == 0 || s.env.Now < b.Until) {
		return k, true
	}
	k.Account = ""
	if b := s.blacklist.Get(k); b != nil && (b.Until == 0 || s.env.Now < b.Until) {
		return k, true
	}
	return k, false
}

// CallerBlock returns the key of the blacklist entry that blocks the call's caller in a scope.
// The number is checked as given and as rewritten by the dial plan.
func (s *State) CallerBlock(scope, account, given, rewritten string) (Key, bool) {
	for _, list := range [...]BlacklistKind{Malicious, Concurrent} {
		if k, ok := s.block(list, scope, account, given); ok {
			return k, true
		}
		// A dial plan may give all callers on a trunk the same number, so only a manual entry blocks the rewritten
		// number.
		if k, ok := s.block(list, scope, account, rewritten); ok && s.blacklist.Get(k).Manual {
			return k, true
		}
	}
	return Key{}, false
}

// CalleeBlock returns the key of the blacklist entry that blocks the call's callee in a scope.
// The number is checked as given and as rewritten by the dial plan.
func (s *State) CalleeBlock(scope, account, given, rewritten string) (Key, bool) {
	if k, ok := s.block(NoAnswer, scope, account, rewritten); ok {
		return k, true
	}
	return s.block(NoAnswer, scope, account, given)
}

// Blocked returns the dynamic blacklist entry that would block a call of the account at the given time, and reports
// whether the call is blocked. It is used to reject calls early.
func (s *State) Blocked(account, caller, callee string, at core.Time) (BlacklistEntry, bool) {
	if s.lists.Listed(lists.Whitelist, caller) || s.lists.Listed(lists.Whitelist, callee) || s.lists.Emergency(callee) {
		return BlacklistEntry{}, false
	}
	for _, k := range []struct {
		list   BlacklistKind
		number string
	}{{Malicious, caller}, {Concurrent, caller}, {NoAnswer, callee}} {
		if found, ok := s.block(k.list, "", account, k.number); ok {
			b := s.blacklist.Get(found)
			return *b, b.Until == 0 || at < b.Until
		}
	}
	return BlacklistEntry{}, false
}

// BlacklistEntriesOf returns the blacklist entries for a number, sorted by list, scope and account.
func (s *State) BlacklistEntriesOf(number string) []BlacklistEntry {
	return s.blacklist.Page(nil, table.MaxPage, func(b *BlacklistEntry) bool { return b.Number == number })
}

// BlacklistEntries returns up to limit entries of list l that sort after the given entry, ordered by scope, account and
// number. If l is 0, it returns entries of all lists. If after is nil, it starts at the first entry.
func (s *State) BlacklistEntries(l BlacklistKind, after *BlacklistEntry, limit int) []BlacklistEntry {
	keep := func(b *BlacklistEntry) bool { return l == 0 || b.List == l }
	if after == nil {
		return s.blacklist.Page(nil, table.PageSize(limit), keep)
	}
	k := after.key()
	return s.blacklist.Page(&k, table.PageSize(limit), keep)
}
