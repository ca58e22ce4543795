package replica

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/gaissmai/bart"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/fsm/table"
)

// IndexBlocksEvery is how often a node calls [Replica.IndexBlocks].
const IndexBlocksEvery = time.Second

// blockIndex is an immutable copy of the networks that operators have blocked. Apply discards it together with any change
// that affects it, so it never disagrees with the state.
type blockIndex struct {
	networks blockTable // nil while the index is being built
	until    core.Time  // when the first entry expires; 0 means never
}

// blockTable hides a [bart.Table] from the packages that import the replica (CONTRIBUTING.md, "Generic types").
type blockTable interface {
	Insert(netip.Prefix, block)
	Lookup(netip.Addr) (block, bool)
}

type block struct {
	entry      fraud.Key
	exceptions bool // the white list may contain addresses of the network
}

func (ix *blockIndex) expired(now core.Time) bool { return ix.until != 0 && now >= ix.until }

// SourceBlock returns the result of [fraud.State.SourceBlock]. It is called for junk packets, which must not delay Apply.
// It therefore locks the state only while there is no index, and for a blocked network that has exceptions.
func (r *Replica) SourceBlock(from netip.Addr) (entry fraud.Key, blocked bool) {
	if ix := r.blocks.Load(); ix != nil && ix.networks != nil {
		if b, found := ix.networks.Lookup(from.Unmap().WithZone("")); !b.exceptions {
			return b.entry, found
		}
	}
	r.View(func(s *fsm.State) { entry, blocked = s.Fraud.SourceBlock(core.Addr{IP: from.As16()}) })
	return entry, blocked
}

// IndexBlocks builds the index for [Replica.SourceBlock] if there is none. It reads the blacklist page by page, and
// drops the result if the blocks have changed meanwhile.
func (r *Replica) IndexBlocks(context.Context) {
	building := new(blockIndex)
	if !r.blocks.CompareAndSwap(nil, building) {
		return
	}
	ix := &blockIndex{networks: new(bart.Table[block])}
	for after := (&fraud.BlacklistEntry{List: fraud.Addresses}); after != nil; {
		r.View(func(s *fsm.State) { after = ix.addPage(s, after) })
	}
	r.View(func(s *fsm.State) {
		if ix.expired(s.At()) {
			ix = nil
		}
		r.blocks.CompareAndSwap(building, ix)
	})
}

// addPage adds the blocks of one page of the blacklist. It returns the page's last entry, or nil after the last page.
func (ix *blockIndex) addPage(s *fsm.State, after *fraud.BlacklistEntry) (last *fraud.BlacklistEntry) {
	white, _ := s.Record(core.Subject{Kind: core.SubjectNetworkList, ID: lists.Whitelist}).(*lists.NetworkList)
	imported := white != nil && white.Table != "" // the index does not follow imports
	page := s.Fraud.BlacklistEntries(fraud.Addresses, after, table.MaxPage)
	for i := range page {
		if last = &page[i]; !last.Manual || last.Scope != "" {
			continue
		}
		network, _ := fraud.ParseSource(last.Number) // Apply has validated it
		ix.networks.Insert(Prefix(network), block{last.Key(), imported || s.Lists.WhitelistedNetwork(network)})
		if last.Until != 0 {
			ix.until = min(cmp.Or(ix.until, last.Until), last.Until)
		}
	}
	return last
}

// dropStaleBlocks discards the index if an applied entry has outdated it. The caller must hold mu for writing.
func (r *Replica) dropStaleBlocks(commands []core.Command, events []core.Event) {
	ix := r.blocks.Load()
	if ix != nil && (ix.expired(r.state.At()) || slices.ContainsFunc(commands, changesBlocks) || slices.ContainsFunc(events, changesWhitelist)) {
		r.blocks.Store(nil)
	}
}

func changesBlocks(cmd core.Command) bool {
	switch b := unwrap(cmd.Body).(type) {
	case *fraud.PutBlacklistEntry:
		return b.BlacklistEntry.List == fraud.Addresses && b.BlacklistEntry.Node == "" // the index has no automatic bans
	case *fraud.DeleteBlacklistEntry:
		return b.List == fraud.Addresses
	}
	return false
}

func changesWhitelist(e core.Event) bool {
	return e.Kind == core.EventConfig && e.ID == lists.Whitelist
}
