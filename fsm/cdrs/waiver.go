package cdrs

import (
	"slices"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// WaiverReason says why a call was not charged for all the time in which it was connected.
type WaiverReason uint8

// The reasons for a waiver. A payer can provoke the first four, so they count toward the waiver budget.
const (
	WaivedUnacknowledged WaiverReason = iota // the caller never confirmed the answer, so the INVITE may have been forged
	WaivedVanished                           // a party stopped responding some time before the switch hung up
	WaivedShort                              // the call was shorter than the billing precision
	WaivedUnconnected                        // a carrier answered, but the caller got no answer or no usable media
	WaivedOutage                             // the cluster was at fault
	WaivedUnreserved                         // an emergency call, or a charge beyond the reserved money
	WaiverReasons                            // the number of reasons
)

// String returns the reason as CDRs and reports show it.
func (r WaiverReason) String() string {
	return core.EnumName([]string{"unacknowledged", "vanished", "short", "unconnected", "outage", "unreserved"}, int(r))
}

// Budgeted reports whether waivers with this reason count toward the waiver budget.
func (r WaiverReason) Budgeted() bool { return r < WaivedOutage }

// Waiver records a decision about connected time that the payer may not have used.
type Waiver struct {
	Reason WaiverReason
	// Amount is the value of the time for the switch's operator, in CDR.Currency and before tax. It is the operator's
	// selling price, or the carrier's cost if that is higher.
	Amount billing.Amount
	Denied bool // the waiver budget did not cover the time, so the time was charged
}

// Fields implements [core.Encodable].
func (w *Waiver) Fields(c *wire.Codec) {
	wire.Enum(c, &w.Reason, WaiverReasons-1)
	wire.Int(c, &w.Amount)
	c.Bool(&w.Denied)
}

// AllWaivers returns r.Waivers, followed by the revenue that the switch's operator has lost through audio outages and
// through charges beyond the reservation.
func (r *CDR) AllWaivers() []Waiver {
	all := slices.Clip(r.Waivers)
	if r.Answered == 0 {
		return all
	}
	cover, fee := r.Cover(), r.Fee
	for i := range r.Resellers {
		if h := &r.Resellers[i]; h.Pays() {
			cover, fee = billing.Cover{Rate: h.Rate}, h.Fee
		}
	}
	if lost := cover.Rate.Cost(r.Duration) - cover.Rate.Cost(r.Relayed()); lost > 0 {
		all = append(all, Waiver{Reason: WaivedOutage, Amount: lost})
	}
	if lost := cover.Cost(r.Relayed()) - fee; lost > 0 {
		all = append(all, Waiver{Reason: WaivedUnreserved, Amount: lost})
	}
	return all
}
