package fsm

import (
	"time"

	"tandem/billing"
)

// Lengths of quotas (RULES.md, rule 3).
const (
	shortestQuota = 15 * time.Second // longer than a failover, unless less money is left
	longestQuota  = 300 * time.Second
	extendBefore  = 8 * time.Second // at least: longer than the worst election and takeover
)

// quota is how far a call's means go: the talk time from its answer that they pay
// for.
type quota struct {
	granted  time.Duration
	prepaid  time.Duration  // the beginning of it, paid by the seconds of packages
	reserved billing.Amount // pays for the rest
	last     bool           // what is left pays for no further increment
}

// next returns the quota of one unit that follows, given what may still be reserved and how
// many other calls the account has; no call needs more than most. It is false
// when the money pays for no further increment.
//
// A rich account's quotas take a share of what is available, so that calls do not come back
// often and leave enough for others; at least shortestQuota when every live call could have as
// much. A poorer account's money is shared equally, to the last increment.
func (q quota) next(r billing.Rate, free billing.Amount, limited bool, others uint32, most time.Duration) (quota, bool) {
	most = r.Through(most)
	if q.granted >= most {
		return quota{granted: q.granted, reserved: q.reserved, last: true}, true
	}
	longest := min(q.floor(r, q.granted+longestQuota), most)
	if !limited {
		return quota{granted: longest, reserved: r.Cost(longest), last: longest == most}, true
	}
	shares := billing.Amount(others) + 1
	to := q.afford(r, free/(2*shares), longest)
	if to < q.granted+shortestQuota {
		enough := r.Through(q.granted + shortestQuota)
		if price := r.Cost(enough) - q.reserved; price <= free/shares {
			to = max(to, min(enough, longest))
		} else {
			to = q.afford(r, free/shares, longest)
		}
	}
	if to <= q.granted { // the last increments go to the call that asks first
		to = q.step(r)
	}
	n := quota{granted: to, reserved: r.Cost(to)}
	if n.reserved-q.reserved > free {
		return quota{}, false
	}
	n.last = n.granted >= most || r.Cost(n.step(r))-q.reserved > free
	return n, true
}

// afford returns how far a sum pays beyond the present reservation, at most to longest.
func (q quota) afford(r billing.Rate, sum billing.Amount, longest time.Duration) time.Duration {
	total, ok := q.reserved.Add(sum)
	if !ok {
		return longest
	}
	d, ok := r.Affords(total)
	if !ok {
		return 0
	}
	return min(d, longest)
}

// step returns the end of the next increment.
func (q quota) step(r billing.Rate) time.Duration { return r.Through(q.granted + time.Second) }

// floor returns the last end of an increment up to d, and at least one beyond
// what is granted.
func (q quota) floor(r billing.Rate, d time.Duration) time.Duration {
	end := r.Through(d)
	if end <= d {
		return end
	}
	if before := end - max(r.Next, 1).Duration(); before > q.granted && r.Through(before) == before {
		return before
	}
	return max(end, q.step(r))
}

// grant returns what the owner of a call may do with its present reservation, whose
// newest quota is as long as said.
func (c *Call) grant(newest time.Duration) Grant {
	g := Grant{QuotaSeq: c.QuotaSeq, For: c.Granted, Last: c.LastGrant}
	if c.Answered == 0 {
		return g
	}
	g.Until = c.Answered.Add(c.Granted)
	if !c.LastGrant {
		g.Next = max(g.Until.Add(-max(newest/3, extendBefore)), c.Answered)
	}
	return g
}
