package core

// maxLiveCallsParameter is the highest concurrent call limit that can be configured.
const maxLiveCallsParameter = 1_000_000

func sipParameters() []Parameter {
	return group("sip",
		Parameter{
			Name: "SS_SIP_TIMEOUT_INVITE", Kind: ParameterTime, Unit: "s", Min: 1, Max: 32, Default: "4",
			Label: "First response timeout",
			About: "Give up an attempt if the gateway does not respond to the INVITE within this time",
			field: func(p *Params) any { return &p.FirstResponse },
		},
		Parameter{
			Name: "SIP_TIMER_C", Kind: ParameterTime, Unit: "s", Min: 180, Max: 3600, Default: "180",
			Label: "Final response timeout",
			About: "Give up if an INVITE gets no final response within this time (timer C, RFC 3261 section 16.6)",
			field: func(p *Params) any { return &p.TimerC },
		},
		Parameter{
			Name: "SS_SIP_SESSION_TTL", Kind: ParameterTime, Unit: "s", Min: 90, Max: SecondsPerDay, Default: "1800", VOSDefault: "600",
			Label: "Session timer interval",
			About: "A call with session timers ends if it is not refreshed within this time (Session-Expires, RFC 4028)",
			field: func(p *Params) any { return &p.SessionExpires },
		},
		Parameter{
			Name: "SIP_SESSION_MIN_SE", Kind: ParameterTime, Unit: "s", Min: 90, Max: 3600, Default: "90",
			Label: "Shortest session interval",
			About: "The shortest Session-Expires that the switch accepts (Min-SE, RFC 4028 section 5)",
			field: func(p *Params) any { return &p.MinSE },
		},
		Parameter{
			Name: "SS_SIP_SESSION_UPDATE_SEGMENT", Kind: ParameterCount, Unit: "refreshes", Min: 2, Max: 10, Default: "2", VOSDefault: "2",
			Label: "Refreshes per session interval",
			About: "How many times the switch refreshes a call within one session interval",
			field: func(p *Params) any { return &p.SessionSegments },
		},
		Parameter{
			Name: "SS_SIP_SESSION_TIMEOUT_EARLY_HANGUP", Kind: ParameterTime, Unit: "s", Max: 3600, Default: "0",
			Label: "Early session hang-up",
			About: "If a call's session has not been refreshed, hang up this long before the session expires",
			field: func(p *Params) any { return &p.SessionGrace },
		},
		Parameter{
			Name: "SS_SIP_NO_TIMER_REINVITE_INTERVAL", Kind: ParameterTime, Unit: "s", Min: 60, Max: SecondsPerDay, Optional: true, Default: None,
			Label: "Probe interval without timers",
			About: "How often the switch checks that a party without session timers is still in the call",
			field: func(p *Params) any { return &p.ProbeInterval },
		},
		Parameter{
			Name: "SS_SIP_OPTIONS_CHECK_PERIOD", Kind: ParameterTime, Unit: "s", Min: 5, Max: 3600, Optional: true, Default: "30",
			Label: "Health check interval",
			About: "How often the switch sends OPTIONS health checks to routing gateways",
			field: func(p *Params) any { return &p.OptionsPeriod },
		},
		Parameter{
			Name: "SIP_OPTIONS_MISSES", Kind: ParameterCount, Unit: "checks", Min: 1, Max: 20, Default: "3",
			Label: "Health check failure limit",
			About: "Take a gateway out of service after this many consecutive failed health checks",
			field: func(p *Params) any { return &p.OptionsMisses },
		},
		onOff("SS_REPLY_UNAUTHORIZED", "0", "", "Reply to unknown sources",
			"Respond with 403 to SIP requests from any unknown address. If this is 0, unknown addresses outside TRUSTED_NETWORKS get no response. "+
				"If phones or gateways log in with a password, INVITE and REGISTER are challenged, unless network lists exclude the address for all customers",
			func(p *Params) any { return &p.ReplyUnknown }),
		Parameter{
			Name: "TRUSTED_NETWORKS", Kind: ParameterNetworks, Optional: true, Default: None,
			Label: "Trusted networks", Example: "192.0.2.0/24",
			About: "Answer requests from unknown addresses in these networks instead of ignoring them",
			field: func(p *Params) any { return &p.TrustedNetworks },
		},
		Parameter{
			Name: "MEDIA_DENIED_NETWORKS", Kind: ParameterNetworks, Optional: true, Default: None,
			Label: "Forbidden media networks", Example: "10.0.0.0/8",
			About: "Never send media to these networks, and reject SDP that points to them",
			field: func(p *Params) any { return &p.DeniedMedia },
		},
		onOff("SS_TCP_CLOSE_RESET", "0", "", "Close TCP with reset",
			"Close TCP connections with RST instead of FIN",
			func(p *Params) any { return &p.ResetTCP }),
		Parameter{
			Name: "SS_MAPPING_GATEWAY_TIMEOUT", Kind: ParameterTime, Unit: "s", Min: 1, Max: 300, Optional: true, Default: None, VOSDefault: "10",
			Label: "Mapping gateway response timeout",
			About: "How long to wait for a mapping gateway's response to a re-INVITE, UPDATE or OPTIONS during a call. " +
				"The call ends if a re-INVITE or UPDATE times out. With None, the timeout is 32 s, or 5 s for OPTIONS",
			field: func(p *Params) any { return &p.IngressTimeout },
		},
		Parameter{
			Name: "MAPPING_GATEWAY_IDLE_TIMEOUT", Kind: ParameterTime, Unit: "s", Min: 10, Max: SecondsPerDay, Default: "300",
			Label: "Mapping gateway idle time",
			About: "Show a mapping gateway as idle after this long without a call",
			field: func(p *Params) any { return &p.IngressIdle },
		},
		Parameter{
			Name: "SIP_REALM", Kind: ParameterName, Default: "tandem",
			Label: "SIP authentication realm", Example: "sip.example.com",
			About: "The realm for SIP passwords. After a change, all stored passwords of phones must be set again",
			field: func(p *Params) any { return &p.Realm },
		},
		Parameter{
			Name: "SS_ENDPOINT_EXPIRE", Kind: ParameterTime, Unit: "s", Min: 60, Max: SecondsPerDay, Default: "3600", VOSDefault: "3600",
			Label: "Maximum registration lifetime",
			About: "The longest time for which a phone's registration is valid before the phone must renew it",
			field: func(p *Params) any { return &p.LongestBinding },
		},
		Parameter{
			Name: "SS_ENDPOINTTIMETOLIVE", Kind: ParameterTime, Unit: "s", Min: 10, Max: 3600, Default: "60", VOSDefault: "60",
			Label: "Phone keep-alive interval",
			About: "How often the switch checks that registered phones are still reachable",
			field: func(p *Params) any { return &p.ProbePhones },
		},
		onOff("PHONE_CALLS_PRICED", "0", "", "Charge internal calls",
			"Charge calls between the phones of one account like other calls. With 0, these calls are free",
			func(p *Params) any { return &p.PriceInside }),
		Parameter{
			Name: "EMERGENCY_CALL_ALLOWANCE", Kind: ParameterCount, Unit: "calls", Min: 1, Max: 100_000, Default: "20",
			Label: "Emergency calls per customer",
			About: "A customer or reseller may have this many emergency calls at once, whatever its locks, limits and balance. " +
				"Further emergency calls need an account that is not locked, has money and is within its limits",
			field: func(p *Params) any { return &p.EmergencyCalls },
		},
		Parameter{
			Name: "DID_REST_DAYS", Kind: ParameterCount, Unit: "days", Max: 3650, Default: "90",
			Label: "Rest of released DIDs",
			About: "A released DID cannot go to another customer for this many days, so that the new customer does not get the old customer's calls",
			field: func(p *Params) any { return &p.DIDRestDays },
		},
		Parameter{
			Name: "SS_ENDPOINT_REGISTER_REPLACE", Kind: ParameterFlag, Optional: true, Default: None, none: SeveralDevices,
			Label: "One device per phone",
			About: "Allow only one registered device per phone, unless the phone has its own limit. With 0, a second " +
				"device is rejected. With 1, it replaces the first device and ends that device's calls. With None, " +
				"10 devices are allowed",
			field: func(p *Params) any { return &p.ReplaceBindings },
		},
	)
}

func securityParameters() []Parameter {
	return group("security",
		Parameter{
			Name: "SS_SIP_AUTHENTICATION_RETRY", Kind: ParameterCount, Unit: "tries", Max: 3, Default: "3",
			Label: "Authentication retry limit",
			About: "How many times the switch repeats one INVITE or REGISTER with credentials after a carrier's 401 or 407",
			field: func(p *Params) any { return &p.AuthRetries },
		},
		Parameter{
			Name: "SS_SIP_AUTHENTICATION_TIMEOUT", Kind: ParameterTime, Unit: "s", Min: 1, Max: 300, Default: "10",
			Label: "Authentication retry timeout",
			About: "Stop repeating an INVITE or REGISTER with credentials this long after the carrier's first 401 or 407",
			field: func(p *Params) any { return &p.AuthTimeout },
		},
		enforcing("SS_ACCESS_IP_CHECK", "0", "Check account IP addresses",
			"Enforce the allowed IP addresses that are set on accounts. With 0, these addresses are ignored",
			func(p *Params) any { return &p.CheckAccessIP }),
		Parameter{
			Name: "SS_MAX_LOGIN_FAILED", Kind: ParameterCount, Unit: "tries", Min: 1, Max: 100, Default: "5", VOSDefault: "5",
			Label: "Failed login limit",
			About: "Lock a console user out after this many failed logins",
			field: func(p *Params) any { return &p.LoginTries },
		},
		Parameter{
			Name: "SS_LOGIN_LOCK_TIME", Aliases: []string{"SERVER_LOGIN_FAILED_DISABLE_TIME"},
			Kind: ParameterTime, Unit: "min", Min: 1, Max: 7 * 24 * 60, Default: "30", VOSDefault: "30",
			Label: "Login lockout time",
			About: "How long a user stays locked out after too many failed logins",
			field: func(p *Params) any { return &p.LoginLock },
		},
		Parameter{
			Name: "API_RATE_LIMIT", Kind: ParameterCount, Unit: "requests", Min: 1, Max: 100_000, Default: "500",
			Label: "API requests per second",
			About: "Each token or user may send this many requests per second to each node, and twice as many in a burst",
			field: func(p *Params) any { return &p.APIRate },
		},
		Parameter{
			Name: "SS_AUTHENTICATION_MAX_RETRY", Kind: ParameterCount, Unit: "tries", Min: 1, Max: 100, Default: "6", VOSDefault: "6",
			Label: "Failed SIP authentication limit",
			About: "Suspend a phone after this many failed SIP authentications",
			field: func(p *Params) any { return &p.AuthTries },
		},
		Parameter{
			Name: "SS_AUTHENTICATION_FAILED_SUSPEND", Kind: ParameterTime, Unit: "s", Min: 1, Max: SecondsPerDay, Default: "180", VOSDefault: "180",
			Label: "Phone suspension time",
			About: "How long a phone stays suspended after too many failed authentications",
			field: func(p *Params) any { return &p.AuthSuspend },
		},
		Parameter{
			Name: "SS_REG_FAIL_BLACKLIST_COUNT", Kind: ParameterCount, Unit: "tries", Min: 1, Max: 1000, Default: "5", VOSDefault: "5",
			Label: "Failed registration limit",
			About: "Blacklist an IP address after this many failed registrations",
			field: func(p *Params) any { return &p.AuthFailures },
		},
		Parameter{
			Name: "SS_REG_FAIL_BLACKLIST_TIME", Kind: ParameterTime, Unit: "s", Min: 1, Max: 365 * SecondsPerDay, Default: "3600", VOSDefault: "3600",
			Label: "Failed registration block time",
			About: "How long an IP address stays blacklisted after too many failed registrations",
			field: func(p *Params) any { return &p.AuthBan },
		},
		Parameter{
			Name: "SS_CALLAUTH_INVALID_COUNT", Kind: ParameterCount, Unit: "calls", Min: 1, Max: 1000, Optional: true,
			Default: None, VOSDefault: None,
			Label: "Invalid call limit",
			About: "Block an account after this many consecutive calls to invalid, forbidden or unpriced numbers. The block lasts until an operator clears the fraud incident",
			field: func(p *Params) any { return &p.InvalidLimit },
		},
	)
}
