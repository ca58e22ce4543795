package core

import (
	"time"

	"tandem/cluster/wire"
)

// Kind identifies the type of a command in the wire format. Values are never reused.
type Kind uint8

func (k Kind) known() bool { return k != 0 && k <= LastKind }

// String returns the name of the command type, as shown in test transcripts and error messages.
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
	KindAdvanceTime
	KindSetHome
	KindPurgeCDRs
	KindRequestReset
	KindResetPassword
	KindListen
	KindReferCall
	KindRecordVoicemail
	KindMailVoicemail
	KindContinueMenu
	KindGenerateCards
	KindSetCardStatus
	KindRedeemCard
	KindChangeVoters
	KindBindGateway
	KindOrdered
	KindIssueInvoice
	KindCreditInvoice
	KindSendInvoice
	KindAdvanceInvoiceMail
	KindStartPayment
	KindPaymentNotice
	KindAssignPayment
	KindOrderDID
	KindImportDIDs
	KindMailBalance
	KindAbandonRoute
	KindPutSegment
	KindFinishOrder
	KindSealHistory
	KindEraseCustomer
	KindAbandonSegment
	KindSetInvoiceNumbers
	KindSingleSignOn
	KindAcknowledgeAnswer
	KindBeginBranch
	KindStandDown
	KindResumeDuties
	KindAdoptCall
	KindReport
	KindStartRating
	KindSteerRating
	KindBookRating
	KindSetCredential
)

// commands holds the name of each kind of command, and whether operators send it.
var commands = [...]struct {
	name           string
	administrative bool
	level          uint16 // the feature level that introduced the kind
}{
	KindStartCall:            {"StartCall", false, 1},
	KindProgress:             {"Progress", false, 1},
	KindAnswerCall:           {"AnswerCall", false, 1},
	KindExtendCall:           {"ExtendCall", false, 1},
	KindEndCall:              {"EndCall", false, 1},
	KindBeat:                 {"Beat", false, 1},
	KindRefused:              {"Refused", false, 1},
	KindGatewayHealth:        {"GatewayHealth", false, 1},
	KindPut:                  {"Put", true, 1},
	KindDelete:               {"Delete", true, 1},
	KindTopUp:                {"TopUp", true, 1},
	KindImportRates:          {"ImportRates", true, 1},
	KindActivateRates:        {"ActivateRates", true, 1},
	KindSetParameter:         {"SetParameter", true, 1},
	KindPutBlacklistEntry:    {"PutBlacklistEntry", true, 1},
	KindDeleteBlacklistEntry: {"DeleteBlacklistEntry", true, 1},
	KindNodeUp:               {"NodeUp", false, 1},
	KindBeginBranch:          {"BeginBranch", false, 2},
	KindStandDown:            {"StandDown", false, 2},
	KindResumeDuties:         {"ResumeDuties", true, 2},
	KindAdoptCall:            {"AdoptCall", true, 2},
	KindChangeVoters:         {"ChangeVoters", false, 1},
	KindNodeDown:             {"NodeDown", false, 1},
	KindRaiseFeatureLevel:    {"RaiseFeatureLevel", true, 1},
	KindTick:                 {"Tick", false, 1},
	KindHandOver:             {"HandOver", false, 1},
	KindSetDrain:             {"SetDrain", true, 1},
	KindRemoveMember:         {"RemoveMember", true, 1},
	KindUpdateLegs:           {"UpdateLegs", false, 1},
	KindAdvanceSink:          {"AdvanceSink", false, 1},
	KindSeekSink:             {"SeekSink", true, 1},
	KindForgetDays:           {"ForgetDays", true, 1},
	KindChargeExternal:       {"ChargeExternal", true, 1},
	KindBuyPackage:           {"BuyPackage", true, 1},
	KindPutBinding:           {"PutBinding", false, 1},
	KindDropBinding:          {"DropBinding", false, 1},
	KindSetCredential:        {"SetCredential", true, 2},
	KindBindGateway:          {"BindGateway", false, 1},
	KindStartPayment:         {"StartPayment", false, 1},
	KindPaymentNotice:        {"PaymentNotice", false, 1},
	KindAssignPayment:        {"AssignPayment", true, 1},
	KindOrdered:              {"Ordered", false, 1},
	KindRegistered:           {"Registered", false, 1},
	KindAdmitMember:          {"AdmitMember", true, 1},
	KindSetRate:              {"SetRate", true, 1},
	KindRollbackRates:        {"RollbackRates", true, 1},
	KindReferCall:            {"ReferCall", false, 1},
	KindRecordVoicemail:      {"RecordVoicemail", false, 1},
	KindMailVoicemail:        {"MailVoicemail", false, 1},
	KindDivertCall:           {"DivertCall", false, 1},
	KindOriginate:            {"Originate", true, 1},
	KindTransferCall:         {"TransferCall", true, 1},
	KindContinueMenu:         {"ContinueMenu", false, 1},
	KindGenerateCards:        {"GenerateCards", true, 1},
	KindSetCardStatus:        {"SetCardStatus", true, 1},
	KindRedeemCard:           {"RedeemCard", true, 1},
	KindPlay:                 {"Play", true, 1},
	KindReseal:               {"Reseal", false, 1},
	KindChange:               {"Change", true, 1},
	KindSeizeGateway:         {"SeizeGateway", false, 1},
	KindClearIncidents:       {"ClearIncidents", true, 1},
	KindImportNumbers:        {"ImportNumbers", true, 1},
	KindActivateNumbers:      {"ActivateNumbers", true, 1},
	KindCompare:              {"Compare", true, 1},
	KindSignIn:               {"SignIn", true, 1},
	KindSingleSignOn:         {"SingleSignOn", true, 1},
	KindTouchSession:         {"TouchSession", true, 1},
	KindEndSession:           {"EndSession", true, 1},
	KindEnrolTOTP:            {"EnrolTOTP", true, 1},
	KindUnlockUser:           {"UnlockUser", true, 1},
	KindRequestReset:         {"RequestReset", true, 1},
	KindResetPassword:        {"ResetPassword", true, 1},
	KindListen:               {"Listen", true, 1},
	KindInstallAlarmRules:    {"InstallAlarmRules", false, 1},
	KindReportSymptoms:       {"ReportSymptoms", false, 1},
	KindSetAlarm:             {"SetAlarm", true, 1},
	KindRaiseAlarm:           {"RaiseAlarm", true, 1},
	KindDeliver:              {"Deliver", false, 1},
	KindRedeliver:            {"Redeliver", true, 1},
	KindBackupTaken:          {"BackupTaken", false, 1},
	KindAdvanceTime:          {"AdvanceTime", true, 1},
	KindSetHome:              {"SetHome", true, 1},
	KindPurgeCDRs:            {"PurgeCDRs", true, 1},
	KindPutSegment:           {"PutSegment", false, 1},
	KindFinishOrder:          {"FinishOrder", false, 1},
	KindSealHistory:          {"SealHistory", true, 1},
	KindEraseCustomer:        {"EraseCustomer", true, 1},
	KindAbandonSegment:       {"AbandonSegment", true, 1},
	KindAdvanceMailing:       {"AdvanceMailing", false, 1},
	KindSetInvoiceNumbers:    {"SetInvoiceNumbers", true, 1},
	KindIssueInvoice:         {"IssueInvoice", true, 1},
	KindCreditInvoice:        {"CreditInvoice", true, 1},
	KindSendInvoice:          {"SendInvoice", true, 1},
	KindAdvanceInvoiceMail:   {"AdvanceInvoiceMail", false, 1},
	KindOrderDID:             {"OrderDID", true, 1},
	KindImportDIDs:           {"ImportDIDs", true, 1},
	KindMailBalance:          {"MailBalance", false, 1},
	KindAbandonRoute:         {"AbandonRoute", false, 1},
	KindAcknowledgeAnswer:    {"AcknowledgeAnswer", false, 1},
	KindReport:               {"Report", false, 2},
	KindStartRating:          {"StartRating", true, 2},
	KindSteerRating:          {"SteerRating", true, 2},
	KindBookRating:           {"BookRating", false, 2},
}

// LastKind is the newest kind of command that this binary knows.
const LastKind = Kind(len(commands) - 1)

// Origin identifies a command by the node that proposes it and a sequence number. This makes commands idempotent: a
// retry or duplicate changes nothing and returns the original result.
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

// Body is the type-specific content of a command. Each package of the state machine defines the bodies of the commands
// that it applies. A Body is always a pointer.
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

// Level returns the feature level that introduced this kind of command, or 0 for an unknown kind. A command must not be
// written to the log until the cluster has reached that level, because some nodes might be unable to decode it.
func (k Kind) Level() uint16 {
	if !k.known() {
		return 0
	}
	return commands[k].level
}
