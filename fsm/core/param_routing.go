package core

import "tandem/fsm/route"

func routingParameters() []Parameter {
	return group("routing",
		Parameter{
			Name: "ROUTE_ORDER", Kind: ParameterOrder, Default: "prefix,priority,share",
			About: "keys by which the gateways of a call are ranked, such as cost,asr; prefix, priority and share break the remaining ties",
			field: func(p *Params) any { return &p.RouteOrder },
		},
		Parameter{
			Name: "ROUTE_EXPECTED_DURATION", Kind: ParameterTime, Unit: "s", Min: 1, Max: 3600, Default: "60",
			About: "length of the call by which prices are compared, with their connect fees and increments",
			field: func(p *Params) any { return &p.ExpectedDuration },
		},
		Parameter{
			Name: "SS_GATEWAY_ASR_RESERVE_TIME", Kind: ParameterTime, Unit: "s", Min: 10, Max: SecondsPerDay, Default: "600",
			About: "sliding window over which ASR, ACD and PDD of gateways are measured; a change starts it afresh",
			field: func(p *Params) any { return &p.Quality.Length },
		},
		Parameter{
			Name: "SS_GATEWAY_ASR_RESERVE_SEPARATE", Kind: ParameterCount, Unit: "segments", Min: 2, Max: route.MaxSegments, Default: "10",
			About: "steps in which the window of ASR, ACD and PDD slides",
			field: func(p *Params) any { return &p.Quality.Segments },
		},
		Parameter{
			Name: "ROUTE_QUALITY_CALLS", Kind: ParameterCount, Unit: "calls", Min: 1, Max: 10_000, Default: "20",
			About: "fewest calls by which the quality of a gateway is judged",
			field: func(p *Params) any { return &p.QualityCalls },
		},
		Parameter{
			Name: "ROUTE_DESTINATION_DIGITS", Kind: ParameterCount, Unit: "digits", Min: 1, Max: 8, Default: "4",
			About: "first digits of a callee that make a destination",
			field: func(p *Params) any { return &p.DestinationDigits },
		},
		Parameter{
			Name: "ROUTE_PROBE_INTERVAL", Kind: ParameterTime, Unit: "s", Min: 1, Max: 3600, Default: "5",
			About: "how often a gateway that was demoted for its quality is tried with one call",
			field: func(p *Params) any { return &p.ProbeEvery },
		},
		Parameter{
			Name: "ROUTE_STALL_TIME", Kind: ParameterTime, Unit: "s", Min: 1, Max: 3600, Optional: true, Default: "15",
			About: "a gateway is demoted when ROUTE_QUALITY_CALLS calls in a row, and all further ones for so long, have not been answered",
			field: func(p *Params) any { return &p.StallTime },
		},
		Parameter{
			Name: "BASE_CURRENCY", Kind: ParameterName, Default: "USD",
			About: "the currency in which exchange rates are given", field: func(p *Params) any { return &p.BaseCurrency },
		},
	)
}
