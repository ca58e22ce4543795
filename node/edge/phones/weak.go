package phones

import (
	"crypto/md5"
	"crypto/sha256"
	"net/netip"
	"slices"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/data/replica"
)

// MarkWeak marks the HA1 digest of a phone's weak password with one more byte. Call it before the digest is encrypted. Such a
// password works only while [HasFixedSources] holds for the phone's account, and only from those sources.
func MarkWeak(ha1 []byte) []byte { return append(slices.Clip(ha1), 'w') }

// cutWeak returns a decrypted digest without the mark of [MarkWeak], and reports whether it had the mark.
func cutWeak(stored []byte) (ha1 []byte, weak bool) {
	if size := len(stored) - 1; size == md5.Size || size == sha256.Size {
		return stored[:size], true
	}
	return stored, false
}

// HasFixedSources reports whether the devices of an account can register and call only from a few known sites.
func HasFixedSources(st *fsm.State, account string) bool {
	a := st.Ledger.FindAccount(account)
	return a != nil && st.Params().CheckAccessIP && len(a.AccessIPs) > 0 &&
		!slices.ContainsFunc(a.AccessIPs, func(n core.Prefix) bool { return !client.FixedSource(replica.Prefix(n)) })
}

// allowsWeak reports whether a phone of an account may use a weak password from a source.
func allowsWeak(st *fsm.State, account string, from netip.AddrPort) bool {
	return HasFixedSources(st, account) && !st.Ledger.ExcludesSource(st.Ledger.FindAccount(account), addrOf(from))
}
