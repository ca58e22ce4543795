package calls

import (
	"slices"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/cards"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// estimate holds the data for correcting a call whose end time was estimated, in case its BYE is reported later
// (RULES.md, rule 1). The zero value means that the end time is not an estimate.
type estimate struct {
	Granted time.Duration    // talk time that the call had been granted
	Prepaid []ledger.Prepaid // the part of Granted that packages covered
	// Missed is set while the call is waived because its caller may have missed the 200. It is the end up to which the call
	// is charged if a proof arrives.
	Missed core.Time
}

// Fields implements [core.Encodable].
func (e *estimate) Fields(c *wire.Codec) {
	wire.Int(c, &e.Granted)
	wire.Slice(c, &e.Prepaid, ledger.MaxPurchasesEach, core.WireEach[ledger.Prepaid])
	wire.Int(c, &e.Missed)
}

func (e *estimate) isSet() bool { return e.Granted != 0 || len(e.Prepaid) > 0 || e.Missed != 0 }

// estimate returns the data for correcting the CDR of a call that is being settled.
func (c *Call) estimate(e *ending) estimate {
	if e.missed == 0 && (!e.estimated || e.reason != core.EndReaped) {
		return estimate{}
	}
	return estimate{Granted: c.Granted, Prepaid: c.Prepaid, Missed: e.missed}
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
	if c := s.live.Get(id); c != nil {
		u := c.Unsettled
		return u != nil && u.End.Reason == core.EndReaped && u.Bye == nil && c.Answered != 0 && c.teardown().timely(by, at)
	}
	t := s.ended.Get(id)
	r := t.estimated()
	return r != nil && t.teardown(r).timely(by, at)
}

// startSlack is how long before its call's start a fact may be dated. The transit of StartCall makes the start too late, by a
// few seconds at most. An ID is used again only after its tombstone has expired, so the facts of an earlier call are older.
const startSlack = core.TombstoneLifetime / 4

// predatesCall reports whether a command reports a fact about an earlier call with the same ID (RULES.md, rule 4).
func (s *State) predatesCall(cmd *core.Command, id core.CallID) bool {
	if !ReportsFact(cmd.Body) {
		return false
	}
	var started core.Time
	switch c, t := s.live.Get(id), s.ended.Get(id); {
	case c != nil:
		started = c.Started
	case t != nil && t.Final != nil:
		started = t.Final.Unpack().Started
	case t != nil && t.Last != nil:
		started = t.Last.Call().Started
	}
	return s.env.EventTime(cmd, 0).Add(startSlack) < started
}

// teardown describes how the switch has released the legs of a call. It decides which late reports count.
type teardown struct {
	at    core.Time
	by    core.Party // the party that has ended the call
	epoch core.Epoch // the epoch of the last owner
}

// teardown describes the end of a call whose latest CDR is r.
func (t *tombstone) teardown(r *CDR) teardown {
	end := teardown{at: t.At, by: r.EndedBy}
	if len(r.Owners) > 0 {
		end.epoch = r.Owners[len(r.Owners)-1].Epoch
	}
	return end
}

// timely reports whether a party's message at the given time may still change the call's CDR; see [State.AwaitsBye].
func (r teardown) timely(by core.Party, at core.Time) bool {
	return at <= r.at || by == r.by && at.Sub(r.at) <= OrphanLifetime
}

// waivedForGood reports whether the payers of a call with the CDR r pay nothing, whatever is reported later.
func (t *tombstone) waivedForGood(r *CDR) bool { return r.Duration == 0 && !t.Estimate.isSet() }

// repeatSlack is by how much two copies of one report may differ in their time, because a command's age omits its transit.
const repeatSlack = 100 * time.Millisecond

// correctedEnd returns the end time that a late BYE at the given time establishes, and reports whether the CDR r changes.
func (s *State) correctedEnd(t *tombstone, r *CDR, b *EndCall, at core.Time) (end core.Time, changes bool) {
	end = min(at, t.At) // the switch released the legs at t.At
	var slack time.Duration
	if b.By == r.EndedBy && b.Reason == r.Reason {
		slack = repeatSlack
	}
	if !t.waivedForGood(r) && (t.Estimate.Missed == 0 || r.Reason == core.EndReaped) {
		return end, at.Add(slack) < r.Ended || s.AwaitsBye(b.Call, b.By, at)
	}
	// The call's end is known, although the whole call has been waived. Only an earlier end changes the CDR.
	return end, end.Add(slack) < r.Answered.Add(r.CarrierTime()) && r.CarrierTime() > shortestConnection
}

// correctEnd amends the CDR of an ended call if a late BYE at the given time establishes another end.
func (s *State) correctEnd(tx *core.Tx, b *EndCall, at core.Time) {
	t := s.ended.Get(b.Call)
	was, e := t.Final.Unpack(), t.Estimate
	at, changes := s.correctedEnd(t, was, b, at)
	if !changes || was.Answered == 0 {
		return
	}
	r := *was
	r.Ended, r.EndedBy, r.Reason, r.Estimated = at, b.By, b.Reason, false
	r.Duration, r.Unsold, r.Waivers = at.Sub(r.Answered), 0, nil
	if was.Estimated {
		r.Detail = b.Detail
	}
	if e.Missed != 0 {
		if r.Estimated = true; at < e.Missed || was.Reason == core.EndReaped { // only an estimated end can move to a later time
			e.Missed = at
		}
	}
	if e.Missed != 0 || t.waivedForGood(was) { // only the carrier's cost changes
		r.Ended, r.Duration, r.Unsold, r.Waivers = r.Answered, 0, r.Duration, was.Waivers
	}
	if r.Rate.Cost(r.Duration) < r.Rate.Cost(shortestConnection) { // an earlier end never waives the first increment
		r.Duration, r.Waivers = min(was.Duration, shortestConnection), was.Waivers
	}
	s.replaceFinal(b.Call, s.charger.amend(tx, was, r, e, t.settled())).Estimate = e
}

// prolongPackages deducts additional time from the packages, for a call that has lasted longer than it was charged for. The
// argument r is the corrected CDR. Package time that other calls have taken since the settlement is charged in money instead, as
// for any call that finds a package in use. Its price is added to r.Reserved, which limits the fee.
func (s *charger) prolongPackages(tx *core.Tx, r *CDR, e estimate) {
	talk, granted := min(r.Relayed(), e.Granted), billing.Cover{Prepaid: cdrs.Total(e.Prepaid), Rate: r.Rate}
	covered, _ := granted.Split(talk)
	if more := covered - cdrs.Total(r.Prepaid); more > 0 {
		r.Prepaid = s.ledger.UseMoreSeconds(tx, r.Ref(), r.Destination(), e.Prepaid, r.Prepaid, more)
		price := r.Cover().Cost(talk)
		r.Reserved = max(r.Reserved, min(r.Reserved.Plus(price-granted.Cost(talk)), price))
	}
}

// payersRemain reports whether the accounts that pay for a call are still those that existed when it was settled.
// A calling card that has been expired or redeemed can never pay again.
func (s *charger) payersRemain(r *CDR, settled core.Time) bool {
	gone := func(account string) bool {
		if card := s.calls.services.CardOf(account); card != nil && (card.Status == cards.Expired || card.Status == cards.Redeemed) {
			return true
		}
		a := s.ledger.FindAccount(account)
		return a == nil || a.Currency != r.Currency || a.Created > settled
	}
	return !gone(r.Account) && !slices.ContainsFunc(r.Resellers, func(h billing.Share) bool { return h.Pays() && gone(h.Account) })
}
