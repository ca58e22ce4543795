// Package route chooses the routing gateways for a call and their order.
//
// An [Index] finds gateways by the prefixes of the callee, and an [Order] ranks them. The state machine supplies
// further data on demand through [Switch]. This covers data that changes with every call (live calls, limits) and data
// that is expensive to compute (prices, quality, number rules). The result is a pure function of these inputs.
//
// A [Meter] measures a gateway over a sliding window, and a [Breaker] detects when its quality drops. Both are plain
// values that the state machine keeps in its records. The package holds no state and knows nothing about accounts.
package route

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"tandem/fsm/number"
)

const (
	// MaxCandidates is the maximum number of gateways that are tried for one call. No caller would wait for more
	// attempts.
	MaxCandidates = 8
	// MaxSkipped is the maximum number of skipped gateways that a selection lists.
	MaxSkipped = 64
)

// Gateway holds the settings of a routing gateway that are needed to look it up by prefix and to rank it.
type Gateway struct {
	ID       string
	Prefixes []string // callee prefixes in normal form; "" matches every callee
	// Terminate stops the search for routes at this gateway's prefix. Gateways that match the called number only with a
	// shorter prefix are not used.
	Terminate bool
	// Fixed means that the gateway's priority never varies from the Priority field, so the gateway can be ranked
	// without fetching its [Facts].
	Fixed    bool
	Priority int32
}

// Facts holds the priority, load and availability of a gateway at the time of a call.
type Facts struct {
	Priority int32  // lower values are tried first
	Live     uint32 // number of live calls
	Lines    uint32 // maximum number of concurrent calls; 0: no limit
	Weight   uint32 // the gateway's share of calls among gateways of equal rank; 0 counts as 1
	Demoted  bool   // the gateway ranks after all gateways that are not demoted
	Last     bool   // the gateway ranks even after the demoted gateways
	// Skip is the reason why the gateway is not a candidate, if that is already known.
	Skip Reason
}

// Ref is the position of a gateway in an [Index]. At first, it is the position in the list that the index was built from.
type Ref uint16

// Switch is the interface through which route selection gets the current state, prices and quality of gateways for one
// call.
type Switch interface {
	// Facts writes the current state of gateway g into f. It is called at most once for each gateway that matches the
	// call.
	Facts(g Ref, f *Facts)
	// Quote loads the prices of the given gateways in one batch. It is called before the method Refuse checks these
	// gateways, because one batch is faster than a lookup for each gateway.
	Quote(gateways []Ref)
	// Score fills in the score of each given gateway for one sort key: ByCost, ByASR, ByACD or ByPDD. It is called only
	// for gateways that rank equally on all earlier sort keys.
	Score(tied []RankEntry, key Key)
	// Refuse checks a gateway against number rules, the blacklist and rates. It returns the reason to skip the gateway,
	// or [Usable]. Routing calls it for each gateway, best first, until enough usable gateways are found.
	Refuse(g Ref) Reason
}

// Candidate is a routing gateway that routing has selected as a possible route for a call.
type Candidate struct {
	ID       string
	Prefix   string // the prefix by which it was found
	Priority int32
	Despite  Reason // for a last resort: why it would be skipped if there were another gateway
}

// Skip is a gateway that matches the callee's prefix but is left out of the call's routes, with the reason.
type Skip struct {
	ID     string
	Reason Reason
}

// Index finds routing gateways by prefix.
type Index struct {
	gateways []Gateway
	prefixes map[string]matches
	lengths  number.Lengths // the lengths of all present and former prefixes; bit 0 is the empty prefix
}

// matches holds the gateways that share one prefix.
type matches struct {
	entries []RankEntry // ascending by id
	// particular counts the gateways whose rank depends on their current state, or that have a second prefix that may match
	// the same number. If there are any, routing must evaluate each gateway of this prefix separately. Otherwise all the
	// gateways become candidates in one step.
	particular int
}

// NewIndex builds an index of up to 65,536 gateways. For an invalid prefix or a duplicate ID, the error names the gateway.
func NewIndex(gateways []Gateway) (*Index, error) {
	if len(gateways) > math.MaxUint16+1 {
		return nil, fmt.Errorf("too many gateways: %d", len(gateways))
	}
	x := &Index{gateways: slices.Clone(gateways), prefixes: map[string]matches{}}
	byID := make([]Ref, len(gateways))
	for i := range byID {
		byID[i] = Ref(i)
	}
	slices.SortFunc(byID, x.compareIDs) // in this order, no entry has to be moved
	for i, ref := range byID {
		if i > 0 && x.ID(byID[i-1]) == x.ID(ref) {
			return nil, fmt.Errorf("gateway %q is listed twice", x.ID(ref))
		}
		if err := x.link(ref); err != nil {
			return nil, err
		}
	}
	return x, nil
}

// Add adds a gateway with a new ID, which gets the next Ref. After an error, the index must not be used.
func (x *Index) Add(g Gateway) error {
	x.gateways = append(x.gateways, g)
	return x.link(Ref(len(x.gateways) - 1))
}

// Remove removes a gateway. The gateway with the highest Ref takes over its Ref.
func (x *Index) Remove(ref Ref) {
	g, last := &x.gateways[ref], Ref(len(x.gateways)-1)
	particular := g.particular()
	for _, p := range g.Prefixes {
		m := x.prefixes[p]
		i := x.place(m, ref)
		if x.prefixes[p] = (matches{slices.Delete(m.entries, i, i+1), m.particular - particular}); len(m.entries) == 1 {
			delete(x.prefixes, p)
		}
	}
	if ref != last {
		for _, p := range x.gateways[last].Prefixes {
			m := x.prefixes[p]
			m.entries[x.place(m, last)].gateway = ref
		}
	}
	*g = x.gateways[last]
	x.gateways = x.gateways[:last]
}

// link sorts the prefixes of a gateway and enters it under each of them.
func (x *Index) link(ref Ref) (err error) {
	g := &x.gateways[ref]
	if g.Prefixes, err = number.Prefixes(g.Prefixes); err != nil {
		return fmt.Errorf("gateway %q: %w", g.ID, err)
	}
	particular := g.particular()
	for _, p := range g.Prefixes {
		m, entry := x.prefixes[p], RankEntry{match: match{gateway: ref, length: uint8(len(p)), priority: g.Priority, deferred: g.deferred()}}
		x.prefixes[p] = matches{slices.Insert(m.entries, x.place(m, ref), entry), m.particular + particular}
		x.lengths |= 1 << len(p)
	}
	return nil
}

// place returns the position that a gateway has, or would get, among the gateways of a prefix.
func (x *Index) place(m matches, ref Ref) int {
	i, _ := slices.BinarySearchFunc(m.entries, ref, func(e RankEntry, ref Ref) int { return x.compareIDs(e.gateway, ref) })
	return i
}

// deferred reports whether the gateway can be ranked without its [Facts].
func (g *Gateway) deferred() bool { return g.Fixed && !g.Terminate }

// particular returns what the gateway adds to the field of that name in [matches].
func (g *Gateway) particular() int {
	if nest(g.Prefixes) || !g.deferred() {
		return 1
	}
	return 0
}

// nest reports whether any of the sorted prefixes begins with another of them.
func nest(prefixes []string) bool {
	for i := 1; i < len(prefixes); i++ {
		if strings.HasPrefix(prefixes[i], prefixes[i-1]) {
			return true
		}
	}
	return false
}

// Longest returns the length of the longest prefix of any gateway that n starts with, or 0.
func (x *Index) Longest(n string) int {
	length := len(n)
	for length > 0 && x.prefixes[n[:length]].entries == nil {
		length--
	}
	return length
}

// ID returns the id of a gateway.
func (x *Index) ID(g Ref) string { return x.gateways[g].ID }

func (x *Index) compareIDs(a, b Ref) int { return cmp.Compare(x.ID(a), x.ID(b)) }
