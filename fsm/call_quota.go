package fsm

import (
	"time"

	"tandem/billing"
)

// Lengths of quotas (RULES.md, rule 3).
const (
	shortestQuota = 15 * time.Second // outlasts a node failover; a quota is shorter only if money is short
	longestQuota  = 300 * time.Second
	extendBefore  = 8 * time.Second // minimum lead time; longer than the slowest election and takeover
)

// quota is the total talk time, measured from the answer, that a call's reserved money and package seconds pay for.
type quota struct {
	granted  time.Duration
	prepaid  time.Duration  // the first part of granted, paid with package seconds
	reserved billing.Amount // money that pays for the rest
	last     bool           // no further billing increment can be granted
}

// next returns the quota that follows q when the call is paid in a single unit, either money or package seconds. The
// argument free is how much may still be reserved, others is the number of the account's other live calls, and most is
// the maximum call duration. It reports false if free does not pay for another billing increment.
//
// If the account has plenty of money, each quota takes a fraction of it, so that calls need few extensions and leave
// enough for other calls. The quota is at least shortestQuota if every live call could have that much. Otherwise the
// money is shared equally, down to the last increment.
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

// afford returns the total talk time that the current reservation plus sum pays for, up to longest.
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

// step returns the end of the next billing increment.
func (q quota) step(r billing.Rate) time.Duration { return r.Through(q.granted + time.Second) }

// floor rounds d down to the end of a billing increment, but returns at least one increment more than is already
// granted.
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

// grant returns the Grant that tells a call's owner how long the call may last and when to extend it. The argument
// newest is the length of the most recent quota.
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
