package fsm

import (
	"cmp"
	"sort"
	"time"
)

// surplusIndex orders one payer's calls by how far ahead they have reserved money that other calls could reclaim. It is
// built when the payer first runs short and dropped with the payer's last call, so other payers incur no cost.
type surplusIndex struct {
	ringing, answered ranks[surplusKey]
	keys              map[CallID]surplusKey
}

// surplusKey records that a call has reserved more money than it needs to talk up to any time before until.
type surplusKey struct {
	call     CallID
	answered bool
	until    Time // for an unanswered call, a duration counted from zero
}

func latestFirst(a, b surplusKey) int {
	return cmp.Or(cmp.Compare(b.until, a.until), a.call.compare(b.call))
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

func (s *State) surplusIndexOf(payer string) *surplusIndex {
	x := s.ix.surplus[payer]
	if x == nil {
		x = &surplusIndex{keys: map[CallID]surplusKey{}}
		x.ringing.order, x.answered.order = latestFirst, latestFirst
		for id := range s.ix.paidBy[payer] {
			x.put(s.calls.get(id).surplusKey(payer))
		}
		s.ix.surplus[payer] = x
	}
	return x
}

func (x *surplusIndex) ranksOf(k surplusKey) *ranks[surplusKey] {
	if k.answered {
		return &x.answered
	}
	return &x.ringing
}

func (x *surplusIndex) put(k surplusKey) {
	x.remove(k.call)
	x.keys[k.call] = k
	x.ranksOf(k).add(k)
}

func (x *surplusIndex) remove(id CallID) {
	if k, ok := x.keys[id]; ok {
		delete(x.keys, id)
		x.ranksOf(k).remove(k)
	}
}

// putSurplus updates the surplus indexes after a call is answered or its grant or rates change.
func (x *indexes) putSurplus(c *Call) {
	for payer := range c.payers {
		if of := x.surplus[payer]; of != nil {
			of.put(c.surplusKey(payer))
		}
	}
}

func (x *indexes) removeSurplus(payer string, id CallID) {
	if of := x.surplus[payer]; of != nil {
		if of.remove(id); len(of.keys) == 0 {
			delete(x.surplus, payer)
		}
	}
}
