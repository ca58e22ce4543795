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

// Prefix lengths in the 128 bits of a [core.Prefix].
const (
	senderBits6 = 64     // one sender controls a whole IPv6 /64, so an IPv6 address stands for that network
	widestBits4 = 96 + 8 // a wider network is probably a typing error, which would lock out the customers
	widestBits6 = 16
)

// ParseSource parses a source of traffic that can be blocked: "192.0.2.1", "192.0.2.1:5060" or "192.0.2.0/24", or the
// same forms in IPv6. It ignores the port, because a sender can choose any port.
func ParseSource(text string) (core.Prefix, error) {
	if a, err := core.ParseAddr(text); err == nil {
		return senderOf(a.IP), nil
	}
	p, err := core.ParsePrefix(text)
	if err != nil {
		return p, err
	}
	if p.Bits < widestBits6 || p.Is4() && p.Bits < widestBits4 {
		return p, fmt.Errorf("the network %s is too large: the limit is /8 for IPv4 and /16 for IPv6", p)
	}
	p.Bits = min(p.Bits, senderOf(p.IP).Bits)
	return p.Masked(), nil
}

// SourceName returns the Number of the blacklist entry for a result of [ParseSource].
func SourceName(p core.Prefix) string {
	if p == senderOf(p.IP) {
		return string(core.AppendIP(nil, p.IP))
	}
	return p.String()
}

// senderOf returns the smallest network that can be blocked and contains ip.
func senderOf(ip [16]byte) core.Prefix {
	if core.Is4(ip) {
		return core.Prefix{IP: ip, Bits: 128}
	}
	return core.Prefix{IP: ip, Bits: senderBits6}.Masked()
}

// putAddress bans an IP address, a network, or a single user at an address.
func (s *State) putAddress(put *PutBlacklistEntry) core.Outcome {
	b := &put.BlacklistEntry
	source, err := ParseSource(b.Number)
	single := source == senderOf(source.IP)
	switch {
	case err != nil:
		return core.Invalidf("number", "%v", err)
	case b.Scope != "" && !single:
		return core.Invalidf("scope", "does not apply to a blocked network")
	case b.Scope != "" && !core.IsName(strings.Replace(b.Scope, "@", ".", 1)): // a user in a SIP domain is named USER@DOMAIN
		return core.Invalidf("scope", "%q may contain only letters, digits and . _ -", b.Scope)
	case b.Account != "":
		return core.Invalidf("account", "does not apply to a blocked IP address")
	case put.For < 0:
		return core.Invalidf("for", "%s must not be negative", put.For)
	case single && s.whitelisted(source.IP):
		return core.Invalidf("number", "%s is on the white list: remove it from the network list \"whitelist\" first", b.Number)
	}
	n := BlacklistEntry{Number: SourceName(source), List: Addresses, Scope: b.Scope, Since: s.env.Now, Manual: b.Node == "", Memo: b.Memo}
	k := n.Key()
	old := s.blacklist.Get(k)
	switch {
	case old == nil && (s.blacklist.Len() >= maxBlacklistEntries || !n.Manual && s.ix.addresses >= maxBlockedAddresses):
		return core.Reject(core.Full, fmt.Sprintf("the dynamic blacklist already holds %d IP addresses", s.ix.addresses))
	case old != nil && old.Manual && !n.Manual:
		return core.Outcome{} // an automatic ban never replaces a manual ban
	case old != nil:
		n.Since, n.Hits, n.LastHit = old.Since, old.Hits, old.LastHit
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

// SourceBlock returns the key of the entry by which an operator has blocked an address. If several entries contain the
// address, the smallest network applies. An address on the white list is never blocked.
func (s *State) SourceBlock(from core.Addr) (Key, bool) {
	if s.ix.addresses == 0 || from.IsZero() {
		return Key{}, false
	}
	widest := uint8(widestBits6)
	if from.Is4() {
		widest = widestBits4
	}
	for p := senderOf(from.IP); p.Bits >= widest; p.Bits-- {
		if s.ix.lengths[p.Bits] == 0 {
			continue
		}
		k := Key{List: uint8(Addresses), Number: SourceName(p.Masked())}
		if b := s.blacklist.Get(k); b != nil && b.Manual && b.inForce(s.env.Now) && !s.whitelisted(from.IP) {
			return k, true
		}
	}
	return Key{}, false
}

// AccountsCutOff returns the sorted IDs of the accounts that a block of an address or a network would cut off.
func (s *State) AccountsCutOff(source core.Prefix) []string {
	return s.directory.AccountsIn(source, func(a core.Addr) bool { return s.whitelisted(a.IP) })
}

// indexAddress updates the indexes for an entry that was added (n = 1) or removed (n = -1). It ignores numbers.
func (s *State) indexAddress(k Key, n int32) {
	if BlacklistKind(k.List) == Addresses {
		source, _ := ParseSource(k.Number) // putAddress has checked the text
		s.ix.addresses += int(n)
		s.ix.lengths[source.Bits] += n
	}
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
	return s.lists.WhitelistedNetwork(senderOf(ip))
}
