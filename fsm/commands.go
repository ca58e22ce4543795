package fsm

import (
	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/certificates"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fraud"
	"tandem/fsm/history"
	"tandem/fsm/invoices"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/rating"
	"tandem/fsm/voicemail"
)

// Compare makes all replicas hash their state at this log entry, without waiting for the next regular comparison.
// Result.Index is the index of the entry.
type Compare struct{}

// Kind returns [core.KindCompare].
func (*Compare) Kind() core.Kind { return core.KindCompare }

// Fields implements [core.Encodable].
func (b *Compare) Fields(c *wire.Codec) { c.Extra().End() }

// Tick advances log time when there are no other commands.
type Tick struct{}

// Kind returns [core.KindTick].
func (*Tick) Kind() core.Kind { return core.KindTick }

// Fields implements [core.Encodable].
func (b *Tick) Fields(c *wire.Codec) { c.Extra().End() }

// bodies holds, for each kind of command, a function that creates an empty command body.
var bodies = [core.LastKind + 1]func() core.Body{
	core.KindStartCall:            empty[calls.StartCall],
	core.KindProgress:             empty[calls.Progress],
	core.KindAnswerCall:           empty[calls.AnswerCall],
	core.KindExtendCall:           empty[calls.ExtendCall],
	core.KindEndCall:              empty[calls.EndCall],
	core.KindBeat:                 empty[calls.Beat],
	core.KindRefused:              empty[calls.Refused],
	core.KindGatewayHealth:        empty[directory.GatewayHealth],
	core.KindPut:                  empty[Put],
	core.KindDelete:               empty[Delete],
	core.KindTopUp:                empty[ledger.TopUp],
	core.KindImportRates:          empty[rates.ImportRates],
	core.KindActivateRates:        empty[rates.ActivateRates],
	core.KindSetParameter:         empty[core.SetParameter],
	core.KindPutBlacklistEntry:    empty[fraud.PutBlacklistEntry],
	core.KindDeleteBlacklistEntry: empty[fraud.DeleteBlacklistEntry],
	core.KindNodeUp:               empty[members.NodeUp],
	core.KindChangeVoters:         empty[members.ChangeVoters],
	core.KindNodeDown:             empty[members.NodeDown],
	core.KindRaiseFeatureLevel:    empty[RaiseFeatureLevel],
	core.KindTick:                 empty[Tick],
	core.KindHandOver:             empty[members.HandOver],
	core.KindSetDrain:             empty[members.SetDrain],
	core.KindRemoveMember:         empty[members.RemoveMember],
	core.KindUpdateLegs:           empty[calls.UpdateLegs],
	core.KindAdvanceSink:          empty[exports.AdvanceSink],
	core.KindListen:               empty[access.Listen],
	core.KindSeekSink:             empty[exports.SeekSink],
	core.KindPurgeCDRs:            empty[history.PurgeCDRs],
	core.KindPutSegment:           empty[history.PutSegment],
	core.KindFinishOrder:          empty[history.FinishOrder],
	core.KindSealHistory:          empty[history.SealHistory],
	core.KindEraseCustomer:        empty[history.EraseCustomer],
	core.KindAbandonSegment:       empty[history.AbandonSegment],
	core.KindForgetDays:           empty[ledger.ForgetDays],
	core.KindChargeExternal:       empty[calls.ChargeExternal],
	core.KindBuyPackage:           empty[ledger.BuyPackage],
	core.KindPutBinding:           empty[directory.PutBinding],
	core.KindSetCredential:        empty[directory.SetCredential],
	core.KindDropBinding:          empty[directory.DropBinding],
	core.KindBindGateway:          empty[directory.BindGateway],
	core.KindStartPayment:         empty[checkout.Start],
	core.KindPaymentNotice:        empty[checkout.Notice],
	core.KindAssignPayment:        empty[checkout.Assign],
	core.KindOrdered:              empty[certificates.Ordered],
	core.KindRegistered:           empty[directory.Registered],
	core.KindAdvanceTime:          empty[AdvanceTime],
	core.KindBeginBranch:          empty[BeginBranch],
	core.KindStandDown:            empty[StandDown],
	core.KindResumeDuties:         empty[ResumeDuties],
	core.KindAdoptCall:            empty[calls.AdoptCall],
	core.KindStartRating:          empty[rating.Start],
	core.KindSteerRating:          empty[rating.Steer],
	core.KindBookRating:           empty[rating.Book],
	core.KindSetHome:              empty[members.SetHome],
	core.KindAdmitMember:          empty[members.AdmitMember],
	core.KindSetRate:              empty[rates.SetRate],
	core.KindRollbackRates:        empty[rates.RollbackRates],
	core.KindReferCall:            empty[calls.ReferCall],
	core.KindRecordVoicemail:      empty[voicemail.Record],
	core.KindMailVoicemail:        empty[voicemail.Mail],
	core.KindDivertCall:           empty[calls.DivertCall],
	core.KindOriginate:            empty[calls.Originate],
	core.KindTransferCall:         empty[calls.TransferCall],
	core.KindContinueMenu:         empty[ivr.Continue],
	core.KindGenerateCards:        empty[cards.Generate],
	core.KindSetCardStatus:        empty[cards.SetStatus],
	core.KindRedeemCard:           empty[cards.Redeem],
	core.KindOrderDID:             empty[dids.Order],
	core.KindImportDIDs:           empty[dids.Import],
	core.KindPlay:                 empty[calls.Play],
	core.KindReseal:               empty[Reseal],
	core.KindChange:               empty[Change],
	core.KindAbandonRoute:         empty[calls.AbandonRoute],
	core.KindAcknowledgeAnswer:    empty[calls.AcknowledgeAnswer],
	core.KindReport:               empty[calls.Report],
	core.KindSeizeGateway:         empty[calls.SeizeGateway],
	core.KindClearIncidents:       empty[fraud.ClearIncidents],
	core.KindImportNumbers:        empty[lists.ImportNumbers],
	core.KindActivateNumbers:      empty[lists.ActivateNumbers],
	core.KindCompare:              empty[Compare],
	core.KindSignIn:               empty[access.SignIn],
	core.KindSingleSignOn:         empty[access.SingleSignOn],
	core.KindTouchSession:         empty[access.TouchSession],
	core.KindEndSession:           empty[access.EndSession],
	core.KindEnrolTOTP:            empty[access.EnrolTOTP],
	core.KindUnlockUser:           empty[access.UnlockUser],
	core.KindRequestReset:         empty[access.RequestReset],
	core.KindResetPassword:        empty[access.ResetPassword],
	core.KindInstallAlarmRules:    empty[alarms.InstallAlarmRules],
	core.KindReportSymptoms:       empty[alarms.ReportSymptoms],
	core.KindSetAlarm:             empty[alarms.SetAlarm],
	core.KindRaiseAlarm:           empty[alarms.RaiseAlarm],
	core.KindDeliver:              empty[alarms.Deliver],
	core.KindRedeliver:            empty[alarms.Redeliver],
	core.KindBackupTaken:          empty[alarms.BackupTaken],
	core.KindMailBalance:          empty[ledger.MailBalance],
	core.KindAdvanceMailing:       empty[exports.AdvanceMailing],
	core.KindSetInvoiceNumbers:    empty[invoices.SetNumbers],
	core.KindIssueInvoice:         empty[invoices.Issue],
	core.KindCreditInvoice:        empty[invoices.Credit],
	core.KindSendInvoice:          empty[invoices.Send],
	core.KindAdvanceInvoiceMail:   empty[invoices.AdvanceMail],
}

func empty[T any, P interface {
	*T
	core.Body
}]() core.Body {
	return P(new(T))
}

// newBody returns an empty body of a kind, or nil for a kind that this binary does not know.
func newBody(k core.Kind) core.Body {
	if k > core.LastKind || bodies[k] == nil {
		return nil
	}
	return bodies[k]()
}
