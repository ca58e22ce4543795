package fraud

import (
	"cmp"
	"fmt"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

// maxBlockedAddresses limits how many IP addresses can be banned automatically after wrong passwords. The same
// blacklist also holds telephone numbers, so an attacker with many addresses must not be able to fill it.
const maxBlockedAddresses = 20_000

// putAddress bans an IP address, or a single user at that address.
func (s *State) putAddress(put *PutBlacklistEntry) core.Outcome {
	b := &put.BlacklistEntry
	ip, ok := core.ParseIP(b.Number)
	switch {
	case !ok:
		return core.Invalidf("number", "%q is not an IP address", b.Number)
	case b.Scope != "" && !core.IsName(strings.Replace(b.Scope, "@", ".", 1)): // a user in a SIP domain is named USER@DOMAIN
		return core.Invalidf("scope", "%q may contain only letters, digits and . _ -", b.Scope)
	case b.Account != "":
		return core.Invalidf("account", "does not apply to a blocked IP address")
	case put.For < 0:
		return core.Invalidf("for", "%s must not be negative", put.For)
	case s.whitelisted(ip):
		return core.Invalidf("number", "%s is on the white list: remove it from the network list \"whitelist\" first", b.Number)
	}
	n := BlacklistEntry{Number: string(core.AppendIP(nil, ip)), List: Addresses, Scope: b.Scope, Since: s.env.Now, Manual: b.Node == "", Memo: b.Memo}
	k := n.key()
	old := s.blacklist.Get(k)
	switch {
	case old == nil && (s.blacklist.Len() >= maxBlacklistEntries || !n.Manual && s.ix.addresses >= maxBlockedAddresses):
		return core.Reject(core.Full, fmt.Sprintf("the dynamic blacklist already holds %d IP addresses", s.ix.addresses))
	case old != nil && old.Manual && !n.Manual:
		return core.Outcome{} // an automatic ban never replaces a manual ban
	case old != nil:
		n.Since = old.Since
	}
	if !n.Manual {
		n.Node, n.Limit, n.Count, n.LastCall = b.Node, b.Limit, b.Count, s.env.Now
	}
	if !put.Forever {
		n.Until = s.env.Now.Add(cmp.Or(min(put.For, longestBlock), s.env.Params.BlockExpire))
	}
	s.enlist(k, n)
	return core.Outcome{}
}

// AddressBan returns the entry that bans a user at an address. If user is empty, it returns the entry that bans the
// whole address.
func (s *State) AddressBan(ip core.Addr, user string) (BlacklistEntry, bool) {
	if s.ix.addresses == 0 || s.whitelisted(ip.IP) {
		return BlacklistEntry{}, false
	}
	return table.Copy(s.blacklist, Key{List: uint8(Addresses), Scope: user, Number: string(core.AppendIP(nil, ip.IP))})
}

// UserBans returns the entries that ban a user at an address.
func (s *State) UserBans(user string) []BlacklistEntry {
	if s.ix.addresses == 0 {
		return nil
	}
	return s.blacklist.Page(nil, table.MaxPage, func(b *BlacklistEntry) bool { return b.List == Addresses && b.Scope == user })
}

// whitelisted reports whether a ban of an address would hit the white list. An IPv6 ban covers a whole /64 network.
func (s *State) whitelisted(ip [16]byte) bool {
	banned := core.Prefix{IP: ip, Bits: 64}
	if core.Is4(ip) {
		banned.Bits = 128
	}
	return s.lists.WhitelistedNetwork(banned.Masked())
}
