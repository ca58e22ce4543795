package calls

import (
	"slices"
	"time"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/chaos/plant"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// Package talk decides for how long a call is charged. This file asks the waiver budgets for its verdict, and writes the
// verdict into the CDR (RULES.md, rule 3).

const shortestConnection = talk.ShortestConnection

// takeFreeCDR returns memory for a CDR, with any contents. The caller may put it into s.freeCDR afterwards.
func (s *State) takeFreeCDR() *CDR {
	r := s.freeCDR
	if s.freeCDR = nil; r == nil {
		r = new(CDR)
	}
	return r
}

// judgeFirst returns the first CDR of a released call, without its fee and cost. It updates c and e with the verdict.
func (s *State) judgeFirst(tx *core.Tx, c *Call, d *ended, e *ending) *CDR {
	r := s.takeFreeCDR()
	*r = c.cdr(*e)
	d.Mode, d.Status, d.Settled = r.Mode, e.status, s.env.Now
	v := s.charger.judge(tx, d, r, e.covered)
	c.Answered, e.partnerLost, e.firstIncrement = r.Answered, core.Time(v.Left), r.Duration > r.Ended.Sub(r.Answered)
	if d.Evidence.Proven() {
		c.Flags &^= FlagUnacknowledged
		delete(s.ix.unacknowledged, c.ID)
	}
	return r
}

// revise changes the record of a call, judges the call again and books the difference. It returns the record, or nil if the
// call has none.
func (s *State) revise(tx *core.Tx, id core.CallID, change func(*ended)) *ended {
	d := s.recordOf(id)
	if d == nil {
		return nil
	}
	was := *d
	if change(d); d.Evidence == was.Evidence && d.Terms.Parted == was.Terms.Parted {
		return d
	}
	if d.CDR != nil && (d.CDR.Amends == 0 || !plant.On(plant.OneAmendment)) {
		s.env.Optional(AmendmentJob, id.Subject(), func() { s.charger.judgeAgain(tx, &was, d) })
	}
	s.keep(id, d)
	return d
}

// judgeAgain amends the CDR of a settled call if the change from the record was to the record d changes what is owed.
func (s *charger) judgeAgain(tx *core.Tx, was, d *ended) {
	booked := d.CDR
	if before, now := was.verdict(booked), d.verdict(booked); now.Equal(&before) {
		return
	}
	r := *booked
	s.judge(tx, d, &r, false)
	if r.Answered != booked.Answered || r.Ended != booked.Ended || r.Duration != booked.Duration || r.Unsold != booked.Unsold ||
		r.Estimated != booked.Estimated || !slices.Equal(r.Waivers, booked.Waivers) {
		d.CDR = s.amend(tx, booked, r, d.Grant, d.Settled)
	}
}

// verdict judges a call at the prices of its CDR.
func (d *ended) verdict(r *CDR) talk.Verdict {
	return talk.Judge(&d.Evidence, &d.Terms, talk.Prices{Rate: &r.Rate, Resellers: r.Resellers, Cost: &r.CostRate})
}

// judge writes the verdict about a call into its CDR. If the verdict has a waiver that a payer can provoke, judge first settles
// that claim with the waiver budgets. The last argument says that the budgets have already granted it.
func (s *charger) judge(tx *core.Tx, d *ended, r *CDR, covered bool) talk.Verdict {
	v := d.verdict(r)
	var claimed []billing.Amount
	if w := v.Claim(); w != nil && plant.On(plant.FreeSilence) && w.Reason == talk.WaivedVanished {
		v.Waivers = nil
	} else if w != nil {
		claimed = s.valueOf(w, d, r)
	}
	if denied := d.Terms.Denied; !slices.Equal(claimed, d.Claimed) {
		if s.claim(tx, d, pricesOf(r).payerIDs(), claimed, covered); d.Terms.Denied != denied {
			v = d.verdict(r)
		}
	}
	r.Waivers = nil
	for i := range v.Waivers {
		values := s.valueOf(&v.Waivers[i], d, r)
		if w := (cdrs.Waiver{Reason: v.Waivers[i].Reason, Amount: values[len(values)-1], Denied: v.Waivers[i].Denied}); w.Amount > 0 || w.Denied {
			r.Waivers = append(r.Waivers, w)
		}
	}
	d.stamp(r, &v)
	return v
}

// stamp writes the times of a verdict into a CDR.
func (d *ended) stamp(r *CDR, v *talk.Verdict) {
	e := &d.Evidence
	r.Ended, r.Duration, r.Unsold, r.Estimated = core.Time(v.End), v.Talk, v.Carrier-v.Talk, v.Estimated
	if e.Answered == 0 {
		return
	}
	r.Answered, r.Mode, r.SIPStatus, r.EndedBy, r.Grounds = core.Time(e.Answered), d.Mode, 200, core.Party(v.By), nil
	if v.Rules != 0 && !d.Converted {
		r.Grounds = &cdrs.Grounds{Evidence: *e, Rules: v.Rules}
	}
	if v.Unanswered {
		r.Answered, r.Mode, r.SIPStatus = 0, cdrs.ModeNone, d.Status
	}
	if v.Rules.Has(talk.RuleHangUp) && r.Reason != core.EndNormal {
		r.Reason, r.Detail = core.EndNormal, ""
	}
}

// pricesOf returns a call that has only the payers and the prices of a CDR.
func pricesOf(r *CDR) *Call {
	return &Call{Account: r.Account, Currency: r.Currency, Rate: r.Rate, Resellers: r.Resellers}
}

// valueOf returns the value of a waiver for each payer of a call. Outages and time beyond the grant have no value.
func (s *charger) valueOf(w *talk.Waiver, d *ended, r *CDR) []billing.Amount {
	relayed := func(end talk.Time) time.Duration {
		return end.Sub(d.Evidence.Answered) - cdrs.Unrelayed(r.Outages, core.Time(end))
	}
	charged := relayed(w.From)
	full := max(min(relayed(w.To), d.Grant.Time), shortestConnection, charged)
	return s.waiverValues(pricesOf(r), r.Carrier, r.CostRate, func(rate billing.Rate) billing.Amount { return rate.Cost(full) - rate.Cost(charged) })
}

// claim replaces a call's claim on the waiver budgets of its payers. The former claim is refunded, and the new claim is denied
// unless it fits into the budget of the customer and of each reseller. Resellers have a budget too, because they can create
// customers.
func (s *charger) claim(tx *core.Tx, d *ended, payers []string, amounts []billing.Amount, covered bool) {
	for i, amount := range d.Claimed {
		if a := s.ledger.EditAccount(tx, payers[i]); a != nil && a.WaivedDay == d.ClaimedOn && !d.Terms.Denied {
			a.Waived = max(a.Waived-amount, 0)
		}
	}
	d.Claimed, d.ClaimedOn, d.Terms.Denied = amounts, s.env.Params.Zone.Day(s.env.Now), false
	if amounts == nil || slices.ContainsFunc(payers, func(id string) bool { return s.ledger.FindAccount(id) == nil }) {
		return
	}
	if d.Terms.Denied = !covered && !s.withinWaiverBudget(payers, amounts); !d.Terms.Denied {
		s.spendWaiverBudget(tx, payers, amounts)
	}
}
