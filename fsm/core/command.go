package core

import (
	"time"

	"tandem/cluster/wire"
)

// Kind identifies the type of a command in the wire format. Values are never reused.
type Kind uint8

func (k Kind) known() bool { return k != 0 && k <= LastKind }

// String returns the name of the command's type, as transcripts and errors show it.
func (k Kind) String() string {
	if !k.known() {
		return "unknown"
	}
	return commands[k].name
}

// Administrative reports whether commands of this kind are requested by operators, as opposed to the reports that nodes
// make about calls, phones and each other.
func (k Kind) Administrative() bool { return k.known() && commands[k].administrative }

// ChangesSettings reports whether commands of this kind change a record's settings, and therefore its revision.
func (k Kind) ChangesSettings() bool { return k == KindPut || k == KindDelete || k == KindSetParameter }

// The kinds of command.
const (
	KindStartCall Kind = 1 + iota
	KindProgress
	KindAnswerCall
	KindExtendCall
	KindEndCall
	KindBeat
	KindRefused
	KindGatewayHealth
	KindPut
	KindDelete
	KindTopUp
	KindImportRates
	KindActivateRates
	KindSetParameter
	KindPutBlacklistEntry
	KindDeleteBlacklistEntry
	KindNodeUp
	KindNodeDown
	KindRaiseFeatureLevel
	KindTick
	KindHandOver
	KindSetDrain
	KindRemoveMember
	KindUpdateLegs
	KindForgetDays
	KindBuyPackage
	KindPutBinding
	KindDropBinding
	KindRegistered
	KindAdmitMember
	KindSetRate
	KindRollbackRates
	KindDivertCall
	KindReseal
	KindChange
	KindCompare
	KindSeizeGateway
	KindClearIncidents
	KindSignIn
	KindTouchSession
	KindEndSession
	KindEnrolTOTP
	KindUnlockUser
	KindChargeExternal
	KindOriginate
	KindTransferCall
	KindPlay
	KindInstallAlarmRules
	KindReportSymptoms
	KindSetAlarm
	KindRaiseAlarm
	KindDeliver
	KindRedeliver
	KindBackupTaken
	KindImportNumbers
	KindActivateNumbers
	KindAdvanceMailing
	KindAdvanceSink
	KindSeekSink
)

// commands holds the name of each kind of command, and whether operators send it.
var commands = [...]struct {
	name           string
	administrative bool
}{
	KindStartCall:            {"StartCall", false},
	KindProgress:             {"Progress", false},
	KindAnswerCall:           {"AnswerCall", false},
	KindExtendCall:           {"ExtendCall", false},
	KindEndCall:              {"EndCall", false},
	KindBeat:                 {"Beat", false},
	KindRefused:              {"Refused", false},
	KindGatewayHealth:        {"GatewayHealth", false},
	KindPut:                  {"Put", true},
	KindDelete:               {"Delete", true},
	KindTopUp:                {"TopUp", true},
	KindImportRates:          {"ImportRates", true},
	KindActivateRates:        {"ActivateRates", true},
	KindSetParameter:         {"SetParameter", true},
	KindPutBlacklistEntry:    {"PutBlacklistEntry", true},
	KindDeleteBlacklistEntry: {"DeleteBlacklistEntry", true},
	KindNodeUp:               {"NodeUp", false},
	KindNodeDown:             {"NodeDown", false},
	KindRaiseFeatureLevel:    {"RaiseFeatureLevel", true},
	KindTick:                 {"Tick", false},
	KindHandOver:             {"HandOver", false},
	KindSetDrain:             {"SetDrain", true},
	KindRemoveMember:         {"RemoveMember", true},
	KindUpdateLegs:           {"UpdateLegs", false},
	KindAdvanceSink:          {"AdvanceSink", false},
	KindSeekSink:             {"SeekSink", true},
	KindForgetDays:           {"ForgetDays", true},
	KindChargeExternal:       {"ChargeExternal", true},
	KindBuyPackage:           {"BuyPackage", true},
	KindPutBinding:           {"PutBinding", false},
	KindDropBinding:          {"DropBinding", false},
	KindRegistered:           {"Registered", false},
	KindAdmitMember:          {"AdmitMember", true},
	KindSetRate:              {"SetRate", true},
	KindRollbackRates:        {"RollbackRates", true},
	KindDivertCall:           {"DivertCall", false},
	KindOriginate:            {"Originate", true},
	KindTransferCall:         {"TransferCall", true},
	KindPlay:                 {"Play", true},
	KindReseal:               {"Reseal", false},
	KindChange:               {"Change", true},
	KindSeizeGateway:         {"SeizeGateway", false},
	KindClearIncidents:       {"ClearIncidents", true},
	KindImportNumbers:        {"ImportNumbers", true},
	KindActivateNumbers:      {"ActivateNumbers", true},
	KindCompare:              {"Compare", true},
	KindSignIn:               {"SignIn", true},
	KindTouchSession:         {"TouchSession", true},
	KindEndSession:           {"EndSession", true},
	KindEnrolTOTP:            {"EnrolTOTP", true},
	KindUnlockUser:           {"UnlockUser", true},
	KindInstallAlarmRules:    {"InstallAlarmRules", false},
	KindReportSymptoms:       {"ReportSymptoms", false},
	KindSetAlarm:             {"SetAlarm", true},
	KindRaiseAlarm:           {"RaiseAlarm", true},
	KindDeliver:              {"Deliver", false},
	KindRedeliver:            {"Redeliver", true},
	KindBackupTaken:          {"BackupTaken", false},
	KindAdvanceMailing:       {"AdvanceMailing", false},
}

// LastKind is the newest kind of command that this binary knows.
const LastKind = Kind(len(commands) - 1)

// Origin identifies a command by the node that proposes it. It makes commands idempotent per node: a retry or duplicate
// changes nothing and returns the original result.
type Origin struct {
	Node        NodeID
	Incarnation uint64 // increases each time the node's process starts
	Seq         uint64 // starts at 1 in each incarnation, without gaps
	Low         uint64 // lowest Seq still awaiting a result; older results are dropped
}

// Fields implements [Encodable].
func (o *Origin) Fields(c *wire.Codec) {
	wire.Text(c, &o.Node, MaxName)
	c.Uint(&o.Incarnation)
	c.Uint(&o.Seq)
	c.Uint(&o.Low)
}

// Command is one request in the replicated log.
type Command struct {
	Origin   Origin
	Age      time.Duration // monotonic time since the reported event, updated on each retry
	Deadline Time          // rejected as stale if applied after this log time; 0: none
	Key      string        // idempotency key of an API request, as "token/key"; empty for calls
	Body     Body
}

// Body is the content of a command. Each domain package defines the bodies that it applies. Bodies are pointers.
type Body interface {
	// Kind returns the kind of command.
	Kind() Kind
	Encodable
}

// HashBody returns a keyed hash of a command's kind and fields. It uses Env.Hasher, so only Apply may call it.
func (s *Env) HashBody(b Body) Hash {
	b.Fields(s.Hasher.Begin(byte(b.Kind())))
	return s.Hasher.Sum().Hash()
}
