package core

import "tandem/fsm/schema"

func historyParameters() []Parameter {
	return group("history",
		Parameter{
			Name: "CDR_DAYS_KEPT", Kind: ParameterCount, Unit: "days", Min: 1, Max: 10_000, Default: "400",
			Label: "CDR retention", Level: schema.Basic,
			About: "Delete CDRs after this many days",
			field: func(p *Params) any { return &p.CDRDays },
		},
		Parameter{
			Name: "CDR_UNANSWERED_DAYS_KEPT", Kind: ParameterCount, Unit: "days", Max: 10_000, Default: "0",
			Label: "Retention of unanswered calls",
			About: "Delete the CDRs of unanswered calls after this many days. This cannot be undone. 0 keeps them as long as other CDRs",
			field: func(p *Params) any { return &p.UnansweredDays },
		},
		Parameter{
			Name: "CDR_WHOLE_NUMBERS_DAYS_KEPT", Kind: ParameterCount, Unit: "days", Max: 10_000, Default: "0",
			Label: "Retention of whole numbers",
			About: "Shorten the phone numbers in CDRs after this many days. This cannot be undone. 0 never shortens them",
			field: func(p *Params) any { return &p.WholeNumberDays },
		},
		Parameter{
			Name: "CDR_DIGITS_REMOVED", Kind: ParameterCount, Unit: "digits", Min: 1, Max: 15, Default: "3",
			Label: "Digits removed from numbers",
			About: "Replace this many digits at the end of a number by x when an old CDR is shortened",
			field: func(p *Params) any { return &p.DigitsRemoved },
		},
		Parameter{
			Name: "HISTORY_DISK_BUDGET", Kind: ParameterCount, Unit: "MB", Max: 1_000_000_000, Default: "0",
			Label: "Disk space for history",
			About: "Limit the CDRs, transfers, audit trail and SIP traces on each node to this size. At the limit, traces and " +
				"the CDRs of unanswered calls are deleted, and finally new calls are rejected. 0 uses the free space of the disk",
			field: func(p *Params) any { return &p.HistoryBudget },
		},
	)
}
