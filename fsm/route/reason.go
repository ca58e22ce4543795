package route

import "tandem/billing"

// Reason says why a gateway is not a candidate.
type Reason uint8

// The reasons, in the order in which they are found out.
const (
	Usable Reason = iota
	Absent
	Disabled
	NotAllowed
	Out
	LinesBusy
	CPSReached
	CallerForbidden
	CalleeForbidden
	LengthForbidden
	CallerBlocked
	CalleeBlocked
	NoClearingAccount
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
	case Absent:
		return "not there"
	case Disabled:
		return "disabled"
	case NotAllowed:
		return "not allowed for this ingress"
	case Out:
		return "out of service"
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

// Price is what a gateway demands of the prices of a call.
type Price struct {
	Check     bool          // a clearing rate has to exist
	MinProfit billing.Price // of a call of one minute, may be negative; 0 without Check: none
	Max       billing.Price // highest cost of such a call; 0: none
}

// FirstMinute returns what a call of one minute costs, its connect fee included: what
// prices are compared by.
func FirstMinute(r billing.Rate) billing.Price {
	const perAmount = 1000 // prices are billionths, amounts millionths
	return r.Price + billing.Price(r.ConnectFee)*perAmount
}

// Refuse compares what the caller pays for a minute with what the gateway costs, if
// that is known. Who wants a profit gets no gateway of which nobody knows the price.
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
