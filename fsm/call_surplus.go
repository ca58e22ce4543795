package fsm

import (
	"cmp"
	"sort"
	"time"
)

// surplusIndex orders the calls of one payer by how long they have money to give to others. It
// is built when the payer first runs short and goes with its last call, so the others cost nothing.
type surplusIndex struct {
	ringing, answered ranks[surplusKey]
	keys              map[CallID]surplusKey
}

// surplusKey says that a call has reserved more than it needs for any time before until.
type surplusKey struct {
	call     CallID
	answered bool
	until    Time // of a call that is not answered: counted from zero
}

func latestFirst(a, b surplusKey) int {
	return cmp.Or(cmp.Compare(b.until, a.until), a.call.compare(b.call))
}

func (c *Call) surplusKey(payer string) surplusKey {
	k := surplusKey{call: c.ID, answered: c.Answered != 0}
	if c.Flags&FlagEmergency == 0 {
		// Talk time is rounded at whole milliseconds, so nothing changes between them.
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

// putSurplus follows a change of a call's grant, rates or answer.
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
