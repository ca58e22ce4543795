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
	// MaxCandidates is the maximum number of gateways in a plan. No caller would wait for a ninth attempt.
	MaxCandidates = 8
	// MaxSkipped is the maximum number of skipped gateways that a selection lists.
	MaxSkipped = 64
)

// Gateway holds the settings of a routing gateway that the index needs.
type Gateway struct {
	ID       string
	Prefixes []string // callee prefixes in normal form; "" matches every callee
	// Terminate excludes all prefixes that are shorter than the prefix by which this gateway was found.
	Terminate bool
	// Fixed means that the gateway's [Facts] always have the Priority below, so it can be ranked without fetching them.
	Fixed    bool
	Priority int32
}

// Facts is the state of a gateway at the moment of a call.
type Facts struct {
	Priority int32  // lower values are tried first
	Live     uint32 // number of live calls
	Lines    uint32 // maximum number of concurrent calls; 0: no limit
	Weight   uint32 // its share among gateways of equal rank; 0 counts as 1
	Demoted  bool   // it ranks after all gateways that are not demoted
	// Skip is the reason why the gateway is not a candidate, if that is already known.
	Skip Reason
}

// Ref is the position of a gateway in the list that the [Index] was built from.
type Ref uint16

// Switch supplies the current data about gateways during the selection for one call.
type Switch interface {
	// Facts fills in the state of a gateway. It is called at most once for each matching gateway.
	Facts(g Ref, f *Facts)
	// Quote announces the gateways that will be passed to Refuse next, because it is faster to look up their prices
	// together.
	Quote(gateways []Ref)
	// Score sets the gateways' scores for the key ByCost, ByASR, ByACD or ByPDD. It is called only for gateways that
	// the previous keys left tied.
	Score(tied []Rival, key Key)
	// Refuse checks a gateway against number rules, the blacklist and rates. It returns the reason to skip the gateway,
	// or [Usable]. It is called in ranking order until there are enough candidates.
	Refuse(g Ref) Reason
}

// Candidate is a chosen gateway.
type Candidate struct {
	ID       string
	Prefix   string // the prefix by which it was found
	Priority int32
	Despite  Reason // why it would be skipped if the number had another gateway
}

// Skip is a gateway that was found and not chosen.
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
	rivals []Rival // ascending by id
	// particular is set if the facts of some gateway are needed at once, or if some gateway may also match the number
	// by another prefix. Otherwise the search can add all the gateways without examining them.
	particular bool
}

// NewIndex builds an index of up to 65,536 gateways. Its cost is proportional to the total number of prefixes, so after
// many changes it should be built only once, at the next call. For an invalid prefix or a duplicate ID, the error names
// the gateway.
func NewIndex(gateways []Gateway) (*Index, error) {
	if len(gateways) > math.MaxUint16+1 {
		return nil, fmt.Errorf("%d gateways: too many", len(gateways))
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
			return nil, fmt.Errorf("gateway %q: twice", g.ID)
		}
		prefixes, err := number.Prefixes(g.Prefixes)
		if err != nil {
			return nil, fmt.Errorf("gateway %q: %w", g.ID, err)
		}
		deferred, nested := g.Fixed && !g.Terminate, nest(prefixes)
		for _, p := range prefixes {
			m := x.prefixes[p]
			m.rivals = append(m.rivals, Rival{match: match{gateway: ref, length: uint8(len(p)), priority: g.Priority, deferred: deferred}})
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

// ID returns the id of a gateway.
func (x *Index) ID(g Ref) string { return x.gateways[g].ID }

func (x *Index) compareIDs(a, b Ref) int { return cmp.Compare(x.ID(a), x.ID(b)) }
