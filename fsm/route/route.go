// Package route chooses the routing gateways for a call and their order.
//
// An [Index] finds gateways by the prefixes of the callee, and an [Order] ranks them.
// What changes with every call (live calls, limits) and what is expensive to find out
// (prices, quality, number rules) the state machine supplies through [Switch] when it is
// asked. The result is a pure function of both.
//
// A [Meter] measures a gateway over a sliding window and a [Breaker] notices when it
// turns bad. Both are plain values that the state machine keeps in its records: the
// package holds no state and knows nothing of accounts.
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
	// MaxCandidates is how many gateways a plan has at most. No caller waits for
	// a ninth.
	MaxCandidates = 8
	// MaxSkipped is how many gateways that were not chosen a selection names.
	MaxSkipped = 64
)

// Gateway is what the index knows of a routing gateway.
type Gateway struct {
	ID       string
	Prefixes []string // of callees, in normal form; "" is every callee
	// Terminate ends the search at the length of the prefix by which this
	// gateway was found.
	Terminate bool
	// Fixed says that its [Facts] always have this Priority, so it can be ranked without them.
	Fixed    bool
	Priority int32
}

// Facts is the state of a gateway at the moment of a call.
type Facts struct {
	Priority int32  // lower values are tried first
	Live     uint32 // calls now
	Lines    uint32 // most calls at once; 0: no limit
	Weight   uint32 // its share among gateways of equal rank; 0 counts as 1
	Demoted  bool   // it ranks behind all gateways that are not
	// Skip says why the gateway is no candidate, if that is known already.
	Skip Reason
}

// Ref is the position of a gateway in the list that the [Index] was built from.
type Ref uint16

// Switch answers for the gateways of one call.
type Switch interface {
	// Facts fills in the state of a gateway. It is called at most once for each that matches.
	Facts(g Ref, f *Facts)
	// Quote names gateways before it is asked whether it refuses them: prices are cheaper to
	// look up together.
	Quote(gateways []Ref)
	// Score fills in how gateways rank by ByCost, ByASR, ByACD or ByPDD. It is called only for
	// those that the keys before have left tied.
	Score(tied []Rival, key Key)
	// Refuse says why a gateway that could be chosen must not be, or [Usable]:
	// number rules, blacklist, rates. It is called in the order of choice until
	// there are enough candidates.
	Refuse(g Ref) Reason
}

// Candidate is a chosen gateway.
type Candidate struct {
	ID       string
	Prefix   string // by which it was found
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
	lengths  number.Lengths // of prefixes; bit 0: the empty prefix
}

// matches are the gateways that have one prefix.
type matches struct {
	rivals []Rival // ascending by id
	// particular says that one of them cannot wait for its facts, or may also be found by another
	// prefix of the same number. Otherwise a lazy search takes them all without a look.
	particular bool
}

// NewIndex builds the index of up to 65,536 gateways. The cost is that of all
// their prefixes, so who changes many gateways builds it once, at the next
// call. Errors name the gateway: a prefix that is none, an id that is there twice.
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

// nest reports whether one of some sorted prefixes begins with another.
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
