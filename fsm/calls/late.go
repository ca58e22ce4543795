package calls

import (
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// estimateLifetime is how long a call's estimated end time may still be replaced by the real one. A partitioned or
// restarting node may have received the call's BYE without having reported it yet.
const estimateLifetime = 15 * time.Minute

// estimate holds the data for correcting a call whose end time was estimated, in case its BYE is reported later
// (RULES.md, rule 1). The zero value means that the end time is not an estimate.
type estimate struct {
	Granted time.Duration // talk time that the call had been granted
	Prepaid time.Duration // the part of Granted that packages covered
	// Missed is set while the call is waived because its caller may have missed the 200. It is the end up to which the call
	// is charged if a proof arrives.
	Missed core.Time
}

// Fields implements [core.Encodable].
func (e *estimate) Fields(c *wire.Codec) {
	wire.Int(c, &e.Granted)
	wire.Int(c, &e.Prepaid)
	wire.Int(c, &e.Missed)
}

// estimate returns the data for correcting the CDR of a call that is being settled.
func (c *Call) estimate(e *ending) estimate {
	if e.missed == 0 && (!e.estimated || e.reason != core.EndReaped) {
		return estimate{}
	}
	return estimate{Granted: c.Granted, Prepaid: c.prepaid(), Missed: e.missed}
}

// estimated returns the CDR of a call whose end is still an estimate, or nil.
func (t *tombstone) estimated() *CDR {
	if t == nil || t.Estimate.Granted == 0 {
		return nil
	}
	if r := t.Final.Unpack(); r.Estimated {
		return r
	}
	return nil
}

// AwaitsBye reports whether a BYE from the given party at the given time would correct a call's estimated end time. A
// BYE that arrives after the switch ended the call counts only under two conditions: it comes from the party that had
// seemed unreachable, and it is early enough to be a retransmission.
func (s *State) AwaitsBye(id core.CallID, by core.Party, at core.Time) bool {
	t := s.ended.Get(id)
	r := t.estimated()
	return r != nil && t.timely(r, by, at)
}

// timely reports whether a party's message at the given time may still change the CDR r; see [State.AwaitsBye].
func (t *tombstone) timely(r *CDR, by core.Party, at core.Time) bool {
	return at <= t.At || by == r.EndedBy && at.Sub(t.At) <= OrphanLifetime
}

// correctedEnd returns the end time that a late BYE at the given time establishes, and reports whether the CDR r changes.
func (s *State) correctedEnd(t *tombstone, r *CDR, b *EndCall, at core.Time) (end core.Time, changes bool) {
	end = min(at, t.At) // the switch released the legs at t.At
	if t.Estimate.Missed == 0 || r.Reason == core.EndReaped {
		return end, at < r.Ended || s.AwaitsBye(b.Call, b.By, at)
	}
	// The call's end is known, although the whole call has been waived. Only an earlier end changes the CDR.
	return end, end < r.Answered.Add(r.CarrierTime()) && r.CarrierTime() > shortestConnection
}

// correctEnd amends the CDR of an ended call if a late BYE at the given time establishes another end.
func (s *State) correctEnd(tx *core.Tx, b *EndCall, at core.Time) {
	t := s.ended.Get(b.Call)
	was, e := t.Final.Unpack(), t.Estimate
	at, changes := s.correctedEnd(t, was, b, at)
	if !changes {
		return
	}
	r := *was
	r.Ended, r.EndedBy, r.Reason, r.Estimated = at, b.By, b.Reason, false
	r.Duration, r.Unsold, r.Waivers = at.Sub(r.Answered), 0, nil
	if was.Estimated {
		r.Detail = b.Detail
	}
	if e.Missed != 0 { // only the carrier's cost changes
		r.Ended, r.Duration, r.Unsold, r.Estimated, r.Waivers = r.Answered, 0, r.Duration, true, was.Waivers
		e.Missed = at
	}
	if r.Rate.Cost(r.Duration) < r.Rate.Cost(shortestConnection) { // an earlier end never waives the first increment
		r.Duration, r.Waivers = min(was.Duration, shortestConnection), was.Waivers
	}
	s.replaceFinal(b.Call, s.charger.amend(tx, was, r, e, t.At)).Estimate = e
}

// prolong handles a call that was billed for an estimated duration and turns out to have lasted longer. The argument r
// is the corrected CDR. The call's reserved money has already been released, so the extra time is charged only if every
// payer can still afford it. If so, prolong deducts the extra time from the packages and returns the talk time that the
// call had been granted. If not, it returns false, and the resellers or the switch's operator bear the loss.
func (s *charger) prolong(tx *core.Tx, r *CDR, e estimate) (granted time.Duration, ok bool) {
	talk := min(r.Relayed(), e.Granted)
	cover := billing.Cover{Prepaid: e.Prepaid, Rate: r.Rate}
	fee := min(cover.Cost(r.Relayed()), r.Reserved)
	if left, limited := s.leftOfMonth(&Call{Account: r.Account, MappingGateway: r.MappingGateway, Phone: r.Phone}); limited && fee-r.Fee > left {
		return 0, false
	}
	ok = s.affords(r, r.Account, r.TaxRate.Gross(fee)-r.TaxRate.Gross(r.Fee))
	for _, h := range r.Resellers {
		if h.Pays() {
			fee := min(h.Rate.Cost(r.Relayed()), h.Reserved)
			ok = ok && s.affords(r, h.Account, h.TaxRate.Gross(fee)-h.TaxRate.Gross(h.Fee))
		}
	}
	if covered, _ := cover.Split(talk); ok && covered > cdrs.Total(r.Prepaid) {
		r.Prepaid, ok = s.ledger.UseMoreSeconds(tx, r.Ref(), r.Destination(), r.Prepaid, covered-cdrs.Total(r.Prepaid))
	}
	return e.Granted, ok
}

// affords reports whether one of a call's payers still exists and may spend the given amount.
func (s *charger) affords(r *CDR, account string, amount billing.Amount) bool {
	a := s.ledger.FindAccount(account)
	if a == nil || a.Currency != r.Currency {
		return false
	}
	free, limited := s.ledger.Spendable(a)
	return !limited || amount <= free
}
