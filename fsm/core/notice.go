package core

import (
	"slices"
	"strings"
	"time"

	"tandem/billing"
)

// NoticeType identifies a kind of notice. It has the form "topic.event", such as "call.started".
type NoticeType string

// The notice types. In addition, each alarms.AlarmChange has a type that consists of "alarm." and the name of the
// change.
const (
	NoticeCallStarted  NoticeType = "call.started"
	NoticeCallRinging  NoticeType = "call.ringing"
	NoticeCallAnswered NoticeType = "call.answered"
	NoticeCallEnded    NoticeType = "call.ended"      // also sent for a rejected call, which never started
	NoticeDTMF         NoticeType = "call.dtmf"       // a caller has pressed a key in a voice menu
	NoticeBalance      NoticeType = "balance.changed" // a balance changed for a reason other than a call
	NoticeCharge       NoticeType = "charge.booked"   // a call has changed a balance
	NoticePhoneOnline  NoticeType = "phone.online"
	NoticePhoneOffline NoticeType = "phone.offline"

	NoticeInvoiceIssued   NoticeType = "invoice.issued"
	NoticeInvoiceCredited NoticeType = "invoice.credited" // a credit note was issued
	NoticeInvoiceSettled  NoticeType = "invoice.settled"  // nothing remains to be paid
	NoticeInvoiceReopened NoticeType = "invoice.reopened" // a payment of a settled invoice was returned
	NoticeDIDAssigned     NoticeType = "did.assigned"
	NoticeDIDRouted       NoticeType = "did.routed" // the target or the fallback has changed
	NoticeDIDReleased     NoticeType = "did.released"
)

// Topics returns the topics that subscribers can choose from.
func Topics() []string {
	return []string{"call", "balance", "charge", "phone", "alarm", "invoice", "did"}
}

// Topic returns the topic of the notice type, which is one of [Topics].
func (t NoticeType) Topic() string {
	topic, _, _ := strings.Cut(string(t), ".")
	return topic
}

// Notice is an output of Apply that external systems can subscribe to, whereas an [Event] is for the nodes themselves.
// Notices are identical on all replicas and are not part of the state.
type Notice struct {
	Type                           NoticeType
	Account                        string
	Subject                        string // phone number, DID, invoice number, step of a menu, or the subject of an alarm
	Key                            string // the DTMF key that was pressed
	Reason                         string // end reason, kind of transfer, or text of an alarm
	Call                           CallID
	Caller, Callee                 string
	MappingGateway, RoutingGateway string
	CDR                            uint64 // serial number
	Duration                       time.Duration
	Amount, Balance                billing.Amount
	Currency                       string
	Alarm                          uint64
	Severity                       Severity
}

// Severity says how urgent an alarm is.
type Severity uint8

// String returns the severity's name.
func (v Severity) String() string { return EnumName(SeverityNames, int(v)) }

// The severities of ITU-T X.733, most severe first.
const (
	Critical Severity = 1 + iota // calls or money are affected, or will be at the next failure: act now
	Major                        // service is degraded: act within hours
	Minor                        // act today
	Warning                      // nothing is affected yet: act within days
)

// SeverityNames holds the names of the severities, indexed by [Severity]. It must not be modified.
var SeverityNames = []string{"", "critical", "major", "minor", "warning"}

// SeverityNamed returns the severity with the given name, or 0 if the name is unknown.
func SeverityNamed(name string) Severity { return Severity(max(slices.Index(SeverityNames, name), 0)) }
