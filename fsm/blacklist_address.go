package fsm

import (
	"cmp"
	"fmt"

	"tandem/fsm/fraud"
)

// maxBlockedAddresses limits the addresses that nodes block automatically after wrong passwords. Numbers share the same
// blacklist, and an attacker with many addresses must not be able to fill it.
const maxBlockedAddresses = 20_000

// putAddress bans an IP address, or a single user at that address.
func (s *State) putAddress(put *PutBlacklistEntry) Result {
	b := &put.BlacklistEntry
	ip, ok := parseIP(b.Number)
	switch {
	case !ok:
		return invalid("number", "%q is no IP address", b.Number)
	case b.Scope != "" && !isName(b.Scope):
		return invalid("scope", "%q: letters, digits and . _ - only", b.Scope)
	case b.Account != "":
		return invalid("account", "an address has none")
	case put.For < 0:
		return invalid("for", "%s: negative", put.For)
	}
	n := BlacklistEntry{Number: string(appendIP(nil, ip)), List: Addresses, Scope: b.Scope, Since: s.now, Manual: b.Node == "", Memo: b.Memo}
	k := n.key()
	old := s.blacklist.get(k)
	switch {
	case old == nil && (s.blacklist.len() >= maxBlacklistEntries || !n.Manual && s.ix.addresses >= maxBlockedAddresses):
		return refuse(Full, fmt.Sprintf("%d addresses in the dynamic blacklist", s.ix.addresses))
	case old != nil && old.Manual && !n.Manual:
		return Result{} // an automatic ban never replaces a manual ban
	case old != nil:
		n.Since = old.Since
	}
	if !n.Manual {
		n.Node, n.Limit, n.Count, n.LastCall = b.Node, b.Limit, b.Count, s.now
	}
	if !put.Forever {
		n.Until = s.now.Add(cmp.Or(min(put.For, longestBlock), s.set.BlockExpire))
	}
	s.enlist(k, n)
	return Result{}
}

// AddressBan returns the entry that bans a user at an address. If user is empty, it returns the entry that bans the
// whole address.
func (s *State) AddressBan(ip Addr, user string) (BlacklistEntry, bool) {
	if s.ix.addresses == 0 {
		return BlacklistEntry{}, false
	}
	return one(s.blacklist, fraud.Key{List: uint8(Addresses), Scope: user, Number: string(appendIP(nil, ip.IP))})
}

// UserBans returns the entries that ban a user at an address.
func (s *State) UserBans(user string) []BlacklistEntry {
	if s.ix.addresses == 0 {
		return nil
	}
	return s.blacklist.page(nil, MaxPage, func(b *BlacklistEntry) bool { return b.List == Addresses && b.Scope == user })
}
