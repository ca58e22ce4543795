package core

func traceParameters() []Parameter {
	return group("calls",
		Parameter{
			Name: "TRACE_DAYS_KEPT", Kind: ParameterCount, Unit: "days", Max: 400, Default: "14",
			Label: "SIP trace retention",
			About: "Delete the SIP and H.323 messages of calls after this many days. With 0, they are kept only in memory for a few minutes",
			field: func(p *Params) any { return &p.TraceDays },
		},
		Parameter{
			Name: "TRACE_DISK_LIMIT", Kind: ParameterCount, Unit: "MB", Min: 1, Max: 1_000_000, Default: "2000",
			Label: "Disk space for traces",
			About: "A node deletes its oldest SIP and H.323 messages when they take up more than this much disk space",
			field: func(p *Params) any { return &p.TraceMB },
		},
	)
}
