package route

import (
	"math"
	"math/bits"
	"time"

	"tandem/billing"
)

// Reason says why a gateway is not a candidate.
type Reason uint8

// The reasons, in the order in which they are found out.
const (
	Usable Reason = iota
	Disabled
	NotAllowed
	Out
	Unreachable
	LinesBusy
	CPSReached
	CallerForbidden
	CalleeForbidden
	LengthForbidden
	CallerBlocked
	CalleeBlocked
	NoClearingAccount
	VendorExhausted
	NoClearingRate
	RateTooHigh
	ProfitTooLow
	PlanFull
)

// String returns the reason for people, as `route simulate` and CDRs show it.
func (r Reason) String() string {
	switch r {
	case Usable:
		return "usable"
	case Disabled:
		return "disabled"
	case NotAllowed:
		return "not allowed for this ingress"
	case Out:
		return "out of service"
	case Unreachable:
		return "does not answer OPTIONS"
	case LinesBusy:
		return "all lines busy"
	case CPSReached:
		return "calls per second reached"
	case CallerForbidden:
		return "caller forbidden"
	case CalleeForbidden:
		return "callee forbidden"
	case LengthForbidden:
		return "length of callee forbidden"
	case CallerBlocked:
		return "caller blacklisted"
	case CalleeBlocked:
		return "callee blacklisted"
	case NoClearingAccount:
		return "no clearing account"
	case VendorExhausted:
		return "money with the vendor used up"
	case NoClearingRate:
		return "no clearing rate"
	case RateTooHigh:
		return "clearing rate above maximum"
	case ProfitTooLow:
		return "profit below minimum"
	case PlanFull:
		return "enough candidates before it"
	}
	return "unknown"
}

// suspends reports whether a gateway is only believed not to work.
func (r Reason) suspends() bool { return r == Out || r == Unreachable }

// AtLimit reports whether a gateway works but has no room for another call.
func (r Reason) AtLimit() bool { return r == LinesBusy || r == CPSReached }

// Price is what a gateway demands of the prices of a call.
type Price struct {
	Check     bool          // a clearing rate has to exist
	MinProfit billing.Price // of a call of one minute, may be negative; 0 without Check: none
	Max       billing.Price // highest cost of such a call; 0: none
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
	hi, lo := bits.Mul64(uint64(p), uint64(by))
	if hi >= uint64(over) {
		return most
	}
	scaled, _ := bits.Div64(hi, lo, uint64(over))
	return billing.Price(min(scaled, most))
}

// Refuse compares what the caller pays for a minute with what the gateway costs, if that is
// known. If a profit is required, a gateway with an unknown price is not used.
func (p Price) Refuse(revenue, cost billing.Price, rated bool) Reason {
	checked := p.Check || p.MinProfit != 0
	switch {
	case !rated && checked:
		return NoClearingRate
	case !rated:
		return Usable
	case p.Max > 0 && cost > p.Max:
		return RateTooHigh
	case checked && revenue-cost < p.MinProfit:
		return ProfitTooLow
	}
	return Usable
}

// Allowed reports whether an ingress with this list may use a gateway:
// those listed, or with deny those that are not. No list allows all.
func Allowed(routes []string, deny bool, id string) bool {
	if len(routes) == 0 {
		return true
	}
	for _, r := range routes {
		if r == id {
			return !deny
		}
	}
	return deny
}
