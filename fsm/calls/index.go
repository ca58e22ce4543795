package calls

import (
	"maps"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/fraud"
)

// process is one incarnation of a node.
type process struct {
	node        core.NodeID
	incarnation uint64
}

// add adds a live call to the indexes. When remove is called for the call, its indexed fields must have the same values
// as they had for add.
func (x *indexes) add(c *Call) {
	x.owned.add(c.Owner, c.ID)
	x.putSurplus(c)
	x.served[process{c.Owner, c.Incarnation}]++
	for payer := range c.payers {
		x.paidBy.add(payer, c.ID)
		if payer != c.Account && c.LastGrant && c.Granted < c.MaxLength {
			if x.starved[payer] == nil {
				x.starved[payer] = callSets[string]{}
			}
			x.starved[payer].add(c.Account, c.ID)
		}
	}
	for _, rule := range c.FraudRules {
		x.watched[fraud.WatchKey{Rule: rule, Account: c.Account}]++
	}
	if c.LastGrant {
		x.lastGrants[c.Account]++
	}
	if c.Flags&FlagSilent != 0 {
		x.silent.add(c.Owner, c.ID)
	}
}

func (x *indexes) remove(c *Call) {
	x.owned.remove(c.Owner, c.ID)
	decrement(x.served, process{c.Owner, c.Incarnation})
	for payer := range c.payers {
		x.paidBy.remove(payer, c.ID)
		x.removeSurplus(payer, c.ID)
		if x.starved[payer].remove(c.Account, c.ID); len(x.starved[payer]) == 0 {
			delete(x.starved, payer)
		}
	}
	for _, rule := range c.FraudRules {
		decrement(x.watched, fraud.WatchKey{Rule: rule, Account: c.Account})
	}
	if c.LastGrant {
		decrement(x.lastGrants, c.Account)
	}
	if c.Flags&FlagSilent != 0 {
		x.silent.remove(c.Owner, c.ID)
	}
}

func decrement[K comparable](counts map[K]int, k K) {
	if n := counts[k]; n > 1 {
		counts[k] = n - 1
	} else {
		delete(counts, k)
	}
}

// callSets holds sets of calls, keyed by owner node or by account.
type callSets[K comparable] map[K]map[core.CallID]struct{}

func (s callSets[K]) add(n K, id core.CallID) {
	if s[n] == nil {
		s[n] = map[core.CallID]struct{}{}
	}
	s[n][id] = struct{}{}
}

func (s callSets[K]) remove(n K, id core.CallID) {
	if delete(s[n], id); len(s[n]) == 0 {
		delete(s, n)
	}
}

// of returns the sorted IDs of the calls under key n.
func (s callSets[K]) of(n K) []core.CallID {
	return slices.SortedFunc(maps.Keys(s[n]), core.CallID.Compare)
}

// putSurplus updates the surplus indexes after a call is answered or its grant or rates change.
func (x *indexes) putSurplus(c *Call) {
	for payer := range c.payers {
		if of := x.surplus[payer]; of != nil {
			of.put(c.surplusKey(payer))
		}
	}
}

func (x *indexes) removeSurplus(payer string, id core.CallID) {
	if of := x.surplus[payer]; of != nil {
		if of.remove(id); len(of.keys) == 0 {
			delete(x.surplus, payer)
		}
	}
}

// usePooled counts a call against the caller pool number, if any, that it presents to its current gateway.
func (x *indexes) usePooled(c *Call) {
	if n := c.candidate().Pooled; n != "" {
		x.pooled[n]++
	}
}
