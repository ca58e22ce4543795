package access

import (
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Effect says whether a setting can cause a charge to a customer. A setting can do so if it decides who pays, who may
// place calls, which number a call reaches, or which price applies. A setting that only permits or rejects the calls
// that a customer dials, or that chooses their carrier, cannot.
type Effect uint8

// The effects of a setting.
const (
	Undeclared Effect = iota // treated like Charging; a test fails for such a setting
	Harmless
	Charging
	ChargingIfUsed // charging while a charging setting refers to the record, such as a customer's rate table
)

// entityEffects declares the effect of all settings of an entity, including future settings. It is therefore never
// Harmless.
var entityEffects = map[Effect][]core.SubjectKind{
	Charging: {
		core.SubjectAccount, core.SubjectPackage, core.SubjectSubscription, core.SubjectExchangeRate, core.SubjectDID,
		core.SubjectCardBatch, core.SubjectBoundNumber, core.SubjectAccessNumber, core.SubjectMenu, core.SubjectLookup,
		core.SubjectPaymentProvider, core.SubjectUser, core.SubjectRole, core.SubjectToken, core.SubjectParameter,
		core.SubjectIdentityProvider,
		core.SubjectChannel, // receives the links that reset passwords
	},
	ChargingIfUsed: {core.SubjectRateTable, core.SubjectCalendar, core.SubjectTimeRule, core.SubjectHeaderRule, core.SubjectNumberTable},
}

// These settings are shared by gateways and phones.
const (
	// dialling lists the settings that change the numbers of a call, or let the device start another call.
	dialling = ` callee_plan callee_table caller_plan caller_table callee_from caller_from contexts routing_number sos_numbers
		trusted redirect header_rules time_rules `
	screening = ` accept_identity allow_callee allow_caller allow_forwarder callee_blacklist callee_whitelist caller_blacklist
		caller_whitelist deny_callee deny_caller deny_forwarder deny_pairs deny_types home_area lengths reach same_area to_phones max_calls `
	signalling = ` add_header after_busy after_ring after_rtp after_sdp after_timeout announce announce_time attestation block_headers
		caller_name causes codecs cutoff_warning diversion dtmf e164_plus error_codes foreign from_domain g723_annexa g729_annexb
		hold_music isup language local_port no_fax no_transcoding no_verstat our_name pai pass_bodies pass_headers pass_params ppi
		prack privacy progress record record_announcement reply_to request_to resend ringback ringing rpid rtp_timeout_side
		send_identity session_expires session_timer signing_key sos_urn srtp trunk_context trunk_group trunk_group_in user_phone
		verify_identity media nat rtp_source copy_to `
	routeChoice = ` routes deny_routes route_groups route_order `
	trunk       = ` disabled max_cps note g729_names no_fast_connect no_tunnelling `
	// carrierSource lists the settings that decide from where a routing gateway's incoming calls are accepted.
	carrierSource = ` addrs host sources dynamic register username password protocol `
)

// settingEffects declares the effect of each setting of the other entities, by its name.
var settingEffects = map[core.SubjectKind]struct{ charging, harmless string }{
	core.SubjectMapping: {
		dialling + `account rate_table same_area_rates unknown_area_rates addrs port protocol tech_prefix tls_names username password
			delivers_dids allow_transfer`,
		screening + signalling + routeChoice + trunk + `max_cps_by_ip own_callers`,
	},
	core.SubjectPhone: {
		dialling + `account rate_table user password aliases domain extension internal monthly_fee monthly_min monthly_max no_transfer
			forward_always forward_busy forward_no_answer forward_offline forward_scheduled forward_after forward_calendar
			forward_hours forward_order`,
		screening + signalling + routeChoice + `do_not_disturb inbound_callee_plan inbound_caller_plan lock_in lock_out max_contacts
			max_in max_out voicemail_greeting voicemail_to`,
	},
	core.SubjectRouting: { // a routing gateway changes a call only after the customer's price has been found
		`mapping_gateway accept_any_source transit`,
		dialling + screening + signalling + trunk + carrierSource + `account allow_loss allow_unknown_cost auth_username backup call_contact caller_pool check_rate cps_period
			duration_spread expires gatekeeper_id gatekeeper_port group health_check_addr invite_timeout max_bad_audio max_duration max_rate min_acd
			min_asr min_margin min_profit mode no_health_check own_blacklist pool_max_calls pool_random prefixes priority publish realm
			reserve ring service_address suspend_poor transport unregister weight url receives_copies plain_copies`,
	},
	core.SubjectDomain:       {`account`, `note`},
	core.SubjectGatewayGroup: {harmless: `max_calls max_cps`},
	core.SubjectArea:         {`state locations`, `country name note prefixes type`},
	core.SubjectNumberList:   {harmless: `groups memo numbers`},
	core.SubjectNumberGroup:  {harmless: `note numbers prefixes ranges table`},
	core.SubjectNetworkList:  {harmless: `accounts allow expires networks table`},
	core.SubjectFont:         {harmless: `characters checksum offset part size`},
	core.SubjectSound:        {harmless: `audio follows remaining`},
	core.SubjectSigningKey:   {harmless: `certificate disabled note private_key url`},
	core.SubjectTrustList:    {harmless: `certificates crls disabled note`},
	core.SubjectCertificate:  {harmless: `accept_terms directory ecdsa email names only`},
	core.SubjectFraudRule: {harmless: `accounts action calendar disabled except high_risk hours identity lasts learn list max_attempts
		max_parallel max_sequential max_short max_spend max_unanswered min_price prefixes types window`},
	core.SubjectAlarmRule: {harmless: `calendar channels clear_after clear_at disabled except for hours metric min_calls next
		quiet_hours remind severity subjects threshold window`},
	core.SubjectSink: {harmless: `accounts answered backfill format keep_days node note password paused region slow subject table topics type
		url username view`},
	core.SubjectLetterhead: {harmless: `address channel credit_prefix footer invoice_prefix logo name payment_details reminder_days
		tax_currency tax_id`},
	core.SubjectReportSchedule: {harmless: `account reseller at by calendar channel every format paused report to workdays`},
}

// EffectOf returns the declared effect of a setting of the given entity.
func EffectOf(kind core.SubjectKind, f *schema.Field) Effect {
	switch {
	case kind == core.SubjectAccount && f.Name == "locked": // operators lock and unlock accounts
		return Harmless
	case slices.Contains(entityEffects[ChargingIfUsed], kind):
		return ChargingIfUsed
	case slices.Contains(entityEffects[Charging], kind), listed(settingEffects[kind].charging, f):
		return Charging
	case listed(settingEffects[kind].harmless, f):
		return Harmless
	}
	return Undeclared
}

func listed(names string, f *schema.Field) bool {
	return slices.Contains(strings.Fields(names), f.Name)
}
