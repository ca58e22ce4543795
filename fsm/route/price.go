package route

import (
	"math"
	"time"

	"tandem/billing"
)

// Price is what a gateway demands of the prices of a call, all by [PerMinute].
type Price struct {
	Check     bool // a clearing rate has to exist
	AllowLoss bool
	MinProfit billing.Price // in the caller's currency; a negative one allows that much loss; 0: none
	MinMargin int32         // the same in percent of the revenue
	Max       billing.Price // in the vendor's currency; 0: none
}

// Cost is what a minute at a gateway costs.
type Cost struct {
	Vendor  billing.Price // in the vendor's currency
	Caller  billing.Price // in the caller's
	Unknown Reason        // NoClearingRate: both are; NoExchangeRate: Caller is
}

// PerMinute returns what a call of the expected length costs for each of its minutes,
// with connect fee, minimum and increments. Prices are compared by it. Free seconds and
// the rounding of fees are left out: they would hide small differences.
func PerMinute(r billing.Rate, expected time.Duration) billing.Price {
	const perAmount = 1000 // prices are billionths, amounts millionths
	r.Free = 0
	seconds := int64(expected / time.Second)
	return Scale(r.Price, int64(r.Billed(expected)/time.Second), seconds) + Scale(billing.Price(r.ConnectFee), 60*perAmount, seconds)
}

// Scale returns p × by / over for arguments that are not negative. It saturates low
// enough for results to be added and subtracted.
func Scale(p billing.Price, by, over int64) billing.Price {
	const most = math.MaxInt64 / 4
	if p == 0 || by == over { // most rates: this saves a division of 128 bits for each vendor
		return min(p, most)
	}
	if scaled, ok := billing.Scale(p, billing.Price(by), billing.Price(over)); ok {
		return min(scaled, most)
	}
	return most
}

// Refuse compares what the caller pays with what the gateway costs. A known loss is
// refused unless a setting allows it. A gateway that has to make a profit is refused
// where the profit cannot be calculated.
func (p Price) Refuse(revenue billing.Price, cost Cost) Reason {
	demanded, profit := p.MinProfit != 0 || p.MinMargin != 0, revenue-cost.Caller
	switch {
	case p.Max > 0 && cost.Vendor > p.Max:
		return RateTooHigh
	case cost.Unknown != Usable && demanded, cost.Unknown == NoClearingRate && p.Check:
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
