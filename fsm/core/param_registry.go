package core

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/schema"
)

// Registry returns the descriptions of all system parameters, sorted by name. Parameters that start with SS_ or SERVER_
// have the same names and aliases as in VOS3000, and their VOSDefault field also comes from VOS3000. All other parameters
// are specific to Tandem.
func Registry() []Parameter { return slices.Clone(registry) }

// registry holds the parameter descriptions. It is built only once, because changing one parameter looks up every
// parameter that has been set.
var registry = sortedParameters()

func sortedParameters() []Parameter {
	all := slices.Concat(
		billingParameters(), historyParameters(), callParameters(), routingParameters(), sipParameters(),
		securityParameters(), blacklistParameters(), clusterParameters(),
		recordingParameters(), traceParameters(), stirParameters(), callerParameters(),
	)
	slices.SortFunc(all, func(a, b Parameter) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// maxBlacklistLimit is the highest value that a limit of the dynamic blacklist can be set to, in calls.
const maxBlacklistLimit = 1000

func onOff(name, value, vosDefault, label, about string, field func(*Params) any) Parameter {
	return Parameter{Name: name, Kind: ParameterFlag, Default: value, VOSDefault: vosDefault, Label: label, About: about, field: field}
}

// enforcing defines a parameter that can turn off a restriction of objects. It is on by default.
func enforcing(name, vosDefault, label, about string, field func(*Params) any) Parameter {
	p := onOff(name, "1", vosDefault, label, about, field)
	p.former = "0"
	return p
}

func billingParameters() []Parameter {
	return group("billing",
		onOff("SERVER_BILLING_RECORD_ILLEGAL_CALL", "1", "1", "Record illegal calls",
			"Write a CDR for each rejected call from an unknown or blacklisted source",
			func(p *Params) any { return &p.RecordIllegal }),
		onOff("SERVER_BILLING_RECORD_ZERO_HOLD_TIME", "1", "1", "Record unanswered calls",
			"Write a CDR for calls that were not answered",
			func(p *Params) any { return &p.RecordZero }),
		onOff("SERVER_BILLING_RECORD_SERVER_HANG_UP", "1", "1", "Record switch-ended attempts",
			"Write a CDR for unanswered calls that the switch itself ended",
			func(p *Params) any { return &p.RecordHangUp }),
		Parameter{
			Name: "SERVER_BILLING_FEE_PRECISION", Aliases: []string{"SERVER_BILLING_FEE_PRECISTION"},
			Kind: ParameterCount, Unit: "decimals", Max: 6, Default: "6", VOSDefault: "2",
			Label: "Decimals of fees", Level: schema.Basic,
			About: "Round the fee of each call to this many decimal places",
			field: func(p *Params) any { return &p.FeePrecision },
		},
		Parameter{
			Name: "SERVER_BILLING_FEE_UNIT", Kind: ParameterMoney, Optional: true, Default: None, Max: 1000,
			Label: "Fee unit", Example: "0.05",
			About: "Round the fee of each call to a multiple of this amount, instead of to a number of decimal places",
			field: func(p *Params) any { return &p.FeeUnit },
		},
		Parameter{
			Name: "BILLING_FEE_ROUNDING", Kind: ParameterChoice, Default: "half-up",
			Choices: []string{"half-up", "up", "down", "half-even"}, // in the order of billing.RoundingMode
			Label:   "Fee rounding mode", Level: schema.Basic,
			About: "The direction in which the fee of each call is rounded",
			field: func(p *Params) any { return &p.FeeRounding },
		},
		Parameter{
			Name: "SERVER_BILLING_HOLD_TIME_PRECISION", Kind: ParameterTime, Unit: "ms", Max: 999, Default: "50", VOSDefault: "50",
			Label: "Round-up threshold",
			About: "Round a partial second of talk time up to a full second if it has at least this many milliseconds",
			field: func(p *Params) any { return &p.DurationThreshold },
		},
		Parameter{
			Name: "BILLING_WAIVER_BUDGET", Kind: ParameterMoney, Default: "10.00", Max: 1_000_000_000,
			Label: "Daily waiver budget", Example: "2.50",
			About: "The most that is waived per day for one customer or reseller, in the base currency. A waiver covers time " +
				"that you pay a carrier for, such as the time after a caller has lost its connection. Further such time is charged",
			field: func(p *Params) any { return &p.WaiverBudget },
		},
		Parameter{
			Name: "SERVER_BILLING_FREE_TIME", Kind: ParameterTime, Unit: "s", Max: 3600, Default: "0", VOSDefault: "0",
			Label: "Free seconds per call",
			About: "This many seconds of each call are not charged",
			field: func(p *Params) any { return &p.FreeTime },
		},
		Parameter{
			Name: "SERVER_BILLING_PREVENT_OVERDRAFT_ADVANCE_TIME", Kind: ParameterTime, Unit: "min", Min: 1, Max: 15,
			Optional: true, Default: None,
			Label: "Minimum affordable talk time",
			About: "Reject a call unless the account can pay for at least this much talk time. With None, the account " +
				"only needs enough money to start the call",
			field: func(p *Params) any { return &p.Advance },
		},
		onOff("SERVER_BILLING_GATEWAY_ROUTE_PREFIX", "1", "0", "Rate without tech prefix",
			"Remove a mapping gateway's tech prefix before looking up the rate. If this is 0, the prefixes in the rate "+
				"table must include the tech prefix",
			func(p *Params) any { return &p.StripTechPrefix }),
		enforcing("SERVER_VERIFY_CLEARING_CUSTOMER", "", "Check carrier accounts",
			"Skip a routing gateway if its carrier account is locked or has expired. With 0, such carriers still get calls",
			func(p *Params) any { return &p.VerifyCarrier }),
		onOff("SERVER_PHONE_AS_CALLEE_MONEY_VERIFY", "1", "1", "Check called phone's balance",
			"Reject calls to a phone whose account has no money",
			func(p *Params) any { return &p.VerifyCallee }),
		Parameter{
			Name: "SS_CLIENT_LOW_BALANCE_ALARM", Kind: ParameterMoney, Optional: true, Default: None,
			Label: "Low balance alarm", Example: "50.00", Level: schema.Basic,
			About: "Raise an alarm when a customer's balance falls below this amount, unless the account sets its own amount",
			field: func(p *Params) any { return &p.LowBalance },
		},
		Parameter{
			Name: "SERVER_ALARM_CUSTOMER_BALANCE_MAX_SIZE", Kind: ParameterCount, Unit: "accounts", Min: 1, Max: 1_000_000,
			Default: "1000", VOSDefault: "1000",
			Label: "Low balance alarm limit",
			About: "The highest number of accounts that can have a low balance alarm at the same time",
			field: func(p *Params) any { return &p.LowBalances },
		},
		Parameter{
			Name: "TIME_ZONE", Kind: ParameterZone, Default: "UTC",
			Label: "System time zone", Example: "Europe/Berlin", Level: schema.Basic,
			About: "The time zone for daily limits. Calendars and statements also use it unless they have their own time zone",
			field: func(p *Params) any { return &p.Zone },
		},
		Parameter{
			Name: "INVOICE_DAYS_KEPT", Kind: ParameterCount, Unit: "days", Min: 90, Max: 36_500, Default: "4020",
			Label: "Invoice retention",
			About: "Delete paid invoices and credit notes this many days after they were issued. Open invoices are never deleted",
			field: func(p *Params) any { return &p.InvoiceDays },
		},
	)
}

func callParameters() []Parameter {
	return group("calls",
		Parameter{
			Name: "CALL_MAX_DURATION", Kind: ParameterTime, Unit: "s", Min: 60, Max: 7 * SecondsPerDay, Default: "14400",
			Label: "Maximum call duration", Level: schema.Basic,
			About: "Hang up calls that last longer than this",
			field: func(p *Params) any { return &p.MaxCallTime },
		},
		onOff("CALL_ROUTING_NUMBER", "0", "", "Use portability routing number",
			"Route and price a ported number by its routing number (rn, RFC 4694), and send the routing number to "+
				"carriers. Each gateway can override this parameter",
			func(p *Params) any { return &p.RoutePorted }),
		onOff("CALL_ANNOUNCEMENTS", "0", "", "Announce failed calls",
			"Tell callers why a call has failed, as early media that is not charged. Each mapping gateway and phone can "+
				"override this parameter",
			func(p *Params) any { return &p.Announce }),
		Parameter{
			Name: "CALL_LANGUAGE", Kind: ParameterName, Default: "en",
			Label: "Announcement language", Example: "de",
			About: "The language of announcements, unless a gateway or phone has its own. English is built in, and " +
				"prompts for other languages can be uploaded",
			field: func(p *Params) any { return &p.Language },
		},
		onOff("SS_ENABLE_CALL_LIMIT", "1", "1", "Apply account duration limits",
			"Enforce the maximum call duration that is set on an account",
			func(p *Params) any { return &p.LimitAccounts }),
		Parameter{
			Name: "SS_MAXCONCURRENTCALL", Kind: ParameterCount, Unit: "calls", Min: 1, Max: maxLiveCallsParameter,
			Optional: true, Default: None,
			Label: "Cluster call limit", Level: schema.Basic,
			About: "The highest number of concurrent calls in the whole cluster",
			field: func(p *Params) any { return &p.MaxCalls },
		},
		Parameter{
			Name: "CALL_RING_TIME", Kind: ParameterTime, Unit: "s", Min: 5, Max: 600, Default: "60",
			Label: "Ring timeout", Level: schema.Basic,
			About: "Cancel an attempt that rings for this long without an answer. A routing gateway can override this",
			field: func(p *Params) any { return &p.RingTime },
		},
		Parameter{
			Name: "SS_GATEWAY_SWITCH_LIMIT", Kind: ParameterCount, Unit: "failovers", Max: 100,
			Optional: true, Default: None, VOSDefault: None, none: unlimited,
			Label: "Route failover limit",
			About: "How many times one call may fail over to another gateway",
			field: func(p *Params) any { return &p.SwitchLimit },
		},
		onOff("SS_GATEWAY_SWITCH_STOP_AFTER_RTP_START", "1", "1", "No failover after RTP",
			"Do not try another route after a gateway has sent early media",
			func(p *Params) any { return &p.StopAfterRTP }),
		onOff("SS_GATEWAY_SWITCH_UNTIL_CONNECT", "0", "0", "Fail over until answered",
			"Try the next route after every failure, including busy and no answer",
			func(p *Params) any { return &p.SwitchUntilAnswer }),
		onOff("SS_SIP_STOP_SWITCH_AFTER_SDP", "0", "", "No failover after SDP",
			"Do not try another route after a gateway has sent SDP",
			func(p *Params) any { return &p.StopAfterSDP }),
		onOff("SS_SIP_USER_AGENT_STOP_SWITCH_AFTER_INVITE_TIMEOUT", "0", "", "No failover after timeout",
			"Do not try another route when a gateway does not respond to the INVITE",
			func(p *Params) any { return &p.StopAfterTimeout }),
		Parameter{
			Name: "SS_CALLERALLOWLENGTH", Kind: ParameterLengths, Unit: "digits", Optional: true, Default: None,
			Label: "Allowed caller lengths", Example: "3-15,17",
			About: "Accept only caller numbers of these lengths, such as 3-15,17. A single value, such as 15, sets the maximum length",
			field: func(p *Params) any { return &p.CallerLengths },
		},
		Parameter{
			Name: "RTP_TIMEOUT", Kind: ParameterTime, Unit: "s", Min: 5, Max: SecondsPerDay, Optional: true, Default: None,
			Label: "RTP timeout", Level: schema.Basic,
			About: "Hang up a call after this long without RTP. By default both sides must be silent; a gateway can change that. " +
				"Until you set this parameter, only the gateways that choose a side have a timeout, of 60 s",
			field: func(p *Params) any { return &p.RTPTimeout },
		},
		Parameter{
			Name: "RTP_ALARM", Kind: ParameterTime, Unit: "s", Min: 5, Max: SecondsPerDay, Optional: true, Default: "60",
			Label: "Missing RTP alarm",
			About: "Report a call that has had no RTP for this long",
			field: func(p *Params) any { return &p.RTPAlarm },
		},
		Parameter{
			Name: "CALL_LIVENESS_CHECK", Kind: ParameterTime, Unit: "s", Min: 15, Max: SecondsPerDay, Optional: true, Default: "60",
			Label: "Dead call check",
			About: "Send a SIP request to a party that has sent no RTP, RTCP or SIP for this long. The call ends if " +
				"three such requests get no response",
			field: func(p *Params) any { return &p.LivenessCheck },
		},
	)
}

// group sets the group name of the given parameters and returns them. Parameters that have no display level are marked
// as advanced settings.
func group(name string, parameters ...Parameter) []Parameter {
	for i := range parameters {
		parameters[i].Group, parameters[i].Level = name, cmp.Or(parameters[i].Level, schema.Advanced)
	}
	return parameters
}

func clusterParameters() []Parameter {
	return group("cluster",
		onOff("REAPER_DRY_RUN", "0", "", "Only report dead calls",
			"Count and report calls that show no sign of life, but do not end them",
			func(p *Params) any { return &p.ReaperDryRun }),
		Parameter{
			Name: "CLUSTER_VOTERS", Kind: ParameterCount, Unit: "nodes", Min: 3, Max: 5, Default: "5",
			Label: "Number of voters",
			About: "How many nodes vote. Five voters survive two failures at once, and three or four survive one. All further " +
				"nodes carry calls without voting",
			field: func(p *Params) any { return &p.Voters },
		},
		Parameter{
			Name: "CLUSTER_VOTER_TIMEOUT", Kind: ParameterTime, Unit: "s", Min: 5, Max: SecondsPerDay, Default: "300",
			Label: "Voter replacement delay",
			About: "Give a voter's vote to a non-voter after the voter has been down or unreachable for this long",
			field: func(p *Params) any { return &p.VoterTimeout },
		},
		Parameter{
			Name: "SNAPSHOT_ENTRIES", Kind: ParameterCount, Unit: "entries", Min: 1000, Max: 10_000_000, Default: "15000",
			Label: "Snapshot interval",
			About: "Take a snapshot of the cluster's state after this many log entries. A busy node takes one sooner, to keep its restart short. " +
				"After a large snapshot, a node may wait up to five minutes",
			field: func(p *Params) any { return &p.SnapshotEntries },
		},
		Parameter{
			Name: "TRAILING_LOGS", Kind: ParameterCount, Unit: "entries", Min: 1000, Max: 100_000_000, Default: "50000",
			Label: "Log entries to keep",
			About: "Keep this many log entries after taking a snapshot, so that a node that was offline can catch up without a snapshot",
			field: func(p *Params) any { return &p.TrailingLogs },
		},
	)
}

// blacklistTime defines a system parameter that holds one of the dynamic blacklist's durations, in seconds.
func blacklistTime(name, value, vosDefault, label, about string, field func(*Params) any) Parameter {
	return Parameter{
		Name: name, Kind: ParameterTime, Unit: "s", Min: 1, Max: 365 * SecondsPerDay,
		Default: value, VOSDefault: vosDefault, Label: label, About: about, field: field,
	}
}

// blacklistLimit returns the description of a limit parameter of the dynamic blacklist. Such limits are disabled by
// default.
func blacklistLimit(name, vosDefault, label, about string, field func(*Params) any) Parameter {
	return Parameter{
		Name: name, Kind: ParameterCount, Unit: "calls", Min: 1, Max: maxBlacklistLimit, Optional: true,
		Default: None, VOSDefault: vosDefault, Label: label, About: about, field: field,
	}
}

func blacklistParameters() []Parameter {
	const malicious, short = "SS_BLACK_LIST_CALLER_MALICIOUS_CALL_", "SS_BLACK_LIST_MALICIOUS_CALL_"
	lists := group("blacklist",
		blacklistLimit(malicious+"LIMIT", "1000", "Malicious call limit",
			"Blacklist a caller that makes this many call attempts within the check interval. The attempt that reaches the limit is already rejected",
			func(p *Params) any { return &p.MaliciousLimit }),
		blacklistTime(malicious+"CHECK_INTERVAL", "600", "600", "Malicious call check interval",
			"The sliding window in which a caller's attempts are counted",
			func(p *Params) any { return &p.MaliciousWindow }),
		blacklistTime(malicious+"EXPIRE", "3600", "3600", "Malicious caller block time",
			"How long a caller stays blacklisted after too many attempts",
			func(p *Params) any { return &p.MaliciousExpire }),
		blacklistLimit("SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT", None, "Caller concurrency limit",
			"Blacklist a caller that has this many concurrent calls",
			func(p *Params) any { return &p.ConcurrentLimit }),
		blacklistTime("SS_BLACK_LIST_CALLER_CONCURRENT_EXPIRE", "86400", "86400", "Concurrency block time",
			"How long a caller stays blacklisted after too many concurrent calls",
			func(p *Params) any { return &p.ConcurrentExpire }),
		blacklistLimit("SS_BLACK_LIST_NO_ANSWER_LIMIT", "100", "No-answer limit",
			"Blacklist a called number after this many consecutive unanswered calls",
			func(p *Params) any { return &p.NoAnswerLimit }),
		blacklistTime("SS_BLACK_LIST_NO_ANSWER_PERIODS", "86400", "", "No-answer check interval",
			"The sliding window in which consecutive unanswered calls are counted",
			func(p *Params) any { return &p.NoAnswerWindow }),
		blacklistTime("SS_BLACK_LIST_NO_ANSWER_EXPIRE", "172800", "172800", "No-answer block time",
			"How long a called number stays blacklisted after too many unanswered calls",
			func(p *Params) any { return &p.NoAnswerExpire }),
		blacklistTime("SS_SIP_DYNAMIC_BLACKLIST_EXPIRE", "3600", "3600", "Manual entry block time",
			"How long a blacklist entry lasts if it is added by hand without an expiry time",
			func(p *Params) any { return &p.BlockExpire }),
		onOff("CENTRAL_CROSS_ACCOUNT", "0", "", "Count across all customers",
			"Count the attempts of all customers together. One customer's traffic can then blacklist a number for the others",
			func(p *Params) any { return &p.CrossAccount }),
	)
	for i, p := range lists {
		if rest, ok := strings.CutPrefix(p.Name, malicious); ok {
			lists[i].Aliases = []string{short + rest}
		}
	}
	return lists
}
