package calls

import (
	"cmp"
	"sort"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

// surplusIndex orders one payer's calls by how far ahead they have reserved money that other calls could reclaim. It is
// built when the payer first runs short and dropped with the payer's last call, so other payers incur no cost.
type surplusIndex struct {
	ringing, answered table.Ranks[surplusKey]
	keys              map[core.CallID]surplusKey
}

// surplusKey is a call's position in a surplusIndex. If the call's grant were shortened to end before the time until,
// part of its reservation would be freed.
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
	if c.Flags&FlagEmergency == 0 {
		// Talk time is rounded at whole milliseconds, so it is enough to search by millisecond.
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
