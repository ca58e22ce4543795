package calls

import (
	"cmp"
	"sort"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

// surplusIndex sorts an account's calls by the time up to which they are funded. It finds the calls that can give up
// reserved money for other calls. The index is built when the account first runs short of money, and dropped when its
// last call ends. Accounts with enough money therefore need no index.
type surplusIndex struct {
	ringing, answered table.Ranks[surplusKey]
	keys              map[core.CallID]surplusKey
}

// surplusKey orders the calls that could be shortened to free some of their reserved money. The key holds the time up
// to which the call is funded. To free any money, the call must be cut to end before that time.
type surplusKey struct {
	call     core.CallID
	answered bool
	until    core.Time // for an unanswered call, an offset from the future answer
}

func latestFirst(a, b surplusKey) int {
	return cmp.Or(cmp.Compare(b.until, a.until), a.call.Compare(b.call))
}

func (c *Call) surplusKey(payer string) surplusKey {
	k := surplusKey{call: c.ID, answered: c.Answered != 0}
	if !c.Emergency() {
		// Find the shortest talk time whose cost uses up the call's whole reservation, to the millisecond.
		needed := sort.Search(int(c.Granted.Milliseconds()), func(ms int) bool {
			_, freed := c.resized(payer, time.Duration(ms)*time.Millisecond)
			return freed <= 0
		})
		k.until = c.Answered.Add(time.Duration(needed) * time.Millisecond)
	}
	return k
}

func (s *cashier) surplusIndexOf(payer string) *surplusIndex {
	x := s.calls.ix.surplus[payer]
	if x == nil {
		x = &surplusIndex{keys: map[core.CallID]surplusKey{}}
		x.ringing.Order, x.answered.Order = latestFirst, latestFirst
		for id := range s.calls.ix.paidBy[payer] {
			x.put(s.calls.live.Get(id).surplusKey(payer))
		}
		s.calls.ix.surplus[payer] = x
	}
	return x
}

func (x *surplusIndex) ranksOf(k surplusKey) *table.Ranks[surplusKey] {
	if k.answered {
		return &x.answered
	}
	return &x.ringing
}

func (x *surplusIndex) put(k surplusKey) {
	x.remove(k.call)
	x.keys[k.call] = k
	x.ranksOf(k).Add(k)
}

func (x *surplusIndex) remove(id core.CallID) {
	if k, ok := x.keys[id]; ok {
		delete(x.keys, id)
		x.ranksOf(k).Remove(k)
	}
}
