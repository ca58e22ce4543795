package billing

import "time"

// Limits on the length of a quota, which is the talk time that a call reserves money for (RULES.md, rule 3).
const (
	// ShortestQuota is the minimum talk time that is reserved for a call at a time, if the account can pay for it. It
	// is long enough for the call to continue through a node failover.
	ShortestQuota = 15 * time.Second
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

// Next returns the quota of talk time that follows q, for a call that is paid only with money or only with package
// seconds. It reports false if the account cannot pay for another billing increment. The arguments are:
//
//   - free: the amount that may still be reserved. It is ignored if limited is false.
//   - others: the number of the account's other live calls.
//   - most: the maximum call duration.
//
// If the account has plenty of money, each quota reserves a fraction of that money, so that calls need few extensions
// and leave enough for other calls. The quota is at least ShortestQuota if the money is enough to give that much to
// every live call. Otherwise the money is shared equally among the calls, in whole billing increments.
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
	if to < q.Granted+ShortestQuota {
		enough := r.Through(q.Granted + ShortestQuota)
		if price := r.Cost(enough) - q.Reserved; price <= free/shares {
			to = max(to, min(enough, longest))
		} else {
			to = q.Afford(r, free/shares, longest)
		}
	}
	if to <= q.Granted { // if money is too scarce to share, the first call to ask gets one more billing increment
		to = q.step(r)
	}
	n := Quota{Granted: to, Reserved: r.Cost(to)}
	if n.Reserved-q.Reserved > free {
		return Quota{}, false
	}
	n.Last = n.Granted >= most || r.Cost(n.step(r))-q.Reserved > free
	return n, true
}

// Afford returns the total talk time that the call could pay for if the given amount were added to its reserved money.
// The result never exceeds the given maximum duration.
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

// floor rounds the talk time d down to the end of a billing increment. However, it never returns less than the talk
// time already granted plus one increment.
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

// Means holds the funds from which an account can pay for a call's next period of talk time: seconds from its packages,
// and money.
type Means struct {
	Seconds Amount // package seconds that are valid for the callee
	Money   Amount // before tax
	Limited bool   // false if there is no limit on money
	Others  uint32 // number of the account's other live calls
}

// Follow computes a call's next quota of talk time, and reports whether more time was granted. It uses the account's
// package seconds first, and then its money. Once a call has reserved money, it gets no more package seconds, because
// both must be spent in the order in which they were granted (RULES.md, rule 3). A free call uses no package seconds.
func (q Quota) Follow(r Rate, m Means, most time.Duration) (Quota, bool) {
	n := q
	if q.Granted == q.Prepaid && m.Seconds > 0 && r.Cost(Unlimited) > 0 {
		unit := r.Prepaid()
		now := Quota{Granted: q.Prepaid, Reserved: unit.Cost(q.Prepaid)}
		if p, ok := now.Next(unit, m.Seconds, true, m.Others, most); ok {
			n = Quota{Granted: p.Granted, Prepaid: p.Granted, Last: p.Granted >= most}
			if n.Last || n.Granted >= q.Granted+ShortestQuota {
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
