package core

import (
	"time"

	"tandem/billing"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// Params holds the parsed values of the system parameters. When a parameter changes, the values are parsed once and the
// whole struct is replaced. A parameter set to None has the zero value unless noted otherwise. The field comments give
// the names under which [Registry] describes the parameters.
type Params struct {
	RecordIllegal     bool   // SERVER_BILLING_RECORD_ILLEGAL_CALL
	RecordZero        bool   // SERVER_BILLING_RECORD_ZERO_HOLD_TIME
	RecordHangUp      bool   // SERVER_BILLING_RECORD_SERVER_HANG_UP
	ReaperDryRun      bool   // REAPER_DRY_RUN
	Voters            uint32 // CLUSTER_VOTERS
	VoterTimeout      time.Duration
	FeePrecision      uint32
	FeeUnit           billing.Amount // SERVER_BILLING_FEE_UNIT
	WaiverBudget      billing.Amount // BILLING_WAIVER_BUDGET
	FeeRounding       billing.RoundingMode
	DurationThreshold time.Duration // SERVER_BILLING_HOLD_TIME_PRECISION
	FreeTime          time.Duration // SERVER_BILLING_FREE_TIME
	Advance           time.Duration // SERVER_BILLING_PREVENT_OVERDRAFT_ADVANCE_TIME
	VerifyCarrier     bool          // SERVER_VERIFY_CLEARING_CUSTOMER
	VerifyCallee      bool          // SERVER_PHONE_AS_CALLEE_MONEY_VERIFY
	StripTechPrefix   bool          // SERVER_BILLING_GATEWAY_ROUTE_PREFIX
	LowBalance        billing.Amount
	LowBalances       uint32 // SERVER_ALARM_CUSTOMER_BALANCE_MAX_SIZE
	Zone              Zone
	CDRDays           uint32
	UnansweredDays    uint32
	WholeNumberDays   uint32
	DigitsRemoved     uint32
	HistoryBudget     uint32 // in MB
	InvoiceDays       uint32

	MaxCallTime       time.Duration // CALL_MAX_DURATION
	LimitAccounts     bool          // SS_ENABLE_CALL_LIMIT
	MaxCalls          uint32        // SS_MAXCONCURRENTCALL
	RingTime          time.Duration
	FirstResponse     time.Duration // SS_SIP_TIMEOUT_INVITE
	AuthRetries       uint32        // SS_SIP_AUTHENTICATION_RETRY
	AuthTimeout       time.Duration // SS_SIP_AUTHENTICATION_TIMEOUT
	TimerC            time.Duration
	SwitchLimit       uint32 // SS_GATEWAY_SWITCH_LIMIT; None is stored as math.MaxUint32
	StopAfterRTP      bool   // SS_GATEWAY_SWITCH_STOP_AFTER_RTP_START
	SwitchUntilAnswer bool   // SS_GATEWAY_SWITCH_UNTIL_CONNECT
	StopAfterSDP      bool   // SS_SIP_STOP_SWITCH_AFTER_SDP
	StopAfterTimeout  bool   // SS_SIP_USER_AGENT_STOP_SWITCH_AFTER_INVITE_TIMEOUT
	CallerLengths     number.Lengths
	RoutePorted       bool   // CALL_ROUTING_NUMBER
	Announce          bool   // CALL_ANNOUNCEMENTS
	Language          string // CALL_LANGUAGE
	RTPTimeout        time.Duration
	SideTimeout       time.Duration // replaces RTPTimeout for gateways that choose a side, until RTP_TIMEOUT is set
	RTPAlarm          time.Duration
	LivenessCheck     time.Duration // CALL_LIVENESS_CHECK

	RouteOrder        route.Order
	ExpectedDuration  time.Duration // ROUTE_EXPECTED_DURATION
	Quality           route.Window  // SS_GATEWAY_ASR_RESERVE_TIME and _SEPARATE
	QualityCalls      uint32        // ROUTE_QUALITY_CALLS
	DestinationDigits uint32        // ROUTE_DESTINATION_DIGITS
	ProbeEvery        time.Duration // ROUTE_PROBE_INTERVAL
	StallTime         time.Duration // ROUTE_STALL_TIME
	BaseCurrency      string

	SessionExpires  time.Duration // SS_SIP_SESSION_TTL
	MinSE           time.Duration // SIP_SESSION_MIN_SE
	SessionSegments uint32        // SS_SIP_SESSION_UPDATE_SEGMENT
	SessionGrace    time.Duration // SS_SIP_SESSION_TIMEOUT_EARLY_HANGUP
	ProbeInterval   time.Duration // SS_SIP_NO_TIMER_REINVITE_INTERVAL
	OptionsPeriod   time.Duration // SS_SIP_OPTIONS_CHECK_PERIOD
	IngressTimeout  time.Duration // SS_MAPPING_GATEWAY_TIMEOUT
	IngressIdle     time.Duration // MAPPING_GATEWAY_IDLE_TIMEOUT
	OptionsMisses   uint32
	ReplyUnknown    bool // SS_REPLY_UNAUTHORIZED
	TrustedNetworks []Prefix
	DeniedMedia     []Prefix      // MEDIA_DENIED_NETWORKS
	ResetTCP        bool          // SS_TCP_CLOSE_RESET
	Realm           string        // SIP_REALM
	LongestBinding  time.Duration // SS_ENDPOINT_EXPIRE
	PriceInside     bool          // PHONE_CALLS_PRICED
	EmergencyCalls  uint32        // EMERGENCY_CALL_ALLOWANCE
	DIDRestDays     uint32        // DID_REST_DAYS
	ProbePhones     time.Duration // SS_ENDPOINTTIMETOLIVE
	ReplaceBindings uint32        // SS_ENDPOINT_REGISTER_REPLACE: 0, EvictDevice or SeveralDevices
	AuthTries       uint32        // SS_AUTHENTICATION_MAX_RETRY
	AuthSuspend     time.Duration // SS_AUTHENTICATION_FAILED_SUSPEND
	AuthFailures    uint32        // SS_REG_FAIL_BLACKLIST_COUNT
	AuthBan         time.Duration // SS_REG_FAIL_BLACKLIST_TIME

	CheckAccessIP    bool   // SS_ACCESS_IP_CHECK
	InvalidLimit     uint32 // SS_CALLAUTH_INVALID_COUNT
	MaliciousLimit   uint32
	MaliciousWindow  time.Duration
	MaliciousExpire  time.Duration
	ConcurrentLimit  uint32
	ConcurrentExpire time.Duration
	NoAnswerLimit    uint32
	NoAnswerWindow   time.Duration // SS_BLACK_LIST_NO_ANSWER_PERIODS
	NoAnswerExpire   time.Duration
	BlockExpire      time.Duration // SS_SIP_DYNAMIC_BLACKLIST_EXPIRE; for manual entries with no expiry
	CrossAccount     bool          // CENTRAL_CROSS_ACCOUNT
	LoginTries       uint32        // SS_MAX_LOGIN_FAILED
	LoginLock        time.Duration // SS_LOGIN_LOCK_TIME
	APIRate          uint32        // API_RATE_LIMIT

	Stir           StirParams
	Blocking       Blocking
	CallerValidity uint32 // CallersAny, CallersValid or CallersRequired
	HomeCountry    uint32 // CALLER_HOME_COUNTRY; 0: none

	Recording     Recording // RECORDING_PERCENT and RECORDING_ANNOUNCEMENT
	RecordingDays uint32
	RecordingMB   uint32 // RECORDING_DISK_LIMIT
	CopiesMB      uint32 // RECORDING_COPIES_DISK_LIMIT
	BackUpAudio   bool   // RECORDING_BACKUP

	TraceDays uint32
	TraceMB   uint32 // TRACE_DISK_LIMIT

	SnapshotEntries uint32
	TrailingLogs    uint32
}

// Rounding returns the default rounding of fees and talk times. A rate table can override it.
func (p *Params) Rounding() billing.Rounding {
	r, err := billing.NewRounding(p.DurationThreshold.Milliseconds(), int64(p.FeePrecision), p.FeeRounding)
	if err != nil {
		panic("fsm: parameters: " + err.Error()) // Parse rejects any value that NewRounding would reject
	}
	r.Unit = p.FeeUnit
	return r
}

// These values of Params.ReplaceBindings say what happens when a second device registers for a phone: it replaces the
// first device, or both stay registered. With the value 0, the second device is rejected.
const (
	EvictDevice    = 1
	SeveralDevices = 2
)
