package billing

import "time"

// Lengths of quotas (RULES.md, rule 3).
const (
	// shortestQuota outlasts a node failover. A quota is shorter only if money is short.
	shortestQuota = 15 * time.Second
	// LongestQuota is the most talk time that one quota adds, unless a single billing increment is longer.
	LongestQuota = 300 * time.Second
)

// Quota is the total talk time, measured from the answer, that a call's reserved money and package seconds pay for.
type Quota struct {
	Granted  time.Duration
	Prepaid  time.Duration // the first part of Granted, paid with package seconds
	Reserved Amount        // money that pays for the rest
	Last     bool          // no further billing increment can be granted
}

// Next returns the quota that follows q when the call is paid in a single unit, either money or package seconds. The
// argument free is how much may still be reserved, and is ignored if limited is false. The argument others is the
// number of the account's other live calls, and most is the maximum call duration. Next reports false if free does not
// pay for another billing increment.
//
// If the account has plenty of money, each quota takes a fraction of it, so that calls need few extensions and leave
// enough for other calls. The quota is at least shortestQuota if every live call could have that much. Otherwise the
// money is shared equally, down to the last increment.
func (q Quota) Next(r Rate, free Amount, limited bool, others uint32, most time.Duration) (Quota, bool) {
	most = r.Through(most)
	if q.Granted >= most {
		return Quota{Granted: q.Granted, Reserved: q.Reserved, Last: true}, true
	}
	longest := min(q.floor(r, q.Granted+LongestQuota), most)
	if !limited {
		return Quota{Granted: longest, Reserved: r.Cost(longest), Last: longest == most}, true
	}
	shares := Amount(others) + 1
	to := q.Afford(r, free/(2*shares), longest)
	if to < q.Granted+shortestQuota {
		enough := r.Through(q.Granted + shortestQuota)
		if price := r.Cost(enough) - q.Reserved; price <= free/shares {
			to = max(to, min(enough, longest))
		} else {
			to = q.Afford(r, free/shares, longest)
		}
	}
	if to <= q.Granted { // the last increments go to the call that asks first
		to = q.step(r)
	}
	n := Quota{Granted: to, Reserved: r.Cost(to)}
	if n.Reserved-q.Reserved > free {
		return Quota{}, false
	}
	n.Last = n.Granted >= most || r.Cost(n.step(r))-q.Reserved > free
	return n, true
}

// Afford returns the total talk time that the current reservation plus sum pays for, up to longest.
func (q Quota) Afford(r Rate, sum Amount, longest time.Duration) time.Duration {
	total, ok := q.Reserved.Add(sum)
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
func (q Quota) step(r Rate) time.Duration { return r.Through(q.Granted + time.Second) }

// floor rounds d down to the end of a billing increment, but returns at least one increment more than is already
// granted.
func (q Quota) floor(r Rate, d time.Duration) time.Duration {
	end := r.Through(d)
	if end <= d {
		return end
	}
	if before := end - max(r.Next, 1).Duration(); before > q.Granted && r.Through(before) == before {
		return before
	}
	return max(end, q.step(r))
}

// Means holds the package seconds and money that an account has available for the next quota of a call.
type Means struct {
	Seconds Amount // package seconds that are valid for the callee
	Money   Amount // before tax
	Limited bool   // false if there is no limit on money
	Others  uint32 // number of the account's other live calls
}

// Follow is like [Quota.Next], but draws on everything that the account has: first package seconds, then money. It
// returns the next quota and reports whether more time was granted. Once a call has reserved money it gets no more
// package seconds, so that it spends seconds and money in the order in which they were granted (RULES.md, rule 3). A
// free call uses no package seconds.
func (q Quota) Follow(r Rate, m Means, most time.Duration) (Quota, bool) {
	n := q
	if q.Granted == q.Prepaid && m.Seconds > 0 && r.Cost(Unlimited) > 0 {
		unit := r.Prepaid()
		now := Quota{Granted: q.Prepaid, Reserved: unit.Cost(q.Prepaid)}
		if p, ok := now.Next(unit, m.Seconds, true, m.Others, most); ok {
			n = Quota{Granted: p.Granted, Prepaid: p.Granted, Last: p.Granted >= most}
			if n.Last || n.Granted >= q.Granted+shortestQuota {
				return n, true
			}
		}
	}
	now := Quota{Granted: n.Granted - n.Prepaid, Reserved: n.Reserved}
	paid, ok := now.Next(r.Since(n.Prepaid), m.Money, m.Limited, m.Others, most-n.Prepaid)
	if !ok {
		n.Last = true
		return n, n.Granted > q.Granted
	}
	return Quota{Granted: n.Prepaid + paid.Granted, Prepaid: n.Prepaid, Reserved: paid.Reserved, Last: paid.Last}, true
}
