package fraud

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/table"
)

// BlacklistKind identifies the list that a dynamic blacklist entry is on.
type BlacklistKind uint8

// The categories of the dynamic blacklist. An entry that an operator adds by hand also has one of these categories.
const (
	Malicious  BlacklistKind = 1 // callers with too many attempts in a time window
	NoAnswer   BlacklistKind = 2 // callees with too many consecutive unanswered calls
	Concurrent BlacklistKind = 3 // callers with too many concurrent calls
	// Addresses is the list of banned IP addresses and networks. An address is banned after wrong passwords, or
	// manually by an operator. An entry's Scope is the banned username, or empty to ban the whole address.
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
	Scope    string // routing gateway, [Attempt.Scope], or username for an address ban; empty: all
	Account  string // the account whose calls caused the entry; empty: all accounts
	Since    core.Time
	Until    core.Time // 0: until deleted
	LastCall core.Time
	Node     core.NodeID // the node that saw the last call
	Manual   bool
	Both     bool          // a manual entry on the Malicious list that also blocks calls to the number
	Limit    uint32        // the limit that was reached
	Count    uint32        // number of events that were counted
	Window   time.Duration // period in which they were counted
	First    core.Time     // time of the first event in the window
	Sample   string        // the other party's number in a sample call
	Hits     uint64        // number of attempts that this entry rejected
	LastHit  core.Time     // time of the last of those attempts
	Memo     string
	Branch   string // the tenant whose calls caused the entry; see [core.Shares]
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
	x := c.Extra()
	wire.Add(&x, 1, &b.Both, (*wire.Codec).Bool)
	wire.Add(&x, 2, &b.Branch, core.WireName)
	wire.Add(&x, 3, &b.LastHit, wire.Int)
	x.End()
}

// Key returns the key of an entry.
func (b *BlacklistEntry) Key() Key {
	return Key{List: uint8(b.List), Scope: b.Scope, Account: b.Account, Number: b.Number}
}

// inForce is false for an entry that has expired but is not removed yet.
func (b *BlacklistEntry) inForce(now core.Time) bool { return b.Until == 0 || now < b.Until }

// CallerBlock returns the key of the blacklist entry that blocks a caller. The scope is a routing gateway or the whole
// cluster.
//
// A manual entry matches the caller number both before and after dial plans rewrite it. An automatic entry matches only
// the number that the customer sent, in national or international format. Rewritten numbers are ignored for automatic
// entries, because a dial plan may give all callers on a trunk the same number.
func (s *State) CallerBlock(scope, account string, f *number.Forms) (Key, bool) {
	applies := func(b *BlacklistEntry) bool { return b.Manual || f.Same(b.Number, f.Received) }
	if k, ok := s.block(Key{uint8(Malicious), scope, account, ""}, f, applies); ok {
		return k, true
	}
	return s.block(Key{uint8(Concurrent), scope, account, ""}, f, applies)
}

// CalleeBlock returns the key of the blacklist entry that blocks a callee number, in any format of that number. The
// scope argument selects the entries of one routing gateway or those of the whole cluster.
func (s *State) CalleeBlock(scope, account string, f *number.Forms) (Key, bool) {
	if k, ok := s.block(Key{uint8(NoAnswer), scope, account, ""}, f, func(*BlacklistEntry) bool { return true }); ok {
		return k, true
	}
	return s.block(Key{uint8(Malicious), scope, account, ""}, f, func(b *BlacklistEntry) bool { return b.Both })
}

// BlockedByHand reports whether an operator has put a callee on the cluster-wide blacklist.
func (s *State) BlockedByHand(callee string) bool {
	f := s.lists.Received(callee)
	_, unanswered := s.block(Key{List: uint8(NoAnswer)}, &f, func(b *BlacklistEntry) bool { return b.Manual })
	_, malicious := s.block(Key{List: uint8(Malicious)}, &f, func(b *BlacklistEntry) bool { return b.Both })
	return unanswered || malicious
}

// block looks for an unexpired blacklist entry that matches any of the given variants of a number. The first argument
// selects the list, the scope and the account. For each variant, it tries the account's own entry and then the entry
// for all accounts. It ignores entries that the white list overrides.
func (s *State) block(where Key, f *number.Forms, applies func(*BlacklistEntry) bool) (Key, bool) {
	for n := range f.All() {
		for _, account := range [...]string{where.Account, ""} {
			k := Key{where.List, where.Scope, account, n.Digits}
			if b := s.blacklist.Get(k); b != nil && b.inForce(s.env.Now) && applies(b) && !s.lists.Lifted(f, n.Digits) {
				return k, true
			}
		}
	}
	return Key{}, false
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
	k := after.Key()
	return s.blacklist.Page(&k, table.PageSize(limit), keep)
}
