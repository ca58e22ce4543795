package route

// Reason says why a gateway is not a candidate.
type Reason uint8

// The reasons, in the order in which they are checked.
const (
	Usable Reason = iota
	Disabled
	NotAllowed
	Closed
	LinesBusy
	CPSReached
	GroupBusy
	Out
	Unreachable
	Stalled
	LowASR
	LowACD
	CallerForbidden
	CalleeForbidden
	LengthForbidden
	AreaForbidden
	PairForbidden
	ForwarderForbidden
	CallerBlocked
	CalleeBlocked
	NoClearingAccount
	VendorExhausted
	NoClearingRate
	NoExchangeRate
	RateTooHigh
	ProfitTooLow
	Loss
	PoolBusy
	PlanFull
)

// String returns the reason as `route simulate` and CDRs show it.
func (r Reason) String() string {
	if r > PlanFull {
		return "unknown"
	}
	return [...]string{
		Usable:             "usable",
		Disabled:           "disabled",
		NotAllowed:         "not allowed for this ingress",
		Closed:             "closed at this time",
		LinesBusy:          "all lines busy",
		CPSReached:         "calls per second reached",
		GroupBusy:          "limit of its group reached",
		Out:                "out of service",
		Unreachable:        "does not answer OPTIONS",
		Stalled:            "connects no calls",
		LowASR:             "ASR below minimum",
		LowACD:             "ACD below minimum",
		CallerForbidden:    "caller forbidden",
		CalleeForbidden:    "callee forbidden",
		LengthForbidden:    "length of callee forbidden",
		AreaForbidden:      "area of callee forbidden",
		PairForbidden:      "callee forbidden for this caller",
		ForwarderForbidden: "forwarding number forbidden",
		CallerBlocked:      "caller blacklisted",
		CalleeBlocked:      "callee blacklisted",
		NoClearingAccount:  "no clearing account",
		VendorExhausted:    "money with the vendor used up",
		NoClearingRate:     "no clearing rate",
		NoExchangeRate:     "no exchange rate",
		RateTooHigh:        "clearing rate above maximum",
		ProfitTooLow:       "profit below minimum",
		Loss:               "would lose money (see --allow-loss)",
		PoolBusy:           "no free number in its caller pool",
		PlanFull:           "enough candidates before it",
	}[r]
}

// suspends reports whether the gateway is only suspected of not working, so that it can still be a last resort.
func (r Reason) suspends() bool { return r >= Out && r <= LowACD }

// atLimit reports whether a gateway works but has no room for another call.
func (r Reason) atLimit() bool { return r >= LinesBusy && r <= GroupBusy }
