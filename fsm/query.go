package fsm

import (
	"maps"
	"slices"

	"tandem/billing"
	"tandem/fsm/route"
)

// The query methods read the state for APIs and local views. Any number of them may run concurrently, but not
// concurrently with Apply, Snapshot or InstallRates. They return shallow copies: the slices in the results are shared
// and must not be modified.

// MaxPage is the maximum number of records that one query returns.
const MaxPage = 1000

func limited(n int) int {
	if n <= 0 || n > MaxPage {
		return MaxPage
	}
	return n
}

func one[K comparable, V any](t table[K, V], k K) (V, bool) {
	if v := t.get(k); v != nil {
		return *v, true
	}
	var none V
	return none, false
}

func list[V any](t table[string, V], after string, limit int) []V {
	return t.page(&after, limited(limit), nil)
}

// Account returns the account with the given ID and reports whether it exists.
func (s *State) Account(id string) (Account, bool) { return one(s.accounts, id) }

// Accounts returns up to limit accounts whose IDs sort after the given ID, in ID order.
func (s *State) Accounts(after string, limit int) []Account { return list(s.accounts, after, limit) }

// House returns the balance of a house account, such as house:revenue, in the given currency.
func (s *State) House(name, currency string) billing.Amount {
	b, _ := one(s.houses, houseKey{name, currency})
	return b.Funds
}

// HouseBalance is the balance of one house account.
type HouseBalance struct {
	Name     string
	Currency string
	Amount   billing.Amount
}

// Houses returns the balances of all house accounts, sorted by name and currency.
func (s *State) Houses() []HouseBalance {
	var out []HouseBalance
	for _, k := range s.houses.keys() {
		out = append(out, HouseBalance{k.Name, k.Currency, s.houses.get(k).Funds})
	}
	return out
}

// MappingGateway returns the mapping gateway with the given ID and reports whether it exists.
func (s *State) MappingGateway(id string) (MappingGateway, bool) { return one(s.mappings, id) }

// MappingGateways returns up to limit mapping gateways whose IDs sort after the given ID, in ID order.
func (s *State) MappingGateways(after string, limit int) []MappingGateway {
	return list(s.mappings, after, limit)
}

// RoutingGateway returns the routing gateway with the given ID and reports whether it exists.
func (s *State) RoutingGateway(id string) (RoutingGateway, bool) { return one(s.routings, id) }

// RoutingGateways returns up to limit routing gateways whose IDs sort after the given ID, in ID order.
func (s *State) RoutingGateways(after string, limit int) []RoutingGateway {
	return list(s.routings, after, limit)
}

// RateTable returns a rate table's settings.
func (s *State) RateTable(id string) (RateTable, bool) { return one(s.prices, id) }

// RateTables returns up to limit rate tables whose IDs sort after the given ID, in ID order.
func (s *State) RateTables(after string, limit int) []RateTable { return list(s.prices, after, limit) }

// LookupRate returns the row of a rate table that applies to number at the given time, and the version that contains
// the row. ok is false if there is no such table or row.
func (s *State) LookupRate(table, number string, at Time) (row RateRow, version uint64, ok bool) {
	t := s.prices.get(table)
	if t == nil {
		return RateRow{}, 0, false
	}
	found, _, version := s.reader().rowAt(nil, t, number, at)
	if found == nil {
		return RateRow{}, version, false
	}
	return *found, version, true
}

// RateVersion is one version of a rate table.
type RateVersion struct {
	Version uint64
	Rows    uint32 // number of imported rows
	Changes int    // number of prefixes changed individually since the import
	At      Time   // when its import began
	From    Time   // when it takes effect; set only while the version is pending
	Memo    string
}

// RateVersions returns the versions of a table, oldest first.
func (s *State) RateVersions(table string) (out []RateVersion) {
	t := s.prices.get(table)
	if t == nil {
		return nil
	}
	for _, k := range s.versionsOf(table) {
		v := s.versions.get(k)
		r := RateVersion{Version: k.Version, Rows: v.Rows, At: v.At, Memo: v.Memo}
		if i := t.pending(k.Version); i >= 0 {
			r.From = t.Pending[i].From
		}
		if c := s.ix.changed[k]; c != nil {
			r.Changes = len(c.prefixes)
		}
		out = append(out, r)
	}
	return out
}

// Calendar returns the calendar with the given ID and reports whether it exists.
func (s *State) Calendar(id string) (Calendar, bool) { return one(s.calendars, id) }

// reader returns a shallow copy of the state on which a query can run the lookup code of Apply. Indexes and scratch
// data that this code caches are stored in the copy, not in the original.
func (s *State) reader() *State {
	c := *s
	c.now = c.head.At
	c.selection, c.routing = route.Selection{}, routing{}
	c.ix.rates = maps.Clone(s.ix.rates)
	return &c
}

// Params returns the current values of the system parameters.
func (s *State) Params() Params { return s.set }

// ParameterValue returns the value that was set for the named parameter. It returns false if the parameter is at its
// default.
func (s *State) ParameterValue(name string) (string, bool) {
	p, ok := one(s.params, name)
	return p.Value, ok
}

// NumberList returns the number list with the given name and reports whether it exists.
func (s *State) NumberList(name string) (NumberList, bool) { return one(s.lists, name) }

// Token returns a token's record.
func (s *State) Token(id string) (Token, bool) { return one(s.tokens, id) }

// Tokens returns up to limit tokens whose IDs sort after the given ID, in ID order.
func (s *State) Tokens(after string, limit int) []Token { return list(s.tokens, after, limit) }

// Member returns the record of a node and reports whether it exists.
func (s *State) Member(id NodeID) (Member, bool) { return one(s.members, id) }

// InCharge returns the node that runs cluster-wide tasks such as alarms and scheduled mail, or "" if there is none.
// This is normally the leader. A witness has no keys and no records, so while a witness leads, it is the first node by
// name that is up and is not a witness.
func (s *State) InCharge(leader NodeID) NodeID {
	if m := s.members.get(leader); m == nil || !m.Witness {
		return leader
	}
	for _, m := range s.Members() {
		if m.Up && !m.Witness {
			return m.Node
		}
	}
	return ""
}

// Members returns all nodes that have ever been up, sorted by name.
func (s *State) Members() []Member { return s.members.page(nil, maxMembers, nil) }

// EachMember calls f for every node that has ever been up, in no particular order. f must not modify or retain its
// argument.
func (s *State) EachMember(f func(*Member)) {
	s.members.each(func(_ NodeID, m *Member) { f(m) })
}

// Address returns the service address with the given IP and reports whether it exists.
func (s *State) Address(ip string) (Address, bool) { return one(s.addresses, ip) }

// Addresses returns all service addresses, sorted by their IP strings.
func (s *State) Addresses() []Address { return s.addresses.page(nil, maxAddresses, nil) }

// OwnedAddresses returns the service addresses that the given incarnation of node n must serve, sorted by their IP
// strings.
func (s *State) OwnedAddresses(n NodeID, incarnation uint64) []Address {
	return s.addresses.page(nil, maxAddresses, func(a *Address) bool {
		return a.Owner == n && a.Incarnation == incarnation
	})
}

// Call returns a live call.
func (s *State) Call(id CallID) (Call, bool) { return one(s.calls, id) }

// CallFilter selects live calls. An empty field matches every call.
type CallFilter struct {
	Account string
	Ingress string
	Egress  string
	Owner   NodeID
	Number  string // caller or callee, normalised
}

// Calls returns up to limit live calls that match f and whose IDs sort after the given ID, in ID order.
func (s *State) Calls(f CallFilter, after CallID, limit int) []Call {
	var from *CallID
	if after != (CallID{}) {
		from = &after
	}
	return s.calls.page(from, limited(limit), func(c *Call) bool {
		return (f.Account == "" || c.Account == f.Account) && (f.Ingress == "" || c.Ingress == f.Ingress) &&
			(f.Egress == "" || c.gateway() == f.Egress) && (f.Owner == "" || c.Owner == f.Owner) &&
			(f.Number == "" || c.Caller == f.Number || c.Callee == f.Number)
	})
}

// CountOwnedCalls returns the number of calls in [State.OwnedCalls], in constant time.
func (s *State) CountOwnedCalls(n NodeID, incarnation uint64) int {
	return s.ix.served[process{n, incarnation}]
}

// ContainsNumber reports whether a number list or a number group contains a normalised number.
func (s *State) ContainsNumber(set Subject, n string) bool {
	if set.Kind == SubjectNumberList {
		return s.listed(set.ID, n)
	}
	g := s.groups.get(set.ID)
	return g != nil && s.inGroup(g.ID, n)
}

// EachCall calls visit for every live call, in no particular order. visit must not modify or retain its argument.
func (s *State) EachCall(visit func(*Call)) {
	s.calls.each(func(_ CallID, c *Call) { visit(c) })
}

// OwnedCalls returns the sorted IDs of the live calls that the given incarnation of node n owns and must serve.
func (s *State) OwnedCalls(n NodeID, incarnation uint64) []CallID {
	return slices.DeleteFunc(s.ix.owned.of(n), func(id CallID) bool { return s.calls.get(id).Incarnation != incarnation })
}

// Grant returns the grant that the current reservation of a live call allows. It returns false if the call is not live.
func (s *State) Grant(id CallID) (Grant, bool) {
	c := s.calls.get(id)
	if c == nil {
		return Grant{}, false
	}
	return c.Grant(), true
}

// Grant returns the grant that the call's current reservation allows.
func (c *Call) Grant() Grant { return c.grant(min(c.Granted, longestQuota)) }

// Ended returns the CDR sequence number of a recently ended call. ok is false if the call has no tombstone.
func (s *State) Ended(id CallID) (cdr uint64, ok bool) {
	t, ok := one(s.ended, id)
	return t.CDR, ok
}

// Ingress returns the mapping gateway that a call from the given address would belong to. The result may be used to
// reject a call early, but never to grant anything.
func (s *State) Ingress(from Addr, callee string) (MappingGateway, bool) {
	return one(s.mappings, s.ix.sources.find(from, callee))
}

// Blocked returns the dynamic blacklist entry that would block a call of the account at the given time, and reports
// whether the call is blocked. It is used to reject calls early.
func (s *State) Blocked(account, caller, callee string, at Time) (BlacklistEntry, bool) {
	if s.listed(listWhite, caller) || s.listed(listWhite, callee) || s.Emergency(callee) {
		return BlacklistEntry{}, false
	}
	for _, k := range []struct {
		list   BlacklistKind
		number string
	}{{Malicious, caller}, {Concurrent, caller}, {NoAnswer, callee}} {
		if found, ok := s.block(k.list, "", account, k.number); ok {
			b := s.blacklist.get(found)
			return *b, b.Until == 0 || at < b.Until
		}
	}
	return BlacklistEntry{}, false
}

// BlacklistEntriesOf returns the blacklist entries for a number, sorted by list, scope and account.
func (s *State) BlacklistEntriesOf(number string) []BlacklistEntry {
	return s.blacklist.page(nil, MaxPage, func(b *BlacklistEntry) bool { return b.Number == number })
}

// BlacklistEntries returns up to limit entries of list l that sort after the given entry, ordered by scope, account and
// number. If l is 0, it returns entries of all lists. If after is nil, it starts at the first entry.
func (s *State) BlacklistEntries(l BlacklistKind, after *BlacklistEntry, limit int) []BlacklistEntry {
	keep := func(b *BlacklistEntry) bool { return l == 0 || b.List == l }
	if after == nil {
		return s.blacklist.page(nil, limited(limit), keep)
	}
	k := after.key()
	return s.blacklist.page(&k, limited(limit), keep)
}

// Counts holds the number of records of each kind, for metrics.
type Counts struct {
	Accounts, MappingGateways, RoutingGateways, RateTables, RateRows int
	Calls, Ended, BlacklistEntries, Windows, Results, Keys, Members  int
	Phones, Bindings                                                 int
	CDRs, Transfers                                                  uint64 // latest sequence numbers
	Evicted                                                          uint64 // fraud windows that this replica dropped to stay within limits
}

// Counts returns the number of records of each kind.
func (s *State) Counts() Counts {
	return Counts{
		Accounts: s.accounts.len(), MappingGateways: s.mappings.len(), RoutingGateways: s.routings.len(),
		RateTables: s.prices.len(), RateRows: s.ix.rateRows, Calls: s.calls.len(), Ended: s.ended.len(),
		BlacklistEntries: s.blacklist.len(), Windows: s.windows.len(), Results: s.results.len(), Keys: s.keys.len(),
		Members: s.members.len(), Phones: s.phones.len(), Bindings: s.bindings.len(), CDRs: s.head.CDRs, Transfers: s.head.Transfers,
		Evicted: s.ix.watch.malicious.Evicted() + s.ix.watch.noAnswer.Evicted(),
	}
}
