package headers

import "slices"

// ISUP is the media type of the ISUP part of a SIP-I message (RFC 3204).
const ISUP = "application/isup"

// Names that rules use for the parts of a message's first line.
const (
	RequestURI   = "Request-URI"
	ReasonPhrase = "Reason-Phrase"
)

func everywhere(c Crossing) [3]Crossing { return [3]Crossing{c, c, c} }

// headerRows says when each header is copied to the other leg. The manual page "What crosses the switch" is generated
// from this file.
var headerRows = []Row{
	{"Via Contact Call-ID CSeq Max-Forwards Route Record-Route", everywhere(Rebuilt), Protected,
		"Each leg has its own dialog, so neither side learns the other side's addresses."},
	{"From To", everywhere(Rebuilt), 0, "Written from the numbers after the dial plans. Rules can change them in the first INVITE."},
	{"Path Service-Route P-Associated-URI P-Visited-Network-ID P-Charging-Function-Addresses P-Served-User P-Profile-Key " +
		"P-User-Database Permission-Missing Trigger-Consent In-Reply-To X-Forwarded-For X-Real-IP", everywhere(Never), 0,
		"They reveal the internal topology of the sender's network."},
	{"Authorization Proxy-Authorization WWW-Authenticate Proxy-Authenticate Authentication-Info Proxy-Authentication-Info " +
		"Security-Client Security-Server Security-Verify P-Media-Authorization P-OSP-Auth-Token", everywhere(Never), Protected | Secret,
		"Credentials belong to one leg."},
	{"Content-Type Content-Length Content-Encoding Content-ID Content-Transfer-Encoding", everywhere(Rebuilt), Protected,
		"They describe the body that the switch sends."},
	{"Require Proxy-Require Unsupported RSeq RAck Session-Expires Min-SE", everywhere(Rebuilt), Protected,
		"Extensions are negotiated on each leg."},
	{"Supported Allow Allow-Events Accept-Encoding Timestamp Expires Min-Expires Max-Breadth Flow-Timer", everywhere(Rebuilt), 0,
		"The switch states its own capabilities and timers."},
	{"Replaces Join Target-Dialog Refer-To Refer-Sub Event Subscription-State SIP-ETag SIP-If-Match", everywhere(Never), Protected,
		"They refer to dialogs of one leg. The switch carries out transfers itself."},
	{"P-Asserted-Identity Remote-Party-ID", [3]Crossing{Rebuilt, Never, Named}, Personal,
		"Written according to the caller ID settings. A response names the connected party."},
	{"P-Preferred-Identity Diversion", [3]Crossing{Rebuilt, Never, Never}, Personal, "Written according to the caller ID settings."},
	{"Privacy", [3]Crossing{Rebuilt, Always, Listed}, 0, "In the first INVITE, written according to the setting `--privacy`."},
	{"Identity Identity-Info", [3]Crossing{Rebuilt, Never, Never}, Protected,
		"STIR/SHAKEN. A received signature is passed on unchanged, and the switch can add its own."},
	{"Date", [3]Crossing{Rebuilt, Never, Never}, 0, "Sent together with an Identity header."},
	{"Attestation-Info Origination-Id P-Attestation-Indicator P-Origination-Id P-Identity-Bypass Priority-Verstat",
		everywhere(Trusted), 0, "Caller attestation for a network that signs the call later."},
	{"Geolocation Geolocation-Routing Geolocation-Error", everywhere(Trusted), Emergency | Personal, "The caller's location (RFC 6442)."},
	{"Resource-Priority Accept-Resource-Priority", everywhere(Trusted), Emergency, "Priority calls (RFC 4412)."},
	{"Priority", [3]Crossing{Always, Always, Listed}, Emergency, "Also marks a callback from an emergency service (RFC 7090)."},
	{"Call-Info(emergency)", everywhere(Trusted), Emergency | Personal,
		"Call-Info whose purpose starts with `emergency` or `nena-`, such as additional emergency data (RFC 7852)."},
	{"Call-Info(rcd)", everywhere(Trusted), Personal, "Call-Info with rich call data: the purpose `icon` or `jcard`, or a `call-reason`."},
	{"Call-Info(redress)", [3]Crossing{Named, Named, Always}, 0,
		"Call-Info with the purpose `jwscard`. In a 608, it tells the caller where to appeal against the block (RFC 8688)."},
	{"P-Access-Network-Info Cellular-Network-Info", everywhere(Named), Emergency | Personal, "The caller's cell or access line."},
	{"P-Charging-Vector", [3]Crossing{Trusted, Named, Named}, 0, "Correlates the CDRs of several networks (RFC 7315)."},
	{"Reason", everywhere(Always), 0, "Why a call failed or ended. See also the section on failure responses."},
	{"Subject", [3]Crossing{Always, Always, Listed}, 0, ""},
	{"Accept Accept-Language Content-Disposition Content-Language MIME-Version Info-Package", [3]Crossing{Always, Always, Never}, 0, ""},
	{"History-Info Referred-By P-Called-Party-ID P-Charge-Info Reply-To User-Agent Server Warning Error-Info", everywhere(Named), Personal,
		"They can contain the other side's host names, products or billing numbers."},
	{"Retry-After", everywhere(Named), 0, "In a 503, it makes the caller stop using the whole trunk."},
	{"Answer-Mode Priv-Answer-Mode", everywhere(Named), 0, "They make a phone answer without ringing (RFC 5373)."},
	{"Call-Info Organization", everywhere(Listed), Personal, "Call-Info with any other purpose."},
	{"User-to-User Alert-Info Session-ID P-Early-Media Accept-Contact Reject-Contact Request-Disposition Recv-Info", everywhere(Listed), 0, ""},
	{"*", everywhere(Listed), 0, "Any other header, such as `X-Ticket`."},
}

// bodyRows says when a body, or a part of a multipart body, is copied to the other leg.
var bodyRows = []Row{
	{"application/sdp", everywhere(Rebuilt), 0, "Rewritten for the media relay."},
	{ISUP, everywhere(Rebuilt), 0, "Crosses only if both gateways have `--isup pass`. Its numbers follow the dial plans and privacy."},
	{"application/pidf+xml", everywhere(Trusted), Emergency | Personal, "The caller's location (PIDF-LO, RFC 4119)."},
	{"application/emergencycalldata.*", everywhere(Trusted), Emergency | Personal, "Additional emergency data (RFC 7852) and eCall (RFC 8147)."},
	{"application/vcard+json", everywhere(Trusted), Personal, "A jCard with rich call data."},
	{"message/sip message/sipfrag", everywhere(Never), 0, "They contain the headers of the other leg."},
	{"*", everywhere(Listed), Personal, "Any other type. The body of an INFO without ISUP always crosses unchanged."},
}

// paramRows says when a URI parameter is copied from the Request-URI, From and P-Asserted-Identity of the first INVITE.
var paramRows = []Row{
	{"transport maddr ttl lr method gr ob comp received alias", [3]Crossing{Never}, 0, "They describe the path to one device."},
	{"user", [3]Crossing{Rebuilt}, 0, "Sent with `--user-phone`, and for a ported number."},
	{"phone-context", [3]Crossing{Rebuilt}, 0, "The switch expands a local number to its full form instead."},
	{"rn rn-context npdi", [3]Crossing{Rebuilt}, 0, "Number portability (RFC 4694). Sent with `--routing-number on`."},
	{"tgrp trunk-context", [3]Crossing{Rebuilt}, 0, "Trunk groups (RFC 4904). Sent with `--trunk-group`."},
	{"verstat", [3]Crossing{Rebuilt}, 0, "The result of STIR/SHAKEN verification."},
	{"cpc oli isup-oli", [3]Crossing{Trusted}, Emergency, "The caller's category, such as a payphone."},
	{"cic cic-context dai postd target cause", [3]Crossing{Named}, 0, "They can change where the next network sends the call."},
	{"isub isub-encoding ext", [3]Crossing{Listed}, Personal, "A subaddress or an extension (RFC 3966)."},
	{"*", [3]Crossing{Listed}, Personal, "Any other parameter."},
}

// Table returns the rows for headers, body types and URI parameters, in the order of the manual.
func Table() (headers, bodies, params []Row) {
	return slices.Clone(headerRows), slices.Clone(bodyRows), slices.Clone(paramRows)
}
