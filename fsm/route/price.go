package route

import (
	"math"
	"time"

	"tandem/billing"
)

// Price holds the price and profit conditions that a call must meet to use a gateway. All prices are calculated with
// [PerMinute].
type Price struct {
	Check     bool // the carrier must have a rate for the number
	AllowLoss bool
	MinProfit billing.Price // in the caller's currency; a negative value allows that much loss; 0: no minimum
	MinMargin int32         // like MinProfit, but in percent of the revenue
	Max       billing.Price // maximum cost, in the carrier's currency; 0: no maximum
}

// Cost is the cost of one minute at a gateway.
type Cost struct {
	Carrier billing.Price // in the carrier's currency
	Caller  billing.Price // in the caller's currency
	Unknown Reason        // why a cost is unknown: NoCarrierRate (both costs) or NoExchangeRate (Caller)
}

// PerMinute returns the effective price per minute of a call of the expected length, including the connect fee, the
// minimum duration, the sections and the increments. Routing compares prices by this value. It ignores free seconds and
// the rounding of fees, which would hide small differences.
func PerMinute(r billing.Rate, expected time.Duration) billing.Price {
	const perAmount = 1000 // prices are billionths, amounts millionths
	r.Free = 0
	seconds := int64(expected / time.Second)
	fees, billed := billing.Price(0), int64(r.Billed(expected)/time.Second)
	if r.Sections != "" {
		fees, billed = r.Sections.Fees(billed)
	}
	return Scale(fees, 60, seconds) + Scale(r.Price, billed, seconds) + Scale(billing.Price(r.ConnectFee), 60*perAmount, seconds)
}

// Scale returns p * by / over. The arguments must not be negative. The result is capped at math.MaxInt64 / 4, so that
// scaled prices can be added and subtracted without overflow.
func Scale(p billing.Price, by, over int64) billing.Price {
	const most = math.MaxInt64 / 4
	if p == 0 || by == over { // true for most rates; saves a 128-bit division for each carrier
		return min(p, most)
	}
	if scaled, ok := billing.Scale(p, billing.Price(by), billing.Price(over)); ok {
		return min(scaled, most)
	}
	return most
}

// Refuse compares the customer's price with the gateway's cost. It returns the reason to skip the gateway, or [Usable].
// The gateway is skipped if the call is known to make a loss, unless a setting allows that. A gateway that requires a
// minimum profit or margin is also skipped if the profit cannot be calculated.
func (p Price) Refuse(revenue billing.Price, cost Cost) Reason {
	demanded, profit := p.MinProfit != 0 || p.MinMargin != 0, revenue-cost.Caller
	switch {
	case p.Max > 0 && cost.Carrier > p.Max:
		return RateTooHigh
	case cost.Unknown != Usable && demanded, cost.Unknown == NoCarrierRate && p.Check:
		return cost.Unknown
	case cost.Unknown != Usable:
		return Usable
	case p.MinProfit != 0 && profit < p.MinProfit, p.MinMargin != 0 && cost.Caller > Scale(revenue, int64(100-p.MinMargin), 100):
		return ProfitTooLow
	case profit < 0 && !demanded && !p.AllowLoss:
		return Loss
	}
	return Usable
}
