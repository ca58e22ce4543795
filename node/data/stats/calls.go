package stats

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
)

// callSource reads CDRs.
type callSource struct{ rows *cdr.Store }

func (s callSource) stored() ([]cdr.Span, uint64) {
	return s.rows.Settled(history.CDRs), s.rows.Horizon().CDR
}

func (s callSource) read(ctx context.Context, span cdr.Span, of cdr.Party, b *batch) error {
	err := s.rows.EachCDR(ctx, span, of, func(r *calls.CDR) error {
		switch {
		case r.Mode == cdrs.ModePurged:
			return b.add(r.Seq, r.At, b.facts)
		case r.Amends == 0:
			return b.add(r.Seq, r.At, appendCall(b.facts, r))
		}
		was, err := s.rows.Superseded(ctx, r)
		if err != nil {
			return err
		}
		return b.add(r.Seq, r.At, appendAmendment(b.facts, r, &was))
	})
	if errors.Is(err, cdr.ErrLost) { // reports warn of lost CDRs in their period
		return nil
	}
	return err
}

// appendAmendment updates the statistics for an amended CDR. It appends entries (facts) that subtract the superseded
// CDR and add the amended CDR.
func appendAmendment(facts []fact, is, was *calls.CDR) []fact {
	if was.Seq == 0 {
		return facts // the superseded CDR has expired
	}
	for _, f := range appendCall(nil, was) {
		for i := range f.Totals {
			f.Totals[i] = -f.Totals[i]
		}
		facts = append(facts, f)
	}
	return appendCall(facts, is)
}

// appendCall appends the statistics entries (facts) for a call, for its route attempts and for its resellers.
func appendCall(facts []fact, r *calls.CDR) []fact {
	call := fact{names: [dimensions]string{
		Customer: r.Account, MappingGateway: r.MappingGateway, Carrier: r.Carrier, Gateway: r.RoutingGateway, Buyer: r.Buyer(""),
		PayerDestination: cmp.Or(r.Area, r.AreaName, r.RatePrefix), CarrierDestination: cmp.Or(r.CostArea, r.CostPrefix),
		Cause:         strconv.Itoa(int(r.SIPStatus)) + " " + r.Reason.String(),
		CallerCountry: callingCode(r.Caller), CalleeCountry: callingCode(r.Destination().International()),
		CardBatch: r.CardBatch, Card: r.Card,
	}}
	call.countAttempts(int64(max(r.Aggregate, 1)), r.SIPStatus, r.PDD)
	call.countAbuse(r)
	call.countWaivers(r)
	// For a call without a cost, use the customer's currency as the cost currency, so that the call is summed under the
	// same key as most answered calls.
	call.currency, call.costCurrency = r.Currency, r.Currency
	if r.Answered != 0 || r.Unsold > 0 {
		call.costCurrency = r.CostCurrency
		call.countCost(r)
	}
	if r.Answered != 0 {
		call.countAnswer(r)
	}
	if r.Reason == core.EndLateAnswer { // the call's own CDR has counted the attempt
		call.Totals[Attempts], call.Totals[Declined] = call.Totals[Answered], 0
	}
	call.names[Destination] = call.names[PayerDestination]
	for i := range r.Resellers {
		if h := &r.Resellers[i]; h.Pays() { // the last reseller buys from the operator
			call.names[Destination] = cmp.Or(h.Area, r.AreaName, h.Prefix)
			call.countResale(r, h)
		}
	}
	facts = appendAttempts(append(facts, call), &call, r)
	for i := range r.Resellers {
		share, f := &r.Resellers[i], call
		f.unit, f.names[Reseller], f.names[Buyer] = Reseller, share.Account, r.Buyer(share.Account)
		if share.Pays() {
			f.names[PayerDestination] = cmp.Or(share.Area, r.AreaName, share.Prefix)
		}
		income, paid, _ := r.Margin(share.Account)
		t := &f.Totals
		t[Income], t[Charge], t[Tax], t[Shared] = int64(income), int64(paid), int64(share.TaxRate.Of(paid)), int64(paid-r.Revenue())
		t[Billed] = 0
		if r.Answered != 0 && share.Commission == 0 {
			t[Billed] = int64(share.Rate.Billed(r.Charged()) / time.Second)
		} else {
			t[Commissioned] = t[Answered]
		}
		facts = append(facts, f)
	}
	return facts
}

// appendAttempts appends one statistics entry (fact) for each gateway that the call tried.
func appendAttempts(facts []fact, call *fact, r *calls.CDR) []fact {
	answered := (r.Answered != 0 || r.Unsold > 0) && r.RoutingGateway != ""
	if answered {
		facts = append(facts, *call)
		facts[len(facts)-1].unit = Gateway
		facts[len(facts)-1].countMedia(r.MediaB)
	}
	for i := range r.Attempts {
		a := &r.Attempts[i]
		if a.Skipped != "" || answered && a.Gateway == r.RoutingGateway {
			continue
		}
		f := fact{unit: Gateway, names: call.names, currency: r.Currency, costCurrency: r.Currency}
		f.names[Gateway] = a.Gateway
		if a.Gateway != r.RoutingGateway {
			f.names[Carrier] = "" // the CDR does not name this gateway's carrier
		}
		if a.Status != r.SIPStatus {
			f.names[Cause] = strconv.Itoa(int(a.Status)) + " " + core.EndFailed.String()
		}
		f.countAttempts(1, a.Status, a.PDD)
		facts = append(facts, f)
	}
	return facts
}

func (t *Totals) countAttempts(n int64, status uint16, pdd time.Duration) {
	t[Attempts] = n
	if pdd > 0 {
		t[Rung], t[Delay] = 1, pdd.Milliseconds()
		t.observe(DelayBuckets, pdd)
	}
	// Under ITU-T E.425, busy, no answer and rejection by the terminal are not network failures.
	if slices.Contains([]uint16{480, 486, 487, 600, 603}, status) || status == 408 && pdd > 0 {
		t[Declined] = n
	}
}

func (t *Totals) countAbuse(r *calls.CDR) {
	switch {
	case r.StoppedAsFraud():
		t[Fraud] = t[Attempts]
	case r.Reason == core.EndBlocked:
		t[Blocked] = t[Attempts]
	case r.Reason == core.EndUnknownSource, r.Reason == core.EndWrongAddress, r.Reason == core.EndForbidden:
		t[Unauthorised] = t[Attempts]
	}
}

func (t *Totals) countWaivers(r *calls.CDR) {
	for _, w := range r.AllWaivers() {
		if w.Denied {
			t[NotWaived] += int64(w.Amount)
		} else {
			t[Waived+Counter(w.Reason)] += int64(w.Amount)
		}
	}
}

// countResale sets the counters for the resellers' margin on a call. For charge, tax and billed time, the margin is
// what the customer was billed minus what the reseller was billed. The argument h is the reseller's share of the call.
func (t *Totals) countResale(r *calls.CDR, h *billing.Share) {
	t[ResoldCharge], t[ResoldTax] = t[Charge]-int64(h.Fee), t[Tax]-int64(h.TaxRate.Of(h.Fee))
	t[ResoldBilled] = t[Billed] - int64(h.Rate.Billed(r.Charged())/time.Second)
}

func (t *Totals) countCost(r *calls.CDR) {
	if r.CostCurrency != "" {
		t[Cost], t[CostTax], t[CostBilled] = int64(r.Cost), int64(r.CostTax()), int64(r.CostRate.Billed(r.CarrierTime())/time.Second)
	}
	if r.CostUnknown {
		t[Unpriced], t[UnpricedRevenue] = 1, int64(r.Revenue())
	}
}

func (t *Totals) countAnswer(r *calls.CDR) {
	t[Answered], t[Talk], t[Billed] = 1, r.Duration.Milliseconds(), int64(r.Billed/time.Second)
	t[Charge], t[Tax], t[Shared] = int64(r.Fee), int64(r.Tax()), int64(r.Fee-r.Revenue())
	if len(r.Prepaid) > 0 && r.Buyer("") == r.Account && !r.CostUnknown {
		t[PackageRevenue], t[PackageCost] = int64(r.Revenue()), t[Cost]
	}
	if t.observe(TalkBuckets, r.Duration); r.Duration < ShortCall {
		t[Short] = 1
	}
	t.countMedia(r.MediaA)
	t.countAudio(r)
}

// countMedia sets the RTP counters. The peer controls these values, so they are capped to keep the sums from overflowing.
func (t *Totals) countMedia(m calls.MediaStats) {
	const most = 1_000_000 // limit in packets, which is more than five hours of audio
	t[Lost] = int64(min(m.Lost, most))
	t[Packets] = int64(min(m.Packets, most)) + t[Lost]
	t[Jitter] = t[Packets] * min(max(m.Jitter, 0), time.Second).Microseconds()
	t[RoundTrips] = min(max(m.RoundTrip, 0), time.Minute).Microseconds()
	t[Timed] = min(t[RoundTrips], 1)
}

// twoDigitCodes lists the E.164 country calling codes that have two digits. Codes 1 and 7 have one digit, and all
// others have three.
const twoDigitCodes = "20 27 30 31 32 33 34 36 39 40 41 43 44 45 46 47 48 49 51 52 53 54 55 56 57 58 60 61 62 63 64 65 66 81 82 84 86 90 91 92 93 94 95 98"

// callingCode returns the country calling code of an international number, or "" for any other number.
func callingCode(number string) string {
	const shortest = 7
	switch number = strings.TrimPrefix(number, "00"); {
	case len(number) < shortest || number[0] == '0' || strings.ContainsAny(number[:3], "*#"):
		return ""
	case number[0] == '1' || number[0] == '7':
		return number[:1]
	case strings.Contains(twoDigitCodes, number[:2]):
		return number[:2]
	}
	return number[:3]
}
