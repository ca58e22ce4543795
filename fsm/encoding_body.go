package fsm

import "tandem/cluster/wire"

// commands holds, for each kind of command, its name, a constructor for an empty body and whether it is administrative.
var commands = [...]struct {
	name           string
	empty          func() content
	administrative bool
}{
	KindStartCall:            {"StartCall", empty[StartCall], false},
	KindProgress:             {"Progress", empty[Progress], false},
	KindAnswerCall:           {"AnswerCall", empty[AnswerCall], false},
	KindExtendCall:           {"ExtendCall", empty[ExtendCall], false},
	KindEndCall:              {"EndCall", empty[EndCall], false},
	KindBeat:                 {"Beat", empty[Beat], false},
	KindRefused:              {"Refused", empty[Refused], false},
	KindGatewayHealth:        {"GatewayHealth", empty[GatewayHealth], false},
	KindPut:                  {"Put", empty[Put], true},
	KindDelete:               {"Delete", empty[Delete], true},
	KindTopUp:                {"TopUp", empty[TopUp], true},
	KindImportRates:          {"ImportRates", empty[ImportRates], true},
	KindActivateRates:        {"ActivateRates", empty[ActivateRates], true},
	KindSetParameter:         {"SetParameter", empty[SetParameter], true},
	KindPutBlacklistEntry:    {"PutBlacklistEntry", empty[PutBlacklistEntry], true},
	KindDeleteBlacklistEntry: {"DeleteBlacklistEntry", empty[DeleteBlacklistEntry], true},
	KindNodeUp:               {"NodeUp", empty[NodeUp], false},
	KindNodeDown:             {"NodeDown", empty[NodeDown], false},
	KindRaiseFeatureLevel:    {"RaiseFeatureLevel", empty[RaiseFeatureLevel], true},
	KindTick:                 {"Tick", empty[Tick], false},
	KindHandOver:             {"HandOver", empty[HandOver], false},
	KindSetDrain:             {"SetDrain", empty[SetDrain], true},
	KindRemoveMember:         {"RemoveMember", empty[RemoveMember], true},
	KindUpdateLegs:           {"UpdateLegs", empty[UpdateLegs], false},
	KindAdvanceSink:          {"AdvanceSink", empty[AdvanceSink], false},
	KindSeekSink:             {"SeekSink", empty[SeekSink], true},
	KindForgetDays:           {"ForgetDays", empty[ForgetDays], true},
	KindChargeExternal:       {"ChargeExternal", empty[ChargeExternal], true},
	KindBuyPackage:           {"BuyPackage", empty[BuyPackage], true},
	KindPutBinding:           {"PutBinding", empty[PutBinding], false},
	KindDropBinding:          {"DropBinding", empty[DropBinding], false},
	KindRegistered:           {"Registered", empty[Registered], false},
	KindAdmitMember:          {"AdmitMember", empty[AdmitMember], true},
	KindSetRate:              {"SetRate", empty[SetRate], true},
	KindRollbackRates:        {"RollbackRates", empty[RollbackRates], true},
	KindDivertCall:           {"DivertCall", empty[DivertCall], false},
	KindOriginate:            {"Originate", empty[Originate], true},
	KindTransferCall:         {"TransferCall", empty[TransferCall], true},
	KindPlay:                 {"Play", empty[Play], true},
	KindReseal:               {"Reseal", empty[Reseal], false},
	KindChange:               {"Change", empty[Change], true},
	KindSeizeGateway:         {"SeizeGateway", empty[SeizeGateway], false},
	KindClearIncidents:       {"ClearIncidents", empty[ClearIncidents], true},
	KindImportNumbers:        {"ImportNumbers", empty[ImportNumbers], true},
	KindActivateNumbers:      {"ActivateNumbers", empty[ActivateNumbers], true},
	KindCompare:              {"Compare", empty[Compare], true},
	KindSignIn:               {"SignIn", empty[SignIn], true},
	KindTouchSession:         {"TouchSession", empty[TouchSession], true},
	KindEndSession:           {"EndSession", empty[EndSession], true},
	KindEnrolTOTP:            {"EnrolTOTP", empty[EnrolTOTP], true},
	KindUnlockUser:           {"UnlockUser", empty[UnlockUser], true},
	KindInstallAlarmRules:    {"InstallAlarmRules", empty[InstallAlarmRules], false},
	KindReportSymptoms:       {"ReportSymptoms", empty[ReportSymptoms], false},
	KindSetAlarm:             {"SetAlarm", empty[SetAlarm], true},
	KindRaiseAlarm:           {"RaiseAlarm", empty[RaiseAlarm], true},
	KindDeliver:              {"Deliver", empty[Deliver], false},
	KindRedeliver:            {"Redeliver", empty[Redeliver], true},
	KindBackupTaken:          {"BackupTaken", empty[BackupTaken], false},
	KindAdvanceMailing:       {"AdvanceMailing", empty[AdvanceMailing], false},
}

func empty[T any, P interface {
	*T
	content
}]() content {
	return P(new(T))
}

// lastKind is the newest kind of command that this binary knows.
const lastKind = Kind(len(commands) - 1)

func (k Kind) known() bool { return k != 0 && k <= lastKind }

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

// newBody returns an empty body of a kind, or nil for a kind that this binary does not know.
func newBody(k Kind) content {
	if !k.known() {
		return nil
	}
	return commands[k].empty()
}

// fielder is a record that has a wire encoding. Its fields method both encodes and decodes it. A field that the method
// omits is lost in the log, so a test fills every exported field and fails if one does not survive a round trip.
type fielder interface{ fields(c *wire.Codec) }

// content is a command body that this package can encode. Bodies are always pointers.
type content interface {
	Body
	fielder
}

// Kind returns [KindStartCall].
func (*StartCall) Kind() Kind { return KindStartCall }

// Kind returns [KindProgress].
func (*Progress) Kind() Kind { return KindProgress }

// Kind returns [KindAnswerCall].
func (*AnswerCall) Kind() Kind { return KindAnswerCall }

// Kind returns [KindExtendCall].
func (*ExtendCall) Kind() Kind { return KindExtendCall }

// Kind returns [KindEndCall].
func (*EndCall) Kind() Kind { return KindEndCall }

// Kind returns [KindBeat].
func (*Beat) Kind() Kind { return KindBeat }

// Kind returns [KindRefused].
func (*Refused) Kind() Kind { return KindRefused }

// Kind returns [KindRegistered].
func (*Registered) Kind() Kind { return KindRegistered }

// Kind returns [KindSetRate].
func (*SetRate) Kind() Kind { return KindSetRate }

// Kind returns [KindRollbackRates].
func (*RollbackRates) Kind() Kind { return KindRollbackRates }

// Kind returns [KindGatewayHealth].
func (*GatewayHealth) Kind() Kind { return KindGatewayHealth }

// Kind returns [KindTopUp].
func (*TopUp) Kind() Kind { return KindTopUp }

// Kind returns [KindImportRates].
func (*ImportRates) Kind() Kind { return KindImportRates }

// Kind returns [KindActivateRates].
func (*ActivateRates) Kind() Kind { return KindActivateRates }

// Kind returns [KindSetParameter].
func (*SetParameter) Kind() Kind { return KindSetParameter }

// Kind returns [KindPutBlacklistEntry].
func (*PutBlacklistEntry) Kind() Kind { return KindPutBlacklistEntry }

// Kind returns [KindDeleteBlacklistEntry].
func (*DeleteBlacklistEntry) Kind() Kind { return KindDeleteBlacklistEntry }

// Kind returns [KindNodeUp].
func (*NodeUp) Kind() Kind { return KindNodeUp }

// Kind returns [KindNodeDown].
func (*NodeDown) Kind() Kind { return KindNodeDown }

// Kind returns [KindRaiseFeatureLevel].
func (*RaiseFeatureLevel) Kind() Kind { return KindRaiseFeatureLevel }

// Kind returns [KindTick].
func (*Tick) Kind() Kind { return KindTick }

// Kind returns [KindBuyPackage].
func (*BuyPackage) Kind() Kind { return KindBuyPackage }

// Kind returns [KindChange].
func (*Change) Kind() Kind { return KindChange }

// Kind returns [KindCompare].
func (*Compare) Kind() Kind { return KindCompare }
