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
	// Skip is the reason why the gateway is not a candidate, if that is already known.
	Skip Reason
}

// Ref is the position of a gateway in the list that the [Index] was built from.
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

// Index finds routing gateways by prefix. It is immutable.
type Index struct {
	gateways []Gateway
	prefixes map[string]matches
	lengths  number.Lengths // the lengths of all prefixes; bit 0 is the empty prefix
}

// matches holds the gateways that share one prefix.
type matches struct {
	entries []RankEntry // ascending by id
	// particular is set if routing must evaluate each gateway of this prefix separately. That is necessary if a
	// gateway's rank depends on its current state, or if a gateway has a second prefix that may match the same number.
	// Otherwise all the gateways become candidates in one step.
	particular bool
}

// NewIndex builds an index of up to 65,536 gateways. Its cost is proportional to the total number of prefixes, so the
// index should be rebuilt when the next call is routed, and not after every change. For an invalid prefix or a
// duplicate ID, the error names the gateway.
func NewIndex(gateways []Gateway) (*Index, error) {
	if len(gateways) > math.MaxUint16+1 {
		return nil, fmt.Errorf("too many gateways: %d", len(gateways))
	}
	x := &Index{gateways: slices.Clone(gateways), prefixes: map[string]matches{}}
	byID := make([]Ref, len(gateways))
	for i := range byID {
		byID[i] = Ref(i)
	}
	slices.SortFunc(byID, x.compareIDs)
	for i, ref := range byID {
		g := &gateways[ref]
		if i > 0 && gateways[byID[i-1]].ID == g.ID {
			return nil, fmt.Errorf("gateway %q is listed twice", g.ID)
		}
		prefixes, err := number.Prefixes(g.Prefixes)
		if err != nil {
			return nil, fmt.Errorf("gateway %q: %w", g.ID, err)
		}
		deferred, nested := g.Fixed && !g.Terminate, nest(prefixes)
		for _, p := range prefixes {
			m := x.prefixes[p]
			m.entries = append(m.entries, RankEntry{match: match{gateway: ref, length: uint8(len(p)), priority: g.Priority, deferred: deferred}})
			m.particular = m.particular || nested || !deferred
			x.prefixes[p] = m
			x.lengths |= 1 << len(p)
		}
	}
	return x, nil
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
