package core

import (
	"tandem/fsm/route"
	"tandem/fsm/schema"
)

func routingParameters() []Parameter {
	return group("routing",
		Parameter{
			Name: "ROUTE_ORDER", Kind: ParameterOrder, Default: "prefix,priority,share",
			Label: "Route order", Example: "cost,asr", Level: schema.Basic,
			About: "The criteria that sort routing gateways, most important first. Put cost first for least-cost routing. Remaining ties are broken by prefix, priority and share",
			field: func(p *Params) any { return &p.RouteOrder },
		},
		Parameter{
			Name: "ROUTE_EXPECTED_DURATION", Kind: ParameterTime, Unit: "s", Min: 1, Max: 3600, Default: "60",
			Label: "Duration for comparing costs",
			About: "Least-cost routing compares the cost of a call of this length, including connect fees and increments",
			field: func(p *Params) any { return &p.ExpectedDuration },
		},
		Parameter{
			Name: "SS_GATEWAY_ASR_RESERVE_TIME", Kind: ParameterTime, Unit: "s", Min: 10, Max: SecondsPerDay, Default: "600",
			Label: "Quality measurement window",
			About: "The sliding window in which the ASR, ACD and PDD of gateways are measured. Changing it restarts the measurement",
			field: func(p *Params) any { return &p.Quality.Length },
		},
		Parameter{
			Name: "SS_GATEWAY_ASR_RESERVE_SEPARATE", Kind: ParameterCount, Unit: "segments", Min: 2, Max: route.MaxSegments, Default: "10",
			Label: "Quality window segments",
			About: "The quality measurement window is divided into this many segments, and moves forward one segment at a time",
			field: func(p *Params) any { return &p.Quality.Segments },
		},
		Parameter{
			Name: "ROUTE_QUALITY_CALLS", Kind: ParameterCount, Unit: "calls", Min: 1, Max: 10_000, Default: "20",
			Label: "Minimum quality sample",
			About: "Evaluate a gateway's quality only after this many calls",
			field: func(p *Params) any { return &p.QualityCalls },
		},
		Parameter{
			Name: "ROUTE_DESTINATION_DIGITS", Kind: ParameterCount, Unit: "digits", Min: 1, Max: 8, Default: "4",
			Label: "Digits per destination",
			About: "For quality measurement, called numbers that share this many leading digits count as one destination",
			field: func(p *Params) any { return &p.DestinationDigits },
		},
		Parameter{
			Name: "ROUTE_PROBE_INTERVAL", Kind: ParameterTime, Unit: "s", Min: 1, Max: 3600, Default: "5",
			Label: "Demoted gateway retry interval",
			About: "How often a gateway that was demoted for poor quality gets a trial call, to test whether it has recovered",
			field: func(p *Params) any { return &p.ProbeEvery },
		},
		Parameter{
			Name: "ROUTE_STALL_TIME", Kind: ParameterTime, Unit: "s", Min: 1, Max: 3600, Optional: true, Default: "15",
			Label: "Stalled gateway timeout",
			About: "Try a gateway last if it has stalled. A gateway has stalled when ROUTE_QUALITY_CALLS calls in a " +
				"row are unanswered, and no call is answered for this long afterwards",
			field: func(p *Params) any { return &p.StallTime },
		},
		Parameter{
			Name: "BASE_CURRENCY", Kind: ParameterName, Default: "USD",
			Label: "Base currency", Example: "EUR", Level: schema.Basic,
			About: "Exchange rates are expressed in this currency",
			field: func(p *Params) any { return &p.BaseCurrency },
		},
	)
}
