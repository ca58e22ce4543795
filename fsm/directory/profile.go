package directory

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Profile says how call control handles the signalling and media on a gateway's leg. The state machine validates and
// stores the profile and copies it into call plans. The only settings that the state machine evaluates itself are those
// that select the source of a call's numbers. The zero value selects the documented default for every setting.
type Profile struct {
	// Trusted means that the gateway may assert the caller's identity and also receives it (RFC 3325 section 2.3).
	Trusted    bool
	CallerFrom CallerSource // applies only to inbound trunks
	CalleeFrom CalleeSource // applies only to inbound trunks
	// Asserted, Preferred and RemoteParty control the P-Asserted-Identity, P-Preferred-Identity and Remote-Party-ID
	// headers that are sent to an egress.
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

	// These switches say whether the next route is tried after the gateway has rung, sent SDP, sent RTP, reported busy
	// or timed out.
	AfterRing    Switch
	AfterSDP     Switch
	AfterRTP     Switch
	AfterBusy    Switch
	AfterTimeout Switch
	// ErrorCodes lists additional final status codes after which the next route is tried. A code with a minus sign
	// stops route failover instead. For example: "404, -503".
	ErrorCodes string

	SRTP SRTPMode

	// OurName is the host name by which the gateway knows us. If set, it replaces the service address in Contact, From
	// and Via.
	OurName string
	// Contexts gives the prefixes to add to local numbers, by phone-context (RFC 3966 section 5.1.5). See
	// number.ParsePlaces for the syntax. It applies only to an ingress.
	Contexts string
	// Porting controls the use of a ported number's routing number (RFC 4694). On an inbound trunk, the routing number
	// determines route and price. On an outbound trunk, the routing number is sent to the gateway.
	Porting    Switch
	CallerName NameMode
}

var (
	callerSource  = schema.Enum[CallerSource]("auto", "from", "display", "rpid", "pai", "ppi")
	calleeSource  = schema.Enum[CalleeSource]("uri", "to", "diversion")
	identityMode  = schema.Enum[IdentityMode]("auto", "none", "pass", "caller")
	privacyMode   = schema.Enum[PrivacyMode]("honour", "pass", "id", "none")
	nameMode      = schema.Enum[NameMode]("auto", "none", "pass")
	supportMode   = schema.Enum[Support]("auto", "off", "required")
	redirectMode  = schema.Enum[RedirectMode]("fail", "recurse", "pass")
	srtpMode      = schema.Enum[SRTPMode]("pass", "off", "on")
	dtmfMode      = schema.Enum[DTMFMode]("auto", "rtp", "info")
	interruptMode = schema.Enum[InterruptMode]("both", "none", "here", "there", "either")
	switchMode    = schema.Enum[Switch]("system", "on", "off")

	contextList = core.LongText.Checked(core.ParsedBy(number.ParsePlaces))
	pauseList   = core.LongText.Checked(core.ParsedBy(ParseResend))
	causeList   = core.LongText.Checked(core.ParsedBy(ParseCauses))
	codecList   = core.LongText.Checked(core.ParsedBy(ParseCodecs))
	statusList  = core.LongText.Checked(validErrorCodes)
	hostName    = core.LongText.Checked(validHostName)
)

// minSession is the shortest session interval, in seconds (RFC 4028 section 5).
const minSession = 90

// Describe implements [schema.Record].
func (p *Profile) Describe(d *schema.Description) {
	d.Group("identity")
	schema.Add(d, 1, "trusted", &p.Trusted, schema.Bool, "It may say who calls, and learns it (RFC 3325)")
	schema.Add(d, 2, "caller_from", &p.CallerFrom, callerSource, "Where an ingress has the caller").Default("From, or P-Asserted-Identity where From is anonymous")
	schema.Add(d, 3, "callee_from", &p.CalleeFrom, calleeSource, "Where an ingress has the callee").Default("the Request-URI")
	schema.Add(d, 4, "pai", &p.Asserted, identityMode, "P-Asserted-Identity that an egress gets").Default("between trusted gateways, as it came")
	schema.Add(d, 5, "ppi", &p.Preferred, identityMode, "P-Preferred-Identity that an egress gets").Default("none")
	schema.Add(d, 6, "rpid", &p.RemoteParty, identityMode, "Remote-Party-ID that an egress gets").Default("none")
	schema.Add(d, 7, "privacy", &p.Privacy, privacyMode, "What becomes of a caller's wish to stay anonymous").Default("an untrusted egress learns no caller")
	schema.Add(d, 8, "caller_name", &p.CallerName, nameMode, "The caller's name that an egress gets").Default("between trusted gateways")
	schema.Add(d, 9, "contexts", &p.Contexts, contextList, "Prefixes for local numbers by their phone-context (RFC 3966), such as pbx.example=4420").Default("+44 gives 44, a name is refused")
	schema.Add(d, 10, "routing_number", &p.Porting, switchMode, "Route and price follow the routing number (rn, RFC 4694); an egress gets it").Default("CALL_ROUTING_NUMBER")
	schema.Add(d, 11, "diversion", &p.Diversion, schema.Bool, "Diversion is passed on")
	d.Group("SIP")
	schema.Add(d, 30, "reliable", &p.Reliable, supportMode, "Reliable provisional responses (100rel, RFC 3262)").Default("where the other side wants them")
	schema.Add(d, 31, "timer", &p.Timer, supportMode, "Session timers (RFC 4028)").Default("where the other side wants them")
	schema.Add(d, 32, "session_expires", &p.SessionExpires, schema.Duration, "Session interval, at least 90 s").Within(minSession, schema.MaxSeconds).Default("that of the system")
	schema.Add(d, 33, "redirect", &p.Redirect, redirectMode, "What a 3xx of an egress means").Default("it has failed")
	schema.Add(d, 34, "progress", &p.Progress, schema.Duration, "Longest wait for a 18x after the 100 of an egress").Default("that for ringing")
	schema.Add(d, 35, "resend", &p.Resend, pauseList, "Pauses between retransmissions over UDP in ms, such as 500,1000,2000").Default("those of RFC 3261")
	schema.Add(d, 36, "causes", &p.Causes, causeList, "What failures become, such as 503=480,486=486;17,;34=503")
	schema.Add(d, 37, "our_name", &p.OurName, hostName, "What our name is in Contact, From and Via, such as that of our certificate").Default("the service address")
	d.Group("media")
	schema.Add(d, 60, "codecs", &p.Codecs, codecList, "Allowed codecs, such as PCMA,G729").Default("all")
	schema.Add(d, 61, "dtmf", &p.DTMF, dtmfMode, "The form in which it gets digits").Default("as they come")
	schema.Add(d, 62, "srtp", &p.SRTP, srtpMode, "Whether its media is SRTP, whose keys are sent over TLS alone").Default("as the other leg has it")
	schema.Add(d, 63, "no_fax", &p.NoFax, schema.Bool, "T.38 is refused")
	schema.Add(d, 64, "interrupt", &p.Interrupt, interruptMode, "Which missing RTP ends a call after RTP_TIMEOUT").Default("that of both sides")
	d.Group("hunting")
	schema.Add(d, 90, "after_ring", &p.AfterRing, switchMode, "Hunting goes on after it has rung")
	schema.Add(d, 91, "after_sdp", &p.AfterSDP, switchMode, "Hunting goes on after it has sent SDP")
	schema.Add(d, 92, "after_rtp", &p.AfterRTP, switchMode, "Hunting goes on after RTP has come from it")
	schema.Add(d, 93, "after_busy", &p.AfterBusy, switchMode, "Hunting goes on when it says busy")
	schema.Add(d, 94, "after_timeout", &p.AfterTimeout, switchMode, "Hunting goes on when it says nothing at all")
	schema.Add(d, 95, "error_codes", &p.ErrorCodes, statusList, "Further final answers on which hunting goes on, or with a minus not, such as 404,-503")
}

// Fields encodes or decodes a profile in a plan or a call. Every candidate of every call has a profile and most
// profiles are empty, so Describe is skipped for an empty profile.
func (p *Profile) Fields(c *wire.Codec) {
	d := schema.Coder(c)
	if d.Pending() || !c.Decoding() && *p != (Profile{}) {
		p.Describe(&d)
	}
	d.End()
}

// Switch is an on/off setting that can defer to the system default.
type Switch uint8

// The values of a Switch.
const (
	SwitchSystem Switch = iota
	SwitchOn
	SwitchOff
)

// Or reports whether the switch is on. For SwitchSystem it returns the argument, which is the system default.
func (s Switch) Or(system bool) bool {
	if s == SwitchSystem {
		return system
	}
	return s == SwitchOn
}

// CallerSource says which part of an INVITE provides the caller's number.
type CallerSource uint8

// The sources of the caller's number.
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

// The sources of the callee's number.
const (
	CalleeURI CalleeSource = iota // the Request-URI
	CalleeTo
	CalleeDiversion
)

// IdentityMode says whether and how an identity header is sent to an egress.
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

// The privacy modes.
const (
	PrivacyHonour PrivacyMode = iota // an untrusted gateway gets no identity
	PrivacyPass                      // forward both the Privacy header and the identity
	PrivacyID                        // always request privacy
	PrivacyNone                      // never request privacy
)

// NameMode says whether an egress receives the caller's name.
type NameMode uint8

// The name modes.
const (
	NameAuto NameMode = iota // passed only between trusted gateways
	NameNone
	NamePass // passed regardless of who provides it
)

// Support says how a SIP extension is used on a leg.
type Support uint8

// The degrees of support.
const (
	SupportAuto     Support = iota // offered, and used if the other side wants it
	SupportOff                     // neither offered nor used
	SupportRequired                // used whenever the other side supports it
)

// RedirectMode says how a 3xx response from an egress is handled.
type RedirectMode uint8

// The redirect modes.
const (
	RedirectFail    RedirectMode = iota // treat it as a failure of the gateway
	RedirectRecurse                     // try its Contacts in order of q value
	RedirectPass                        // forward it to the caller
)

// SRTPMode says whether the media on a gateway's leg is encrypted with keys exchanged in SDP (RFC 4568).
type SRTPMode uint8

// The modes of SRTP.
const (
	SRTPPass SRTPMode = iota // same as the other leg, with the keys passed through
	SRTPOff                  // plain RTP, regardless of the other leg
	SRTPOn                   // SRTP, regardless of the other leg
)

// DTMFMode says in which form DTMF digits are sent to a gateway.
type DTMFMode uint8

// The forms of DTMF.
const (
	DTMFAuto DTMFMode = iota // in the form in which they were received
	DTMFRTP                  // RFC 4733
	DTMFInfo                 // INFO with application/dtmf-relay
)

// InterruptMode says which side must send no RTP for RTP_TIMEOUT before the call is ended.
type InterruptMode uint8

// The interrupt modes.
const (
	InterruptBoth InterruptMode = iota // neither side sends RTP
	InterruptNone
	InterruptHere   // no RTP from this gateway
	InterruptThere  // no RTP from the other side
	InterruptEither // no RTP from at least one side
)
