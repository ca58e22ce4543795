package calls

import (
	"cmp"
	"sort"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

// surplusIndex sorts an account's calls by the time up to which they are funded. It finds the calls that can give up
// reserved money for other calls. The index is built when the account first runs short of money or has manyCalls live
// calls, and dropped when its last call ends. No result depends on when it was built.
type surplusIndex struct {
	ringing, answered table.Ranks[surplusKey]
	keys              map[core.CallID]surplusKey
	slack             time.Duration // the slack of the latest call; see [Call.surplusKey]
}

// manyCalls is the number of live calls beyond which building a surplusIndex would take too long for one command.
const manyCalls = 256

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

// surplusKey returns the key of a call. The slack of a call is the time by which its grant can shrink without freeing
// money. Most calls of an account have the same slack, and passing the right value saves a search.
func (c *Call) surplusKey(payer string, slack time.Duration) surplusKey {
	k := surplusKey{call: c.ID, answered: c.Answered != 0}
	if !c.Emergency() {
		// Find the shortest talk time whose cost uses up the call's whole reservation, to the millisecond.
		usesAll := func(ms int) bool {
			_, freed := c.resized(payer, time.Duration(ms)*time.Millisecond)
			return freed <= 0
		}
		needed := int(max(c.Granted-slack, 0).Milliseconds())
		if slack <= 0 || !usesAll(needed) || needed > 0 && usesAll(needed-1) {
			needed = sort.Search(int(c.Granted.Milliseconds()), usesAll)
		}
		k.until = c.Answered.Add(time.Duration(needed) * time.Millisecond)
	}
	return k
}

// surplusOf returns the index of a payer, and builds it if necessary.
func (x *indexes) surplusOf(payer string) *surplusIndex {
	of := x.surplus[payer]
	if of == nil {
		of = &surplusIndex{keys: map[core.CallID]surplusKey{}}
		of.ringing.Order, of.answered.Order = latestFirst, latestFirst
		for id := range x.paidBy[payer] {
			of.put(x.live.Get(id), payer)
		}
		x.surplus[payer] = of
	}
	return of
}

func (x *surplusIndex) ranksOf(k surplusKey) *table.Ranks[surplusKey] {
	if k.answered {
		return &x.answered
	}
	return &x.ringing
}

func (x *surplusIndex) put(c *Call, payer string) {
	k := c.surplusKey(payer, x.slack)
	x.slack = c.Granted - k.until.Sub(c.Answered)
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

// postpone updates the index after the answer times of all calls have moved forward by d.
func (x *surplusIndex) postpone(d time.Duration) {
	move := func(k surplusKey) surplusKey {
		if k.answered && k.until != 0 { // 0 marks an emergency call
			k.until = k.until.Add(d)
		}
		return k
	}
	x.answered.Map(move)
	for id, k := range x.keys {
		x.keys[id] = move(k)
	}
}
