package calls

import (
	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
)

// process identifies one run (incarnation) of a node's process, from its start to its exit.
type process struct {
	node        core.NodeID
	incarnation uint64
}

// add adds a live call to the indexes. The call's indexed fields must not change until remove is called for it.
func (x *indexes) add(c *Call) {
	x.owned.Add(c.place(), c.ID)
	if c.State != CallAnswered {
		x.waiting.Add(loopKey(c.Callee), c.ID)
	}
	x.putSurplus(c)
	x.from[c.MappingGateway]++
	if c.Phone != "" {
		x.devices.Add(c.callingDevice(), c.ID)
	}
	x.reserved.add(c, c.Reserved)
	if c.DID != "" {
		x.dids[c.DID]++
	}
	for payer := range c.payers {
		x.paidBy.Add(payer, c.ID)
		if payer != c.Account && c.LastGrant && c.Granted < c.MaxLength {
			if x.unfunded[payer] == nil {
				x.unfunded[payer] = core.CallSets[string]{}
			}
			x.unfunded[payer].Add(c.Account, c.ID)
		}
	}
	x.watch(c, +1)
	if c.Emergency() {
		x.emergencyFrom[emergencySourceOf(c.Account, c.MappingGateway)]++
		for payer := range c.payers {
			x.emergencyOf[payer]++
		}
	}
	if c.LastGrant {
		x.lastGrants[c.Account]++
	}
	if c.Flags&FlagSilent != 0 {
		x.silent.Add(c.Owner, c.ID)
	}
	if c.Flags&FlagUnacknowledged != 0 {
		x.unacknowledged[c.ID] = struct{}{}
	}
}

func (x *indexes) remove(c *Call) {
	x.owned.Remove(c.place(), c.ID)
	x.waiting.Remove(loopKey(c.Callee), c.ID)
	decrement(x.from, c.MappingGateway)
	x.devices.Remove(c.callingDevice(), c.ID)
	x.reserved.add(c, -c.Reserved)
	if c.DID != "" {
		decrement(x.dids, c.DID)
	}
	for payer := range c.payers {
		x.paidBy.Remove(payer, c.ID)
		x.removeSurplus(payer, c.ID)
		if x.unfunded[payer].Remove(c.Account, c.ID); len(x.unfunded[payer]) == 0 {
			delete(x.unfunded, payer)
		}
	}
	x.watch(c, -1)
	if c.Emergency() {
		decrement(x.emergencyFrom, emergencySourceOf(c.Account, c.MappingGateway))
		for payer := range c.payers {
			decrement(x.emergencyOf, payer)
		}
	}
	if c.LastGrant {
		decrement(x.lastGrants, c.Account)
	}
	if c.Flags&FlagSilent != 0 {
		x.silent.Remove(c.Owner, c.ID)
	}
	delete(x.unacknowledged, c.ID)
}

// watch updates the totals of a live call's fraud rules. Pass +1 to add the call to the totals, or -1 to remove it.
func (x *indexes) watch(c *Call, sign int) {
	for _, rule := range c.FraudRules {
		for payer := range c.payers {
			k := fraud.WatchKey{Rule: rule, Account: payer, Outside: c.outside()}
			x.addLoad(k, sign, billing.Amount(sign)*max(c.Exposed-c.Screened, 0))
		}
	}
}

func (x *indexes) addLoad(k fraud.WatchKey, calls int, exposed billing.Amount) {
	l := x.watched[k]
	l.Calls, l.Exposed = l.Calls+calls, l.Exposed+exposed
	x.watched[k] = l
	if l == (fraud.Load{}) {
		delete(x.watched, k)
	}
}

func decrement[K comparable](counts map[K]int, k K) {
	if n := counts[k]; n > 1 {
		counts[k] = n - 1
	} else {
		delete(counts, k)
	}
}

// putSurplus updates the index of how much of a call's reserved money could be given to other calls. It runs when the
// call is answered, and when the call's granted talk time or rates change.
func (x *indexes) putSurplus(c *Call) {
	for payer := range c.payers {
		if x.surplus[payer] != nil || len(x.paidBy[payer]) >= manyCalls {
			x.surplusOf(payer).put(c, payer)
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

// enter increments the live call count of a call's current routing gateway or phone. If the call presents a caller ID
// from the gateway's pool, that number's live call count is incremented too.
func (x *indexes) enter(c *Call) {
	if id := c.gateway(); id != "" { // a caller that is being transferred has no destination
		x.to[id]++
	}
	if to := c.calledDevice(); to.device != (core.Addr{}) {
		x.devices.Add(to, c.ID)
	}
	if n := c.candidate().Pooled; n != "" {
		x.pooled[n]++
	}
}

// carrierCounts holds the number of the live calls' candidates by carrier.
type carrierCounts map[string]int

func (x carrierCounts) add(candidates []Candidate) {
	for i := range candidates {
		x[candidates[i].Carrier]++
	}
}

func (x carrierCounts) remove(candidates []Candidate) {
	for i := range candidates {
		decrement(x, candidates[i].Carrier)
	}
}

// setCandidates replaces the candidates of a live call. It keeps the counts by carrier up to date.
func (x *indexes) setCandidates(c *Call, candidates []Candidate) {
	x.carriers.remove(c.Candidates)
	x.carriers.add(candidates)
	c.Candidates = candidates
}
