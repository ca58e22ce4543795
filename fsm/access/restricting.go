package access

import (
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Enforcer says whether a setting restricts, and which part of the switch enforces it. A setting restricts if its purpose
// is to stop calls or requests that are accepted while it is not set. A setting does not restrict if it grants a right,
// selects an object or a price, or only qualifies another setting, as deny_routes qualifies routes.
//
// Each enforcer has a test named TestEveryRestrictionApplies. It sets each of the enforcer's settings alone, and fails
// unless the setting stops a call or request.
type Enforcer uint8

// The enforcers.
const (
	UnknownEnforcer Enforcer = iota // a test fails for such a setting
	NoRestriction
	EnforcedByState // package fsm
	EnforcedInCall  // package node/call
	EnforcedByAPI   // package node/api
)

// neverRestricting lists the entities that only send data out or hold files. They have no part in any decision.
var neverRestricting = []core.SubjectKind{
	core.SubjectChannel, core.SubjectAlarmRule, core.SubjectSink, core.SubjectLetterhead, core.SubjectReportSchedule,
	core.SubjectFont, core.SubjectSound, core.SubjectCertificate, core.SubjectSigningKey,
}

// These settings are shared by several entities.
const (
	destinationLimits = ` allow_callee reach deny_types caller_whitelist caller_blacklist callee_whitelist callee_blacklist `
	routeLimits       = ` routes route_groups `
	policyLimits      = destinationLimits + routeLimits + ` block_callee `
	policyOthers      = ` home_area deny_routes `
	numberLimits      = destinationLimits + ` allow_caller deny_caller deny_callee lengths same_area to_phones deny_pairs
		allow_forwarder deny_forwarder accept_identity `
	numberOthers = ` home_area caller_plan callee_plan caller_table callee_table `
	legLimits    = ` codecs no_fax no_transcoding srtp rtp_timeout_side header_rules `
	legOthers    = numberOthers + ` account media nat rtp_source add_header after_busy after_ring after_rtp after_sdp after_timeout announce
		announce_time attestation block_headers callee_from caller_from caller_name causes contexts cutoff_warning diversion dtmf
		e164_plus error_codes foreign from_domain g723_annexa g729_annexb hold_music isup language local_port no_verstat our_name pai
		pass_bodies pass_headers pass_params password ppi prack privacy progress record record_announcement redirect reply_to request_to
		resend ringback ringing routing_number rpid send_identity session_expires session_timer signing_key sos_numbers sos_urn
		trunk_context trunk_group trunk_group_in trusted user_phone copy_to `
	gatewayOthers = legOthers + ` note protocol g729_names no_fast_connect no_tunnelling `
)

// enforcers declares each setting of the other entities, by its name.
var enforcers = map[core.SubjectKind]struct{ state, call, api, none string }{
	core.SubjectAccount: {
		state: policyLimits + `locked expiry access_ips max_calls max_cps max_duration max_spend advance advance_time prepaid max_owed
			lock_overdue reseller_changes`,
		none: policyOthers + `address alarm_email allow_debt attestation commission credit critical_balance currency email high_balance
			invoice_period is_reseller itemised language low_balance max_dids name net_with note own_numbers payment_days phone_book
			rate_email rate_table record record_announcement reseller reseller_networks reseller_numbers reverse_charge route_dids
			signing_key tax_id tax_note taxes test_calls time_zone type copy_to`,
	},
	core.SubjectMapping: {
		state: numberLimits + routeLimits + `addrs port username tls_names disabled max_calls max_cps max_cps_by_ip time_rules own_callers verify_identity`,
		call:  legLimits,
		none:  gatewayOthers + `allow_transfer delivers_dids deny_routes rate_table route_order same_area_rates tech_prefix unknown_area_rates`,
	},
	core.SubjectRouting: {
		state: numberLimits + `sources disabled max_calls max_cps max_duration group reserve time_rules mode check_rate min_profit max_rate
			min_margin suspend_poor pool_max_calls verify_identity`,
		call: legLimits,
		none: gatewayOthers + `accept_any_source addrs allow_loss allow_unknown_cost auth_username backup call_contact caller_pool cps_period duration_spread dynamic
			expires gatekeeper_id gatekeeper_port health_check_addr host invite_timeout mapping_gateway max_bad_audio min_acd min_asr no_health_check
			own_blacklist pool_random prefixes priority publish realm register ring service_address transit transport unregister username weight
			url receives_copies plain_copies`,
	},
	core.SubjectPhone: {
		state: numberLimits + routeLimits + `internal monthly_max lock_in lock_out max_in max_out max_calls max_contacts time_rules
			do_not_disturb no_transfer verify_identity`,
		call: legLimits,
		none: legOthers + `aliases deny_routes domain extension forward_after forward_always forward_busy forward_calendar forward_hours
			forward_no_answer forward_offline forward_order forward_scheduled inbound_callee_plan inbound_caller_plan monthly_fee monthly_min
			rate_table route_order user voicemail_greeting voicemail_to`,
	},
	core.SubjectTimeRule:     {state: numberLimits + `closed max_calls`, none: numberOthers + `calendar hours priority`},
	core.SubjectGatewayGroup: {state: `max_calls max_cps`},
	core.SubjectCardBatch:    {state: policyLimits + `expiry validity max_calls`, none: policyOthers + `currency memo rate_table value`},
	core.SubjectDID: {
		state: `max_calls reserved_for`,
		none: `access_number account cost_rate_table cost_whole_month currency fallback_access_number fallback_after fallback_forward
			fallback_gateway fallback_phone fees_from forward gateway gone last monthly_cost monthly_fee no_rest note offered phone rate_table
			reseller_monthly_fee reseller_rate_table reseller_setup_fee setup_cost setup_fee supplier whole_month`,
	},
	core.SubjectFraudRule: {
		state: `action learn max_attempts max_parallel max_sequential max_short max_spend max_unanswered`,
		none:  `accounts calendar disabled except high_risk hours identity lasts list min_price prefixes types window`,
	},
	core.SubjectNetworkList: {state: `networks table allow`, none: `accounts expires`},
	core.SubjectLookup: {
		state: `required block_categories`,
		none:  `cache disabled mapping_gateways password prefixes rewrite routing_from signs table timeout url`,
	},
	core.SubjectPaymentProvider: {state: `currencies disabled maximum minimum`, none: `api_key name reseller return_url type url webhook_secret`},
	core.SubjectRateTable:       {state: `notice_days`, none: `calendar currency deck jurisdiction priced_caller reseller rounding split`},
	core.SubjectHeaderRule: { // a rule takes effect through the setting header_rules of a gateway or phone
		none: `action direction header match messages methods note param part status statuses store_as value when when_matches when_not`,
	},
	core.SubjectUser: {
		api:  `disabled hide_numbers idle_limit networks session_limit`,
		none: `account custom_role email identity_provider may_call may_listen name password role`,
	},
	core.SubjectToken: {api: `expires hide_numbers networks scopes`, none: `account may_call may_listen name reseller role secret`},
	core.SubjectIdentityProvider: {
		api:  `disabled`,
		none: `client_id client_secret console_urls groups groups_claim issuer name scopes user_claim`,
	},
	core.SubjectRole:         {none: `accounts alarms audit calls cdrs fraud gateways nodes numbers parameters payments phones rates reports users`},
	core.SubjectAccessNumber: {none: `exit_prefix first_payer free language memo menu second_payer service`},
	core.SubjectBoundNumber:  {none: `account card memo`},
	core.SubjectMenu:         {none: `account memo steps`},
	core.SubjectDomain:       {none: `account note`},
	core.SubjectArea:         {none: `country locations name note prefixes state type`},
	core.SubjectNumberList:   {none: `groups memo numbers`},
	core.SubjectNumberGroup:  {none: `note numbers prefixes ranges table`},
	core.SubjectNumberTable:  {none: `note`},
	core.SubjectTrustList:    {none: `certificates crls disabled note`},
	core.SubjectCalendar:     {none: `periods special zone`},
	core.SubjectExchangeRate: {none: `changes value`},
	core.SubjectPackage:      {none: `currency gift hours increment min_spend name period prefixes price priority rate_table time validity`},
	core.SubjectSubscription: {none: `account discount package priority start unpaid until`},
}

// EnforcerOf returns the declared enforcer of a setting of the given entity.
func EnforcerOf(kind core.SubjectKind, f *schema.Field) Enforcer {
	switch declared := enforcers[kind]; {
	case listed(declared.state, f):
		return EnforcedByState
	case listed(declared.call, f):
		return EnforcedInCall
	case listed(declared.api, f):
		return EnforcedByAPI
	case listed(declared.none, f), slices.Contains(neverRestricting, kind):
		return NoRestriction
	}
	return UnknownEnforcer
}

// ListsBlocks reports whether a setting is a list in which each item blocks calls, so that removing an item lifts a block.
func ListsBlocks(kind core.SubjectKind, f *schema.Field) bool {
	return f.Items > 0 && EnforcerOf(kind, f) > NoRestriction && (strings.HasPrefix(f.Name, "deny_") || strings.HasPrefix(f.Name, "block_"))
}

// Misplaced returns the restrictions of a record that have no effect, because they are meant for records with another
// role. An example is the call limit of a carrier's account.
func Misplaced(e *core.Entity, r core.Record) schema.Fields {
	set, _ := schema.InUse(r, r)
	var roles []string
	for _, role := range e.Roles {
		if f := set.Named(role.Setting); role.Setting == "" || f != nil && strings.HasPrefix(f.String(), role.Prefix) {
			roles = append(roles, role.Name)
		}
	}
	return set.Where(func(f *schema.Field) bool {
		meant := f.Roles == nil || slices.ContainsFunc(roles, func(role string) bool { return slices.Contains(f.Roles, role) })
		return !meant && EnforcerOf(e.Kind, f) > NoRestriction
	})
}

// MisplacedFinder returns a function like [Misplaced] that is faster for many records of one entity. It is not safe for
// concurrent use.
func MisplacedFinder(e *core.Entity) func(core.Record) schema.Fields {
	scratch := e.New("")
	always := func(name string) bool { return slices.Contains(e.Roles, schema.Role{Name: name}) }
	suspects := schema.Of(scratch).Where(func(f *schema.Field) bool {
		return e.Roles != nil && f.Roles != nil && !slices.ContainsFunc(f.Roles, always) && EnforcerOf(e.Kind, f) > NoRestriction
	})
	return func(r core.Record) schema.Fields {
		if core.Overwrite(scratch, r); !slices.ContainsFunc(suspects, (*schema.Field).IsSet) {
			return nil
		}
		return Misplaced(e, r)
	}
}

// CheckRestrictionsApply returns Invalid if an update sets or changes a restriction that would be [Misplaced].
func (s *State) CheckRestrictionsApply(e *core.Entity, put *core.Update) core.Outcome {
	// This first test is cheap, and misses nothing: if the update leaves out the role, all its restrictions count as misplaced.
	if !s.env.Since(core.LevelMisplacedRestrictions) || e.Roles == nil || len(Misplaced(e, put.Record)) == 0 {
		return core.Outcome{}
	}
	next, o := s.env.Store(e.Kind).Try(put)
	if o.Code != core.OK {
		return o
	}
	old := s.env.Record(next.Subject())
	for _, f := range Misplaced(e, next) {
		if old == nil || len(schema.Fields{f}.Unlike(schema.Of(old))) > 0 {
			return core.Invalidf(f.Path(), "would have no effect on this %s, because it applies only to the role %s", e.Name(), f.Roles[0])
		}
	}
	return core.Outcome{}
}
