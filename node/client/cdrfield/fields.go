package cdrfield

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/stir"
)

type cdr = cdrs.CDR

// fields describes all fields, in the order of the API. Users' programs depend on the names, positions, types and units,
// so a new field goes at the end, and takes the next position in each output. CONTRIBUTING.md has the steps.
var fields = []Field{
	field("seq", "Number of the CDR. Numbers are never reused, and have no gaps except after a restore",
		serial(core.Serials.CDR, func(r *cdr) uint64 { return r.Seq })).required().export(1).sinks(1, "id").parquet(1, "id"),
	field("index", "Log index at which the CDR was written",
		storedNumber(func(r *cdr) *uint64 { return &r.Index }).as(Serial)).required().parquet(3, "log_index"),
	field("call", "ID of the call",
		storedCall(func(r *cdr) *core.CallID { return &r.Call })).sinks(3, "call_id").parquet(4, "call_id"),
	field("amends", "Number of the call's first CDR, if this CDR corrects it. The CDR with the highest number is valid",
		serial(core.Serials.CDR, func(r *cdr) uint64 { return r.Amends })).export(34).sinks(2).parquet(2),
	field("peer", "The call that a callback or transfer bridged, or tried to bridge, with this call",
		text(func(r *cdr) string { return CallID(r.Peer) })),
	field("mode", "Billing mode; purged marks the placeholder of a removed CDR",
		name(func(r *cdr) string { return r.Mode.String() })).required().enum("none,phone,mapping,bound,card,external,illegal,purged").
		export(37).sinks(4).parquet(31, "billing_mode"),
	field("method", "Billing method: the caller pays, the customer of a DID pays, or another switch carried the call. Not set if nobody pays",
		name((*cdr).Method)).enum("caller,callee,external").export(39).sinks(50),

	field("account", "Account that pays for the call",
		storedText(Name, func(r *cdr) *string { return &r.Account })).export(3).sinks(5).parquet(7, "customer"),
	field("direct_customer", "Account that buys the call from you: the customer or its topmost reseller",
		name(func(r *cdr) string { return r.Buyer("") })).notInAPI().parquet(9),
	field("carrier", "Carrier account that is paid for the call",
		storedText(Name, func(r *cdr) *string { return &r.Carrier })).export(19).sinks(6).parquet(10),
	field("mapping_gateway", "Mapping gateway or phone that the call came from",
		storedText(Name, func(r *cdr) *string { return &r.MappingGateway })).export(6).sinks(7).parquet(11).
		note(Export, "the source address if there is none"),
	field("routing_gateway", "Routing gateway or phone that the call was last sent to",
		storedText(Name, func(r *cdr) *string { return &r.RoutingGateway })).export(7).sinks(8).parquet(12),
	field("source", "Address that the INVITE came from",
		text(func(r *cdr) string { return r.Source.String() })).export(27),
	field("source_ip", "IP address that the INVITE came from, without the port",
		name(func(r *cdr) string { return IP(r.Source) })).notInAPI().sinks(9).parquet(13).
		valueIn(Parquet, name(func(r *cdr) string { return IP(core.Addr{IP: r.Source.IP}) })),
	field("source_account", "Account whose gateway or registered phone uses the source address now. Only staff see it, when they read a single CDR that has no account",
		computed(Name, "string")),
	field("destination_addr", "Address that the INVITE was sent to",
		text(func(r *cdr) string { return r.DestinationAddr.String() })).export(28, "sent_to"),
	field("destination_ip", "IP address that the INVITE was sent to, without the port",
		name(func(r *cdr) string { return IP(r.DestinationAddr) })).notInAPI().sinks(10),
	field("protocol_a", "Signalling protocol of the caller's side",
		name(func(r *cdr) string { return textIf(!r.Source.IsZero(), r.ProtocolA) })).enum("sip,h323"),
	field("protocol_b", "Signalling protocol of the callee's side",
		name(func(r *cdr) string {
			return textIf(!r.DestinationAddr.IsZero() || r.ProtocolB == directory.WebSocket, r.ProtocolB)
		})).enum("sip,h323,websocket"),
	field("caller_media", "Media address in the caller's SDP",
		text(func(r *cdr) string { return r.CallerMedia.String() })),
	field("callee_media", "Media address in the callee's SDP",
		text(func(r *cdr) string { return r.CalleeMedia.String() })),
	field("sip_call_id_a", "SIP Call-ID on the caller's side",
		storedText(Text, func(r *cdr) *string { return &r.SIPCallIDA })).export(32, "call-id_a").sinks(47).parquet(5, "inbound_call_id"),
	field("sip_call_id_b", "SIP Call-ID on the callee's side",
		storedText(Text, func(r *cdr) *string { return &r.SIPCallIDB })).export(33, "call-id_b").sinks(48).parquet(6, "outbound_call_id"),

	field("raw_caller", "Caller number as received",
		storedText(Text, func(r *cdr) *string { return &r.RawCaller })).sinks(11).parquet(16, "received_caller"),
	field("raw_callee", "Callee number as received",
		storedText(Text, func(r *cdr) *string { return &r.RawCallee })).sinks(12).parquet(17, "received_callee"),
	field("caller", "Caller number after normalization",
		storedText(Text, func(r *cdr) *string { return &r.Caller }).shownAs(func(r *cdr) string { n, _ := r.Numbers(); return n })).
		export(4).sinks(13).parquet(14).note(Export, "the number as received if there is none"),
	field("callee", "Callee number after normalization",
		storedText(Text, func(r *cdr) *string { return &r.Callee }).shownAs(func(r *cdr) string { _, n := r.Numbers(); return n })).
		export(5).sinks(14).parquet(15).note(Export, "the number as received if there is none"),
	field("did", "The DID whose customer pays for this incoming call. For a range, its first number",
		text(func(r *cdr) string { return r.DID })),
	field("withheld", "The caller has withheld its number from the customer who pays for the call",
		flag(func(r *cdr) bool { return r.Withheld })),
	field("routing_number", "Routing number of a ported callee, used for routing and pricing",
		text(func(r *cdr) string { return r.Ported.Routing })).goName("Routing"),
	field("area_name", "Current display name of the callee's area",
		computed(Name, "string")).export(38, "area").note(Export, "the destination of the customer's rate if there is none"),
	field("sent_caller", "Caller number as sent to the routing gateway",
		storedText(Text, func(r *cdr) *string { return &r.SentCaller })).export(29).sinks(15).parquet(18),
	field("sent_callee", "Callee number as sent to the routing gateway",
		storedText(Text, func(r *cdr) *string { return &r.SentCallee })).export(30).sinks(16).parquet(19),

	field("started", "When the call arrived",
		storedNumber(func(r *cdr) *core.Time { return &r.Started })).required().notNull().export(17).sinks(19).parquet(20, "started_at"),
	field("ringing", "When the callee began to ring",
		number(func(r *cdr) core.Time { return r.Ringing })),
	field("answered", "When the call was answered; not set if it was not answered",
		storedNumber(func(r *cdr) *core.Time { return &r.Answered })).export(18).sinks(20).parquet(21, "answered_at"),
	field("ended", "When the call ended, such as by the first BYE or by its rejection",
		storedNumber(func(r *cdr) *core.Time { return &r.Ended })).required().notNull().export(2).sinks(21).parquet(22, "ended_at"),
	field("booked", "When the CDR was written and charged. Reports count the call at this time",
		storedNumber(func(r *cdr) *core.Time { return &r.At })).notNull().sinks(22).parquet(23, "booked_at"),
	field("pdd", "Post-dial delay: time until the callee rang",
		storedNumber(func(r *cdr) *time.Duration { return &r.PDD })).sinks(23, "pdd_ms").parquet(24, "post_dial_delay"),
	field("duration", "Talk time, from answer to end",
		storedNumber(func(r *cdr) *time.Duration { return &r.Duration })).required().export(8).sinks(24, "duration_ms").parquet(25),
	field("billed", "Time billed to the customer, after the billing increments are applied",
		storedNumber(func(r *cdr) *time.Duration { return &r.Billed })).required().export(9).sinks(25, "billed_ms").parquet(35, "billed_duration"),
	field("cost_billed", "Time billed by the carrier",
		number(costBilled)).notInAPI().sinks(26, "cost_billed_ms"),

	field("ended_by", "The side that ended the call",
		name(func(r *cdr) string { return textIf(r.EndedBy != 0, r.EndedBy) })).enum("caller,callee,server").export(15, "by").sinks(30),
	field("reason", "Why the call ended, such as normal, busy or no-answer",
		name(func(r *cdr) string { return r.Reason.String() })).required().example("normal").export(13).sinks(29).parquet(27, "end_reason"),
	field("sip_status", "Final SIP status of the call",
		storedNumber(func(r *cdr) *uint16 { return &r.SIPStatus })).export(14, "sip").sinks(31).parquet(28),
	field("q850", "Q.850 cause with which the call ended, if there was one",
		storedNumber(func(r *cdr) *uint8 { return &r.Q850 })).export(31, "q.850").sinks(32).parquet(29, "q850_cause"),
	field("codec", "Audio codec of the call, such as PCMA",
		storedText(Name, func(r *cdr) *string { return &r.Codec })).sinks(41).parquet(30),
	field("caller_codec", "The caller's codec, if the call is transcoded. The field codec is then the callee's codec",
		name(func(r *cdr) string { return r.CallerCodec })).sinks(42),
	field("stored", "Values that header rules have stored, by name",
		computed(Object, "map[string]string")).sinks(53).valueIn(Sinks, text(storedJSON)).note(Sinks, "a JSON object in a text, or empty"),
	field("recorded", "The call is selected for recording",
		flag(func(r *cdr) bool { return r.Recorded })),
	field("media_a", "RTP received from the caller",
		computed(Object, "Media")).required(),
	field("media_a.packets", "RTP packets received from the caller",
		number(func(r *cdr) uint64 { return r.MediaA.Packets })).sinks(43, "packets_a"),
	field("media_a.lost", "RTP packets from the caller that were lost",
		number(func(r *cdr) uint64 { return r.MediaA.Lost })).sinks(44, "lost_a"),
	field("media_b", "RTP received from the callee",
		computed(Object, "Media")).required(),
	field("media_b.packets", "RTP packets received from the callee",
		number(func(r *cdr) uint64 { return r.MediaB.Packets })).sinks(45, "packets_b"),
	field("media_b.lost", "RTP packets from the callee that were lost",
		number(func(r *cdr) uint64 { return r.MediaB.Lost })).sinks(46, "lost_b"),

	field("rate", "The customer's rate",
		computed(Object, "*CallRate")),
	field("rate.table", "The customer's rate table",
		storedText(Name, func(r *cdr) *string { return &r.RateTable })).export(23, "rate_table").parquet(32, "rate_table"),
	field("rate.prefix", "Prefix of the customer's rate",
		storedText(Name, func(r *cdr) *string { return &r.RatePrefix })).export(21, "rate_prefix").sinks(17, "prefix").parquet(33, "prefix"),
	field("rate.area", "Name of the destination in the customer's rate",
		storedText(Name, func(r *cdr) *string { return &r.Area })).sinks(18, "area").parquet(34, "destination"),
	field("rate.price", "The customer's price",
		part(Price)).export(20, "rate"),
	field("rate.connect_fee", "The customer's fee for each call that lasts at least one second",
		part(Amount)).export(22, "connect_fee"),
	field("rate.class", "The origin group or jurisdiction of the customer's price; not set for the base price",
		part(Name)).export(46, "rate_class"),
	field("cost_rate", "The carrier's rate",
		computed(Object, "*CallRate")),
	field("cost_rate.prefix", "Prefix of the carrier's rate",
		part(Name)).export(25, "cost_prefix"),
	field("cost_rate.price", "The carrier's price",
		part(Price)).export(24, "cost_rate"),
	field("cost_rate.class", "The origin group or jurisdiction of the carrier's price; not set for the base price",
		part(Name)).export(47, "cost_class"),
	field("currency", "Currency of the fee, its tax and the revenue",
		storedText(Name, func(r *cdr) *string { return &r.Currency })).export(12, "cur").sinks(33).parquet(36),
	field("cost_currency", "Currency of the cost and its tax",
		storedText(Name, func(r *cdr) *string { return &r.CostCurrency })).export(26, "cost_cur").sinks(37).parquet(40),
	field("packages", "Talk time paid by packages. The fee covers only the remaining time",
		computed(List, "[]PackageUse")).export(43).note(Export, "a text such as 1m30s of europe (purchase 7)"),
	field("fee", "Amount charged to the customer, before tax",
		storedNumber(func(r *cdr) *billing.Amount { return &r.Fee })).required().export(10).sinks(34).parquet(37, "charge"),
	field("revenue", "What you earn from the direct customer, after commissions and before tax",
		number((*cdr).Revenue)).notInAPI().sinks(36).parquet(39),
	field("cost", "Amount owed to the carrier, before tax",
		storedNumber(func(r *cdr) *billing.Amount { return &r.Cost })).required().export(11).sinks(38).parquet(41),
	field("reserved", "Amount that was reserved when the call ended",
		number(func(r *cdr) billing.Amount { return r.Reserved })).required(),
	field("over_grant", "Talk time beyond the reserved time, which is not charged",
		number(func(r *cdr) time.Duration { return r.OverGrant })),
	field("unrelayed", "Part of the duration in which no node relayed the audio; the customer is not charged for it",
		number((*cdr).Unrelayed)).export(41).sinks(51, "unrelayed_ms"),
	field("unsold", "Time for which the carrier is paid in addition to the duration, for example because the caller never acknowledged the answer or had disappeared",
		number(func(r *cdr) time.Duration { return r.Unsold })).export(42).sinks(52, "unsold_ms"),
	field("estimated", "True if the call ended without a BYE and was charged up to its last known activity",
		flag(func(r *cdr) bool { return r.Estimated })).export(16).sinks(40),

	field("aggregate", "Number of calls that the CDR stands for; more than 1 for a flood of rejected calls",
		number(func(r *cdr) uint32 { return max(r.Aggregate, 1) })).export(40, "calls").sinks(27, "calls").parquet(26, "calls").
		valueIn(API, number(func(r *cdr) uint32 { return r.Aggregate })).note(API, "absent means 1"),
	field("attempts", "The attempts to connect the call, in the order in which they were made",
		computed(List, "[]Attempt")),
	field("gateways_tried", "Number of INVITEs sent",
		number(invitesSent)).notInAPI().sinks(28),
	field("skipped", "The first 8 gateways that matched the number but were skipped",
		computed(List, "[]Skipped")),
	field("owners", "The nodes that have handled the call, oldest first",
		computed(List, "[]Owner")),
	field("node", "Node that ended the call",
		name(func(r *cdr) string { return string(r.Node) })).sinks(49),
	field("detail", "Further explanation of why the call ended",
		computed(Text, "string")),
	field("charge_seq", "Number of the ledger transfer for the fee",
		serial(core.Serials.Transfer, func(r *cdr) uint64 { return r.ChargeSeq })),
	field("cost_seq", "Number of the ledger transfer for the cost",
		serial(core.Serials.Transfer, func(r *cdr) uint64 { return r.CostSeq })),

	field("identity", "The STIR/SHAKEN signature that the call arrived with",
		computed(Object, "*CallerIdentity")),
	field("identity.result", "Result of STIR/SHAKEN verification, such as passed",
		name(func(r *cdr) string { return r.Identity.Value().Result.String() })).sinks(54, "identity_result"),
	field("identity.attestation", "Attestation in the caller's signature: A, B or C",
		name(func(r *cdr) string { return r.Identity.Value().Attest.String() })).sinks(55, "identity_attestation"),
	field("identity.origid", "The origid in the caller's signature",
		text(func(r *cdr) string { return r.Identity.Value().OrigID })).sinks(56, "identity_origid"),
	field("identity.x5u", "URL of the signer's certificate",
		name(func(r *cdr) string { return r.Identity.Value().URL })).sinks(57, "identity_x5u"),
	field("identity.signer", "Service provider code in the signer's certificate",
		name(func(r *cdr) string { return r.Identity.Value().Signer })).sinks(58, "identity_signer"),
	field("signed", "The STIR/SHAKEN signature that we added in the last attempt",
		computed(Object, "*Signature")),
	field("signed.attestation", "Attestation with which we signed the call",
		name(func(r *cdr) string { return signature(r).Attest.String() })).sinks(59, "signed_attestation"),
	field("signed.origid", "The origid with which we signed the call",
		text(func(r *cdr) string { return signature(r).OrigID })).sinks(60, "signed_origid"),
	field("categories", "The categories into which external blacklists put the call",
		computed(List, "[]string")).sinks(61).note(Sinks, "a text, separated by spaces").
		valueIn(Sinks, name(func(r *cdr) string { return strings.Join(r.Identity.Value().Categories, " ") })),

	field("tax", "Tax added to the fee",
		number((*cdr).Tax)).export(35).sinks(35).parquet(38),
	field("tax_rate", "Rate of the tax on the fee, in percent",
		computed(Percent, "billing.Percent")),
	field("cost_tax", "Tax added to the cost",
		number((*cdr).CostTax)).export(36).sinks(39),
	field("resellers", "Shares of the resellers above the account, nearest reseller first",
		computed(List, "[]Share")).parquet(8).note(Parquet, "a text with their accounts, separated by commas").
		valueIn(Parquet, text(resellerAccounts).as(Names)),
	field("resellers.account", "Account of the reseller",
		part(Name)).export(44, "reseller"),
	field("resellers.rate.prefix", "Prefix of the rate at which the reseller is charged",
		part(Name)).export(50, "reseller_prefix"),
	field("resellers.fee", "What the reseller pays for its customer's call",
		part(Amount)).export(45, "reseller_paid"),
	field("resellers.tax", "Tax added to the reseller's fee",
		part(Amount)).export(48, "reseller_tax"),
	field("resellers.profit", "The reseller's margin or commission",
		part(Amount)).export(49, "reseller_profit"),
	field("profit", "The provider's revenue minus commissions and cost, before tax",
		computed(Amount, "billing.Amount")),
	field("profit_currency", "Currency of the profit; absent if the call was not answered, its cost is unknown or an exchange rate is missing",
		computed(Name, "string")),
	field("explanation", "Why the call is charged as it is. Only staff see it, when they read a single CDR of a call that a callee has answered",
		computed(Object, "*Explanation")),
	field("cost_unknown", "True if the carrier had no price for the call. The cost is then 0, and the revenue is not profit",
		flag(func(r *cdr) bool { return r.CostUnknown })).export(51).sinks(62).parquet(42),
	field("steering", "Steering prefix at the start of the callee. The customer's view has the callee without it",
		text(func(r *cdr) string { return r.Steering })),
	field("emergency", "True for an emergency call. Not set for calls that started at feature level 1",
		flag(func(r *cdr) bool { return r.Emergency })),

	field("audio_a", "Verdict about the audio from the caller to the callee. Not set if the call was not answered",
		name(func(r *cdr) string { return textIf(r.Answered != 0, r.Audio().FromCaller.Verdict) })).
		enum(audioVerdicts).export(52).sinks(63).parquet(43),
	field("audio_b", "Verdict about the audio from the callee to the caller. Not set if the call was not answered",
		name(func(r *cdr) string { return textIf(r.Answered != 0, r.Audio().FromCallee.Verdict) })).
		enum(audioVerdicts).export(53).sinks(64).parquet(44),
	field("audio_fault_a", "The side on which the problem in audio_a has arisen",
		name(func(r *cdr) string { return r.Audio().FromCaller.Fault.String() })).enum("caller,callee,both").export(54).sinks(65).parquet(45),
	field("audio_fault_b", "The side on which the problem in audio_b has arisen",
		name(func(r *cdr) string { return r.Audio().FromCallee.Fault.String() })).enum("caller,callee,both").export(55).sinks(66).parquet(46),
	field("mos_a", "Estimated MOS of the audio from the caller to the callee, from 1 to 4.41 (ITU-T G.107)",
		measure(100, func(r *cdr) int64 { return r.Audio().FromCaller.MOS })).goName("MOSA").export(56).sinks(67).parquet(47),
	field("mos_b", "Estimated MOS of the audio from the callee to the caller, from 1 to 4.41 (ITU-T G.107)",
		measure(100, func(r *cdr) int64 { return r.Audio().FromCallee.MOS })).goName("MOSB").export(57).sinks(68).parquet(48),
	field("loss_a", "Percentage of the packets from the caller to the callee that were lost during the talk time",
		measure(100, func(r *cdr) int64 { return r.Audio().FromCaller.Loss })).export(58).sinks(69).parquet(49),
	field("loss_b", "Percentage of the packets from the callee to the caller that were lost during the talk time",
		measure(100, func(r *cdr) int64 { return r.Audio().FromCallee.Loss })).export(59).sinks(70).parquet(50),
	field("jitter_a", "Average jitter of the audio from the caller to the callee, in seconds",
		measure(1000, func(r *cdr) int64 { return r.Audio().FromCaller.Jitter })).export(60).sinks(71).parquet(51),
	field("jitter_b", "Average jitter of the audio from the callee to the caller, in seconds",
		measure(1000, func(r *cdr) int64 { return r.Audio().FromCallee.Jitter })).export(61).sinks(72).parquet(52),
	field("audio_delay", "One-way delay in the network between the parties, in seconds. Known only if both parties send RTCP reports",
		measure(Million, audioDelay)).export(62).sinks(73).parquet(53),
}

const audioVerdicts = "good,no-audio,loss,jitter,delay,unknown"

func audioDelay(r *cdr) int64 {
	if d := r.AudioDelay(); d > 0 && r.Answered != 0 {
		return d.Microseconds()
	}
	return cdrs.Unmeasured
}

func textIf[T fmt.Stringer](present bool, value T) string {
	if !present {
		return ""
	}
	return value.String()
}

func costBilled(r *cdr) time.Duration {
	if r.Carrier == "" {
		return 0
	}
	return r.CostRate.Billed(r.CarrierTime())
}

func storedJSON(r *cdr) string {
	if r.Stored == "" {
		return ""
	}
	stored, _ := json.Marshal(r.Stored.Map()) // cannot fail for strings
	return string(stored)
}

func invitesSent(r *cdr) (n uint16) {
	for i := range r.Attempts {
		if r.Attempts[i].Skipped == "" {
			n++
		}
	}
	return n
}

func signature(r *cdr) stir.Signature {
	if s := r.Signed(); s != nil {
		return *s
	}
	return stir.Signature{}
}

func resellerAccounts(r *cdr) string {
	var names []string
	for i := range r.Resellers {
		names = append(names, r.Resellers[i].Account)
	}
	return strings.Join(names, ",")
}
