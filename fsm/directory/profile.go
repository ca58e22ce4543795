package directory

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/headers"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Profile says how call control handles the signalling and media on a gateway's leg. The state machine validates and
// stores the profile and copies it into call plans. The state machine itself uses only the settings that say where a
// call's numbers come from. The zero value selects the documented default for every setting.
type Profile struct {
	// Trusted means that we accept the caller identity that the gateway asserts, and that we send asserted identities
	// to the gateway (RFC 3325 section 2.3).
	Trusted    bool
	CallerFrom CallerSource // applies only to inbound trunks
	CalleeFrom CalleeSource // applies only to inbound trunks
	// Asserted, Preferred and RemoteParty control the P-Asserted-Identity, P-Preferred-Identity and Remote-Party-ID
	// headers that are sent to a routing gateway or phone.
	Asserted    IdentityMode
	Preferred   IdentityMode
	RemoteParty IdentityMode
	Privacy     PrivacyMode
	Diversion   bool // forward Diversion, converting from History-Info if necessary

	Reliable       Support       // reliable provisional responses (RFC 3262)
	Timer          Support       // session timers (RFC 4028)
	SessionExpires time.Duration // 0 means the system default
	Redirect       RedirectMode  // applies only to outbound trunks
	Progress       time.Duration // timeout for an 18x after a 100; 0 means the ring timeout
	Resend         string        // retransmission intervals in ms; see ParseResend
	Causes         string        // mapping of failure causes; see ParseCauses

	Codecs    string // allowed codecs in order of preference; see ParseCodecs
	DTMF      DTMFMode
	NoFax     bool // reject T.38
	Interrupt InterruptMode
	// NoTranscoding means that a call fails if the two sides share no codec.
	NoTranscoding bool
	// AnnexB and AnnexA control silence suppression in G.729 and G.723.1.
	AnnexB, AnnexA AnnexMode

	Prompts

	// Each of these settings says whether route failover is still allowed after one event: the gateway has rung, has
	// sent SDP, has sent RTP, has reported busy, or has timed out.
	AfterRing    Switch
	AfterSDP     Switch
	AfterRTP     Switch
	AfterBusy    Switch
	AfterTimeout Switch
	// ErrorCodes lists additional final status codes after which the next route is tried. A code with a minus sign
	// stops route failover instead. For example: "404, -503".
	ErrorCodes string

	SRTP SRTPMode

	Recording core.Recording

	Carry headers.Settings

	// OurName is the host name by which the gateway knows this switch. If set, it replaces the service address in the
	// Contact, From and Via headers.
	OurName string
	// Contexts gives the prefixes to add to local numbers, by phone-context (RFC 3966 section 5.1.5). See
	// number.ParsePlaces for the syntax. The setting applies only to calls that arrive from the gateway.
	Contexts string
	// Porting controls the use of a ported number's routing number (RFC 4694). On an inbound trunk, the routing number
	// determines route and price. On an outbound trunk, the routing number is sent to the gateway.
	Porting    Switch
	CallerName NameMode

	Addressing
	Stir
}

var (
	callerSource = schema.Enum[CallerSource]("auto", "from", "display", "rpid", "pai", "ppi").
			Captioned("Automatic", "From header", "Display name in From", "Remote-Party-ID", "P-Asserted-Identity", "P-Preferred-Identity")
	calleeSource = schema.Enum[CalleeSource]("uri", "to", "diversion").
			Captioned("Request-URI", "To header", "Diversion header")
	identityMode = schema.Enum[IdentityMode]("auto", "none", "pass", "caller").
			Captioned("Automatic", "Do not send", "Pass on as received", "Send the caller number")
	privacyMode = schema.Enum[PrivacyMode]("honour", "pass", "id", "none").
			Captioned("Hide the caller unless trusted", "Pass on request and identity", "Always request privacy", "Never request privacy")
	nameMode = schema.Enum[NameMode]("auto", "none", "pass", "number").
			Captioned("Automatic", "Do not send", "Pass on as received", "Send the caller number")
	supportMode = schema.Enum[Support]("auto", "off", "required").
			Captioned("Automatic", "Off", "Whenever supported")
	redirectMode = schema.Enum[RedirectMode]("fail", "recurse", "pass").
			Captioned("Treat as a failure", "Follow the redirect", "Pass on to the caller")
	srtpMode = schema.Enum[SRTPMode]("pass", "off", "on").
			Captioned("Same as the other side", "Never encrypt", "Always encrypt")
	dtmfMode = schema.Enum[DTMFMode]("auto", "rtp", "info", "inband", "h245-signal", "h245-alphanumeric", "q931-keypad").
			Captioned("Automatic", "RTP events (RFC 4733)", "SIP INFO", "Tones in the audio", "H.245 signal", "H.245 alphanumeric", "Q.931 keypad")
	annexMode = schema.Enum[AnnexMode]("pass", "yes", "no", "omit").
			Captioned("Pass on as received", "Always yes", "Always no", "Leave the parameter out")
	interruptMode = schema.Enum[InterruptMode]("both", "none", "here", "there", "either").
			Captioned("Both sides are silent", "Never hang up", "This side is silent", "The other side is silent", "Either side is silent")
	switchMode = schema.Enum[Switch]("system", "on", "off").
			Captioned("Use the system parameter", "On", "Off")

	contextList = core.LongText.Checked(core.ParsedBy(number.ParsePlaces))
	pauseList   = core.LongText.Checked(core.ParsedBy(ParseResend))
	causeList   = core.LongText.Checked(core.ParsedBy(ParseCauses)).Formatted("causes")
	codecList   = core.LongText.Checked(core.ParsedBy(ParseCodecs)).Formatted("codecs")
	statusList  = core.LongText.Checked(validErrorCodes)
	hostName    = core.LongText.Checked(validHostName)
)

// minSession is the shortest session interval, in seconds (RFC 4028 section 5).
const minSession = 90

// Describe implements [schema.Record].
func (p *Profile) Describe(d *schema.Description) {
	p.describeIdentity(d)
	d.Group("SIP signalling")
	schema.Add(d, 30, "prack", &p.Reliable, supportMode,
		"Whether provisional responses such as 180 Ringing are acknowledged with PRACK (RFC 3262). The value "+
			"\"auto\" uses PRACK if the device asks for it").
		Label("Reliable ringing (PRACK)").Default("auto").NotFor(roleH323)
	schema.Add(d, 31, "session_timer", &p.Timer, supportMode,
		"Whether calls are refreshed periodically to detect dead calls (RFC 4028). The value \"auto\" uses session "+
			"timers if the device asks for them").
		Label("Session timers").Default("auto").NotFor(roleH323)
	schema.Add(d, 32, "session_expires", &p.SessionExpires, schema.Duration,
		"A call with session timers ends if it is not refreshed within this time. At least 90 seconds").
		Label("Session timer interval").Default("1800 s").Inherit("SS_SIP_SESSION_TTL").Within(minSession, schema.MaxSeconds).NotFor(roleH323)
	schema.Add(d, 33, "redirect", &p.Redirect, redirectMode,
		"What happens when this device answers a call with a redirect").
		Label("Redirect (3xx) handling").Default("fail").For("routing phone").NotFor(roleH323)
	schema.Add(d, 34, "progress", &p.Progress, schema.Duration,
		"Give up the call attempt if the device sends 100 Trying but then no ringing response (18x) within this time").
		Label("Post-dial delay timeout").Default("the ring timeout").For("routing phone")
	schema.Add(d, 35, "resend", &p.Resend, pauseList,
		"The pauses between retransmissions of a request over UDP, in milliseconds").
		Label("Retransmission intervals").Example("500,1000,2000").Default("500 ms, doubling each time").For("routing phone").NotFor(roleH323)
	schema.Add(d, 36, "causes", &p.Causes, causeList,
		"Replace the SIP status or Q.850 cause of a failed call. Write each rule as OLD=NEW. For example, 503=480"+
			" replaces status 503 with 480. A Q.850 cause follows a semicolon, with a status (486;17) or alone (;34)."+
			" The first matching rule applies").
		Label("Cause code mapping").Example("503=480,486=486;17,;34=503")
	schema.Add(d, 37, "our_name", &p.OurName, hostName,
		"Use this name instead of our IP address in Contact, From and Via, for example to match our TLS certificate").
		Label("Our host name").Example("sbc.example.com").Default("the service address").NotFor(roleH323)
	p.describeMedia(d)
	p.Prompts.describe(d)
	p.Recording.Describe(d, 80, "")
	p.describeFailover(d)
	p.Carry.Describe(d, roleH323)
	p.Stir.describe(d)
	p.Addressing.describe(d)
}

// describeIdentity describes the settings that say which header supplies the caller's identity and how that identity is
// sent.
func (p *Profile) describeIdentity(d *schema.Description) {
	d.Group("caller ID and privacy")
	schema.Add(d, 1, "trusted", &p.Trusted, schema.Bool,
		"Trust the caller identity that this device sends in P-Asserted-Identity, and send that header to the device (RFC 3325)").
		Label("Trust caller identity")
	schema.Add(d, 2, "caller_from", &p.CallerFrom, callerSource,
		"Which header of an incoming INVITE supplies the caller number. The value \"auto\" uses the From header. If"+
			" that header is anonymous, \"auto\" uses P-Asserted-Identity").
		Label("Read caller from").Default("auto").For("mapping phone").NotFor(roleH323)
	schema.Add(d, 3, "callee_from", &p.CalleeFrom, calleeSource,
		"The part of an incoming INVITE that holds the called number").
		Label("Read callee from").Default("uri").For("mapping phone").NotFor(roleH323)
	schema.Add(d, 4, "pai", &p.Asserted, identityMode,
		"What the P-Asserted-Identity header contains in calls to this device. The value \"auto\" passes the header"+
			" on only if both the calling device and this device are marked as trusted").
		Label("Send P-Asserted-Identity").Default("auto").For("routing phone")
	schema.Add(d, 5, "ppi", &p.Preferred, identityMode,
		"Whether calls to this device include a P-Preferred-Identity header, and which number it contains. The "+
			"default, \"auto\", does not send the header").
		Label("Send P-Preferred-Identity").Default("auto").For("routing phone").NotFor(roleH323)
	schema.Add(d, 6, "rpid", &p.RemoteParty, identityMode,
		"Whether calls to this device include a Remote-Party-ID header, and which number it contains. The "+
			"default, \"auto\", does not send the header").
		Label("Send Remote-Party-ID").Default("auto").For("routing phone").NotFor(roleH323)
	schema.Add(d, 7, "privacy", &p.Privacy, privacyMode,
		"How the caller's identity is sent to this device if the caller asks for privacy. The value \"honour\" "+
			"hides the identity unless this device is marked as trusted").
		Label("Anonymous caller handling").Default("honour").For("routing phone")
	schema.Add(d, 8, "caller_name", &p.CallerName, nameMode,
		"Whether this device receives the caller's display name. The value \"auto\" sends the name only if both the"+
			" calling device and this device are marked as trusted. The value \"number\" sends the caller number as the display name").
		Label("Send caller name").Default("auto").For("routing phone")
	schema.Add(d, 9, "contexts", &p.Contexts, contextList,
		"The prefix to add to local numbers that arrive with a phone-context parameter (RFC 3966), written as "+
			"CONTEXT=PREFIX. If a call's context is not listed here but is a number, such as +44, that number is used"+
			" as the prefix. If an unlisted context is not a number, the call is rejected").
		Label("Phone-context prefixes").Example("pbx.example=4420").For("mapping phone").NotFor(roleH323)
	schema.Add(d, 10, "routing_number", &p.Porting, switchMode,
		"Route and price a ported number by its routing number (rn, RFC 4694). On a routing gateway, also send the routing number to the carrier").
		Label("Use portability routing number").Default("off").Inherit("CALL_ROUTING_NUMBER")
	schema.Add(d, 11, "diversion", &p.Diversion, schema.Bool,
		"Send this device a Diversion header with the number that forwarded the call. This applies only to forwarded calls that come from a trusted device").
		Label("Send Diversion header").For("routing phone").NotFor(roleH323)
}

// describeMedia adds the profile's codec, DTMF and media encryption settings to the schema d.
func (p *Profile) describeMedia(d *schema.Description) {
	d.Group("audio and media")
	schema.Add(d, 60, "codecs", &p.Codecs, codecList,
		"Allow only these codecs, in this order of preference. If the other side of a call has none of them, the call is transcoded").
		Label("Allowed codecs").Example("PCMA,G729").Default("all codecs")
	schema.Add(d, 61, "dtmf", &p.DTMF, dtmfMode,
		"How key presses (DTMF) are sent to this device. The value \"auto\" uses RFC 4733 if the device has negotiated it. "+
			"The value \"inband\" sends them as audio tones, and also makes the switch detect the tones that this "+
			"device sends. The H.245 and Q.931 methods are for H.323 gateways only").
		Label("DTMF method").Default("auto")
	schema.Add(d, 62, "srtp", &p.SRTP, srtpMode,
		"Whether media to and from this device is encrypted. SRTP needs TLS as the SIP transport").
		Label("Media encryption (SRTP)").Default("pass").NotFor(roleH323)
	schema.Add(d, 63, "no_fax", &p.NoFax, schema.Bool,
		"Reject requests to switch a call to T.38").
		Label("Reject T.38 fax")
	schema.Add(d, 64, "rtp_timeout_side", &p.Interrupt, interruptMode,
		"Hang up if this side of a call sends no RTP for 60 s, or for the time in the parameter RTP_TIMEOUT. "+
			"With the value \"both\", a call is hung up only if RTP_TIMEOUT is set").
		Label("Hang up without RTP").Default("both")
	schema.Add(d, 65, "no_transcoding", &p.NoTranscoding, schema.Bool,
		"Reject a call with 488 instead of transcoding it if the two sides share no codec. This also turns off the conversion of in-band DTMF").
		Label("Forbid transcoding")
	schema.Add(d, 66, "g729_annexb", &p.AnnexB, annexMode,
		"The annexb parameter in the SDP sent to this device. It controls silence suppression in G.729. The value"+
			" \"no\" turns silence suppression off on both sides of the call").
		Label("G.729 Annex B").Default("pass")
	schema.Add(d, 67, "g723_annexa", &p.AnnexA, annexMode,
		"The annexa parameter in the SDP sent to this device. It controls silence suppression in G.723.1. The "+
			"value \"no\" turns silence suppression off on both sides of the call").
		Label("G.723.1 Annex A").Default("pass")
}

// describeFailover defines the profile's route failover settings.
func (p *Profile) describeFailover(d *schema.Description) {
	d.Group("route failover")
	schema.Add(d, 90, "after_ring", &p.AfterRing, switchMode,
		"Try the next route if a call rang at this gateway and was then declined or not answered").
		Label("Fail over after ringing").Default("off").For("routing").Inherit("SS_GATEWAY_SWITCH_UNTIL_CONNECT")
	schema.Add(d, 91, "after_sdp", &p.AfterSDP, switchMode,
		"Allow trying the next route after this gateway has sent SDP").
		Label("Fail over after SDP").Default("on").For("routing").Inherit("SS_SIP_STOP_SWITCH_AFTER_SDP")
	schema.Add(d, 92, "after_rtp", &p.AfterRTP, switchMode,
		"Allow trying the next route after this gateway has sent early media").
		Label("Fail over after RTP").Default("off").For("routing").Inherit("SS_GATEWAY_SWITCH_STOP_AFTER_RTP_START")
	schema.Add(d, 93, "after_busy", &p.AfterBusy, switchMode,
		"Try the next route if this gateway reports that the callee is busy").
		Label("Fail over on busy").Default("off").For("routing").Inherit("SS_GATEWAY_SWITCH_UNTIL_CONNECT")
	schema.Add(d, 94, "after_timeout", &p.AfterTimeout, switchMode,
		"Try the next route if this gateway does not respond to the INVITE").
		Label("Fail over on timeout").Default("on").For("routing").Inherit("SS_SIP_USER_AGENT_STOP_SWITCH_AFTER_INVITE_TIMEOUT")
	schema.Add(d, 95, "error_codes", &p.ErrorCodes, statusList,
		"Additional SIP status codes after which the next route is tried. To prevent failover after a status "+
			"code, write it with a minus sign, such as -503").
		Label("Failover SIP codes").Example("404,-503").For("routing")
}

// Fields encodes or decodes a profile inside a route plan or a call. It has a fast path for an empty profile, because
// every candidate of every call has a profile and most profiles are empty.
func (p *Profile) Fields(c *wire.Codec) {
	d := schema.Coder(c)
	if d.Pending() || !c.Decoding() && *p != (Profile{}) {
		p.Describe(&d)
		schema.Add(&d, 900, "pinned", &p.Carry.Pinned, pinnedRules, "")
	}
	d.End()
}

// pinnedRules encodes the copy of the header rules that a call keeps. The copy is not a setting.
var pinnedRules = schema.Text(headers.MaxPinned)

// Switch is a setting with three values: on, off, or use the system default.
type Switch uint8

// The values of a Switch.
const (
	SwitchSystem Switch = iota
	SwitchOn
	SwitchOff
)

// Or reports whether the setting is on. If the setting inherits the system default (SwitchSystem), it returns the
// argument.
func (s Switch) Or(system bool) bool {
	if s == SwitchSystem {
		return system
	}
	return s == SwitchOn
}

// CallerSource says which part of an INVITE provides the caller's number.
type CallerSource uint8

// The parts of an INVITE from which the caller number can be taken.
const (
	CallerAuto CallerSource = iota // From, or P-Asserted-Identity if From is anonymous
	CallerFrom
	CallerDisplay // the display name of From
	CallerRemoteParty
	CallerAsserted
	CallerPreferred
)

// CalleeSource says which part of an INVITE provides the callee's number.
type CalleeSource uint8

// The parts of an INVITE from which the callee's number can be taken.
const (
	CalleeURI CalleeSource = iota // the Request-URI
	CalleeTo
	CalleeDiversion
)

// IdentityMode says whether and how an identity header is sent to a routing gateway or phone.
type IdentityMode uint8

// The identity modes.
const (
	IdentityAuto   IdentityMode = iota // only P-Asserted-Identity is passed, and only between trusted gateways
	IdentityNone                       // never sent
	IdentityPass                       // forwarded unchanged
	IdentityCaller                     // set to the outgoing caller number
)

// PrivacyMode says how a caller's request for privacy (RFC 3323) is handled.
type PrivacyMode uint8

// The values of PrivacyMode, which control how a caller's request for privacy is handled.
const (
	PrivacyHonour PrivacyMode = iota // an untrusted gateway gets no identity
	PrivacyPass                      // forward both the Privacy header and the identity
	PrivacyID                        // always request privacy
	PrivacyNone                      // never request privacy
)

// NameMode says whether the caller's name is sent to a routing gateway or phone.
type NameMode uint8

// The values of NameMode, which control whether the caller's name is passed on.
const (
	NameAuto NameMode = iota // passed only between trusted gateways
	NameNone
	NamePass   // passed regardless of who provides it
	NameNumber // the caller number is sent as the name
)

// Support says how a SIP extension is used on a leg.
type Support uint8

// The values of a setting that controls whether an optional SIP protocol feature is offered and used.
const (
	SupportAuto     Support = iota // offered, and used if the other side wants it
	SupportOff                     // neither offered nor used
	SupportRequired                // used whenever the other side supports it
)

// RedirectMode says how a 3xx response from a routing gateway or phone is handled.
type RedirectMode uint8

// The redirect modes.
const (
	RedirectFail    RedirectMode = iota // treat the response as a failure of the gateway
	RedirectRecurse                     // try the response's Contacts in order of q value
	RedirectPass                        // forward the response to the caller
)

// SRTPMode says whether the media on a gateway's leg is encrypted with keys exchanged in SDP (RFC 4568).
type SRTPMode uint8

// The modes of SRTP.
const (
	SRTPPass SRTPMode = iota // same as the other leg, if the signalling is encrypted
	SRTPOff                  // plain RTP, regardless of the other leg
	SRTPOn                   // SRTP, regardless of the other leg
)

// DTMFMode says in which form DTMF digits are sent to a gateway.
type DTMFMode uint8

// The ways in which DTMF digits can be sent.
const (
	DTMFAuto         DTMFMode = iota // RFC 4733 if it was negotiated, and otherwise tones or INFO
	DTMFRTP                          // RFC 4733
	DTMFInfo                         // INFO with application/dtmf-relay
	DTMFInband                       // tones in the audio
	DTMFSignal                       // H.245 userInput with a signal; this and the following modes need H.323
	DTMFAlphanumeric                 // H.245 userInput with a text
	DTMFKeypad                       // Q.931 Information with a keypad facility
)

// AnnexMode controls the SDP parameter that turns a codec's silence suppression on or off (RFC 7261). It applies to the
// SDP that is sent to a gateway.
type AnnexMode uint8

// Ways to set the SDP parameter that enables a codec annex, such as annexb for G.729.
const (
	AnnexPass AnnexMode = iota // the other side's value
	AnnexYes
	AnnexNo
	AnnexOmit // no parameter, for devices that reject it; this means yes
)

// InterruptMode selects the sides of a call that are monitored for RTP. The call is ended if they send no RTP for
// RTP_TIMEOUT.
type InterruptMode uint8

// Choices for which side of a call must stop sending RTP before the call is ended.
const (
	InterruptBoth InterruptMode = iota // neither side sends RTP
	InterruptNone
	InterruptHere   // no RTP from this gateway
	InterruptThere  // no RTP from the other side
	InterruptEither // no RTP from at least one side
)
