package export

import (
	"reflect"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

// listed names the file of a kind of record that has no settings. The file of an entity is named after the entity.
type listed struct {
	name string
	// key is the field of the record that repeats its key. The value byName means that the record repeats all fields of
	// the key. Otherwise each line has the member "key".
	key string
	doc string
}

const byName = "*"

// recordParameter is the kind of the system parameters, which package core does not export.
const recordParameter = core.RecordWindow + 1

// files lists the exported kinds of records that are not entities. Every such kind must be here or in [leftOut].
var files = map[table.Kind]listed{
	recordParameter:            {"parameters", "", "The system parameters that have been set"},
	core.RecordHouse:           {"house_accounts", "", "Your own ledger accounts, such as cash and revenue"},
	core.RecordRateVersion:     {"rate_versions", "", "The stored versions of each rate table"},
	core.RecordRateChunk:       {"rates", "", "The imported rates of each version, sorted by table, version and prefix"},
	core.RecordRateChange:      {"rate_changes", "", "The rates of a prefix that were changed after the import. Version 0 holds the table's own locks"},
	core.RecordNumberChunk:     {"numbers", "", "The rows of each version of each number table"},
	core.RecordBlacklistEntry:  {"blacklist", byName, "The blocked numbers and addresses"},
	core.RecordDay:             {"days", "Day", "The range of CDRs and transfers of each day"},
	core.RecordPurchase:        {"purchases", byName, "The packages that accounts hold. Their balance is in seconds"},
	core.RecordAudited:         {"recent_changes", "Seq", "The newest part of the audit trail, which the history also has"},
	core.RecordRevision:        {"revisions", "", "The number of the last change of each object"},
	core.RecordPayment:         {"payments", "Number", "The payments and adjustments"},
	core.RecordIncident:        {"fraud_incidents", byName, "The fraud rules that have been triggered"},
	core.RecordExternal:        {"external_charges", "", "Recent charges for calls of other systems, kept to reject repetitions"},
	core.RecordSymptom:         {"symptoms", byName, "The problems from which alarms are raised"},
	core.RecordAlarm:           {"alarms", "", "The current alarms"},
	core.RecordAlarmEvent:      {"alarm_events", "Seq", "The history of the alarms"},
	core.RecordDelivery:        {"alarm_deliveries", "ID", "The notifications that wait for delivery"},
	core.RecordAlarmTotals:     {"alarm_totals", "", "The counters of alarms and notifications"},
	core.RecordVoicemail:       {"voicemail", "Call", "The voice messages that have not been mailed. Their audio is encrypted"},
	core.RecordCard:            {"cards", byName, "The calling cards"},
	core.RecordInvoiceCustomer: {"invoice_customers", "", "The billing period, open invoices and unallocated money of each customer"},
	core.RecordInvoiceCharge:   {"invoice_charges", "", "The charges that wait for an invoice"},
	core.RecordInvoice:         {"invoices", "ID", "The invoices and credit notes"},
	core.RecordInvoiceSeries:   {"invoice_series", "", "The last used number of each series"},
	core.RecordInvoiceMail:     {"invoice_mails", "", "The invoices and reminders that wait to be mailed"},
	core.RecordInvoiceZone:     {"invoice_zones", "Name", "The UTC offsets of the time zones that accounts use"},
	core.RecordOnlinePayment:   {"online_payments", "Number", "The payments through payment providers"},
	core.RecordSegment:         {"segments", byName, "The sealed files of the history"},
	core.RecordHistoryOrder:    {"history_orders", "", "The purges and erasures that have not finished"},
	core.RecordErasure:         {"erasures", "", "The customers that have been erased"},
	core.RecordRatingRun:       {"rating_runs", "ID", "The runs that rate past calls again"},
	core.RecordDeletedDID:      {"deleted_dids", "", "The rent that was paid in advance for deleted DIDs"},
	core.RecordFontPart:        {"fonts/", "", "The uploaded font files"},
}

// The reasons for leaving out a kind of record or a field.
const (
	ofCalls   = "It belongs to calls in progress, which stay on the source cluster"
	ofNodes   = "It belongs to the nodes of the source cluster"
	ofSignIn  = "Devices register and users sign in again"
	ofTraffic = "It counts recent traffic, and starts again from zero"
	ofStorage = "It describes what the source cluster has stored in a bucket"
	computed  = "The import computes it"
)

// leftOut lists the kinds of records that are not exported.
var leftOut = map[table.Kind]struct{ what, why string }{
	core.RecordCall:          {"calls in progress", ofCalls},
	core.RecordEnded:         {"calls that have just ended", "Their CDRs and charges are exported"},
	core.RecordOpenLeg:       {"cancelled legs that may still be answered", ofCalls},
	core.RecordHangUp:        {"pending hang-ups", ofCalls},
	core.RecordCallback:      {"callbacks that are about to start", ofCalls},
	core.RecordMember:        {"nodes", ofNodes},
	core.RecordAddress:       {"service addresses", "They come from the configuration files of the new nodes"},
	core.RecordResult:        {"results of the nodes' commands", ofNodes},
	core.RecordFailure:       {"suspended work after internal errors", ofNodes},
	core.RecordAdminKey:      {"idempotency keys of recent requests", "Payments keep their own keys and references"},
	core.RecordBinding:       {"registrations", ofSignIn},
	core.RecordWindow:        {"call counts of the dynamic blacklist", ofTraffic},
	core.RecordSketchPage:    {"approximate call counts of the dynamic blacklist", ofTraffic},
	core.RecordActivity:      {"call counts of fraud rules", ofTraffic},
	core.RecordMeter:         {"quality measurements of gateways", ofTraffic},
	core.RecordAttempts:      {"counts of wrong PINs", ofTraffic},
	core.RecordUsedSignature: {"recently seen STIR/SHAKEN signatures", ofTraffic},
}

// omitted lists the fields that are not exported, and why. A name without a type applies to all types.
var omitted = map[string]string{
	"billing.Balance.Reserved": ofCalls, "Live": ofCalls, "LiveIn": ofCalls, "LiveOut": ofCalls, "headers.Settings.Pinned": ofCalls,
	"SecondWindow": ofTraffic, "SecondCalls": ofTraffic, "SecondSources": ofTraffic,

	"directory.MappingGateway.Binding": ofSignIn, "directory.RoutingGateway.Binding": ofSignIn, "directory.RoutingGateway.Registration": ofSignIn,
	"directory.Phone.Credentials": ofSignIn, "access.User.Sessions": ofSignIn, "access.User.Reset": ofSignIn,

	"exports.SinkProgress.Runner": ofNodes, "core.Header.Removals": ofNodes, "core.Header.Voters": ofNodes, "core.Header.Awaited": ofNodes,
	"core.Standing.Yielded": ofNodes, "core.Standing.Overruled": ofNodes,

	"exports.SinkProgress.Restorable": ofStorage, "history.Segment.Folder": ofStorage, "history.Segment.Former": ofStorage,

	"core.Header.HashKey": computed, "core.Header.At": computed, "core.Header.Level": computed,
	"rates.rateVersion.Chunks": computed, "rates.rateVersion.Last": computed, "lists.NumberVersion.Summary": computed,
}

// secretFields lists the fields that are exported only encrypted. Secret settings that hold one value need no entry.
var secretFields = map[string]bool{
	"directory.Digests.SHA256": true, "directory.Digests.MD5": true, "directory.Digests.Password": true, "directory.Secret.HA1": true,
	"access.User.TOTP": true, "cards.Card.PIN": true, "certificates.Issued.Key": true, "voicemail.Message.Keys": true,
}

// auditValues lists the fields of the audit trail that can repeat a secret, such as a URL that was set at feature level 1.
// They are exported only encrypted, but a history in JSON Lines can also have them in Base64.
var auditValues = map[string]bool{"access.Audited.Before": true, "access.Audited.After": true}

// fieldName returns the name of a struct's field as the tables above list it.
func fieldName(of reflect.Type, f reflect.StructField) string { return of.String() + "." + f.Name }
