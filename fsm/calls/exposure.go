package calls

import (
	"sort"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/route"
)

// The exposure of a call is the largest amount that anybody loses if the call is fraudulent: the customer's fee, the
// fee of a reseller, or the carrier's cost. The spending limits of fraud rules count this amount, so a low selling
// price or a package cannot hide an expensive call. Each quota of talk time is capped in advance to stay within these
// limits.

const (
	// maxExposure caps the exposure of one call, so that the sum over all live calls cannot overflow.
	maxExposure = billing.MaxAmount / (2 * maxLiveCalls)
	// fewestShares prevents one call from reserving the whole spending limit of a fraud rule. Each time a call is
	// granted talk time, it normally reserves at most 1/fewestShares of the unspent limit. The rest remains for other
	// calls.
	fewestShares = 20
)

// exposure returns the most that a fraudulent call of the given talk time could cost the customer, a reseller or the
// switch's operator. Packages pay for the part of that time given in the argument prepaid. Until the call is answered,
// exposure assumes the most expensive route.
func (s *charger) exposure(c *Call, prepaid, talk time.Duration) billing.Amount {
	most := billing.Cover{Prepaid: prepaid, Rate: c.reservingRate(c.Rate)}.Cost(talk)
	for i := range c.Resellers {
		most = max(most, c.reservingRate(c.Resellers[i].Rate).Cost(talk))
	}
	for i := range c.Candidates {
		k := &c.Candidates[i]
		if v := s.ledger.FindAccount(k.Carrier); v != nil && (c.Answered == 0 || i == int(c.Candidate)) {
			rate := c.reservingRate(k.Cost.Since(max(c.Answered.Sub(c.Started), 0)))
			most = max(most, s.convert(rate.Cost(talk), v.Currency, c.Currency))
		}
	}
	return min(most, maxExposure)
}

// Exposure returns the amount that fraud rules count for a finished call, in the customer's currency.
func (s *State) Exposure(r *CDR) billing.Amount {
	most := max(r.Fee, s.charger.convert(r.Cost, r.CostCurrency, r.Currency))
	for i := range r.Resellers {
		most = max(most, r.Resellers[i].Fee)
	}
	return min(most, maxExposure)
}

// convert converts an amount between currencies. It returns 0 if an exchange rate is missing.
func (s *charger) convert(a billing.Amount, from, to string) billing.Amount {
	converted, _ := s.rates.Convert(billing.Price(a), from, to)
	return billing.Amount(converted)
}

// expose updates a live call's fraud exposure (Call.Exposed): the money at risk if the call uses all of its granted
// talk time. It also sets Call.Screened, the part of this amount that already counts toward fraud spending limits.
func (s *charger) expose(c *Call, screened billing.Amount) {
	if len(c.FraudRules) > 0 {
		s.calls.ix.watch(c, -1)
		c.Exposed, c.Screened = s.exposure(c, c.prepaid(), c.Granted), screened
		s.calls.ix.watch(c, +1)
	}
}

// limitByFraud shortens the talk time to be reserved for a new or live call, to fit the spending limits of its fraud
// rules. If no more talk time is allowed, it returns the exhausted limit and false.
func (s *charger) limitByFraud(c *Call, next billing.Quota) (_ billing.Quota, _ fraud.Allowance, ok bool) {
	if len(c.FraudRules) == 0 || next.Granted <= c.Granted {
		return next, fraud.Allowance{}, true
	}
	left := s.fraud.Allowance(c.watch(), s.calls.ix.watched)
	if left.Rule == nil {
		return next, left, true
	}
	// affords returns the longest talk time, up to next.Granted, that would increase the possible fraud loss by at most
	// the given amount of money.
	affords := func(sum billing.Amount) time.Duration {
		seconds := sort.Search(int((next.Granted-c.Granted)/time.Second)+1, func(n int) bool {
			return s.exposure(c, next.Prepaid, min(c.Granted+time.Duration(n+1)*time.Second, next.Granted))-c.Exposed > sum
		})
		return min(c.Granted+time.Duration(seconds)*time.Second, next.Granted)
	}
	share := left.Money / billing.Amount(max(2*left.Calls, fewestShares))
	least := s.exposure(c, next.Prepaid, c.Granted+billing.ShortestQuota) - c.Exposed
	switch to := affords(min(max(share, least), left.Money)); {
	case to <= c.Granted:
		return billing.Quota{}, left, false
	case to < next.Granted:
		return c.cut(next, to), left, true
	}
	return next, left, true
}

// cut shortens a quota to the given talk time, and reduces its reserved money and package time to match.
func (c *Call) cut(q billing.Quota, talk time.Duration) billing.Quota {
	cover := billing.Cover{Prepaid: min(q.Prepaid, talk), Rate: c.reservingRate(c.Rate)}
	return billing.Quota{Granted: talk, Prepaid: cover.Prepaid, Reserved: min(cover.Cost(talk), q.Reserved)}
}

// payerIDs returns the IDs of the call's customer and resellers.
func (c *Call) payerIDs() []string { return payersOf(c.Account, c.Resellers) }

func payersOf(customer string, resellers []billing.Share) []string {
	ids := []string{customer}
	for i := range resellers {
		if resellers[i].Pays() {
			ids = append(ids, resellers[i].Account)
		}
	}
	return ids
}

// highestRate returns the rate of the customer or reseller who pays the most for the first minute of a call.
func highestRate(customer billing.Rate, resellers []billing.Share) billing.Rate {
	for i := range resellers {
		if r := resellers[i].Rate; route.PerMinute(r, time.Minute) > route.PerMinute(customer, time.Minute) {
			customer = r
		}
	}
	return customer
}

// blameFraud records the fraud rule as the end reason of a call whose quota ran out because of a spending limit.
func (s *State) blameFraud(c *Call, e *ending) {
	if e.reason != core.EndCredit || len(c.FraudRules) == 0 {
		return
	}
	if i := s.fraud.Enforced(c.watch()); i != nil {
		e.reason, e.detail = core.EndBlocked, fraud.Detail(i.Rule, i.Evidence)
	}
}
