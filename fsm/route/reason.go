package route

// Reason says why a gateway is not a candidate.
type Reason uint8

// The reasons why routing skips a gateway, in the order in which they are checked. Usable means that no reason applies.
const (
	Usable Reason = iota
	Disabled
	NotAllowed
	Closed
	LinesBusy
	CPSReached
	GroupBusy
	Unregistered
	Out
	Unreachable
	Stalled
	LowASR
	LowACD
	BadAudio
	CallerForbidden
	CalleeForbidden
	LengthForbidden
	AreaForbidden
	PairForbidden
	ForwarderForbidden
	IdentityForbidden
	CallerBlocked
	CalleeBlocked
	NoCarrierAccount
	CarrierExhausted
	NoCarrierRate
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
		NotAllowed:         "not allowed for this mapping gateway",
		Closed:             "closed at this time",
		LinesBusy:          "all lines busy",
		CPSReached:         "CPS limit reached",
		GroupBusy:          "gateway group limit reached",
		Unregistered:       "not registered",
		Out:                "out of service",
		Unreachable:        "does not answer OPTIONS",
		Stalled:            "recent calls all failed",
		LowASR:             "ASR below minimum",
		LowACD:             "ACD below minimum",
		BadAudio:           "too many calls with bad audio",
		CallerForbidden:    "caller forbidden",
		CalleeForbidden:    "callee forbidden",
		LengthForbidden:    "callee length forbidden",
		AreaForbidden:      "callee area forbidden",
		PairForbidden:      "callee forbidden for this caller",
		ForwarderForbidden: "forwarding number forbidden",
		IdentityForbidden:  "caller identity not accepted",
		CallerBlocked:      "caller blacklisted",
		CalleeBlocked:      "callee blacklisted",
		NoCarrierAccount:   "carrier account unavailable",
		CarrierExhausted:   "carrier balance used up",
		NoCarrierRate:      "no carrier rate",
		NoExchangeRate:     "no exchange rate",
		RateTooHigh:        "carrier rate above maximum",
		ProfitTooLow:       "profit below minimum",
		Loss:               "would lose money (see allow_loss)",
		PoolBusy:           "no free number in its caller pool",
		PlanFull:           "enough routes ranked higher",
	}[r]
}

// suspends reports whether this reason for skipping a gateway is a suspected fault, such as a low ACD. Such a gateway
// can still be used as a last resort.
func (r Reason) suspends() bool { return r >= Out && r <= BadAudio }

// atLimit reports whether a gateway works but has no room for another call.
func (r Reason) atLimit() bool { return r >= LinesBusy && r <= GroupBusy }
