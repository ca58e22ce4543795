package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
)

// SubjectKind is the kind of object that a change applies to.
type SubjectKind uint8

// The kinds of subjects.
const (
	SubjectAccount SubjectKind = 1 + iota
	SubjectMapping
	SubjectRouting
	SubjectPhone
	SubjectRateTable
	SubjectNumberList
	SubjectPackage
	SubjectToken
	SubjectParameter
	SubjectBlacklistEntry
	SubjectNode
	SubjectCluster
	SubjectCall
	SubjectCalendar
	SubjectNumberGroup
	SubjectGatewayGroup
	SubjectTimeRule
	SubjectExchangeRate
	SubjectFraudRule
	SubjectNetworkList
	SubjectUser
	SubjectSubscription
	SubjectSound
	SubjectChannel
	SubjectAlarmRule
	SubjectAlarm
	SubjectNumberTable
	SubjectArea
	SubjectLookup
	SubjectLetterhead
	SubjectReportSchedule
	SubjectSink
	SubjectRole
	SubjectMenu
	SubjectAccessNumber
	SubjectCardBatch
	SubjectBoundNumber
	SubjectCertificate
	SubjectDomain
	SubjectHeaderRule
	SubjectSigningKey
	SubjectTrustList
	SubjectPaymentProvider
	SubjectDID
	SubjectIdentityProvider
	SubjectFont
	SubjectKinds // one more than the last kind
)

// subjectNames holds the name of each kind of subject, as used in messages and in references between records.
var subjectNames = [SubjectKinds]string{
	SubjectAccount:          "account",
	SubjectMapping:          "mapping gateway",
	SubjectRouting:          "routing gateway",
	SubjectPhone:            "phone",
	SubjectRateTable:        "rate table",
	SubjectNumberList:       "number list",
	SubjectPackage:          "package",
	SubjectToken:            "token",
	SubjectParameter:        "parameter",
	SubjectBlacklistEntry:   "blocked number",
	SubjectNode:             "node",
	SubjectCluster:          "cluster",
	SubjectCall:             "call",
	SubjectCalendar:         "calendar",
	SubjectNumberGroup:      "number group",
	SubjectGatewayGroup:     "gateway group",
	SubjectTimeRule:         "time rule",
	SubjectExchangeRate:     "exchange rate",
	SubjectFraudRule:        "fraud rule",
	SubjectNetworkList:      "network list",
	SubjectUser:             "user",
	SubjectSubscription:     "subscription",
	SubjectSound:            "sound",
	SubjectChannel:          "channel",
	SubjectAlarmRule:        "alarm rule",
	SubjectAlarm:            "alarm",
	SubjectNumberTable:      "number table",
	SubjectArea:             "area",
	SubjectLookup:           "lookup",
	SubjectLetterhead:       "letterhead",
	SubjectReportSchedule:   "report schedule",
	SubjectSink:             "sink",
	SubjectRole:             "role",
	SubjectMenu:             "menu",
	SubjectAccessNumber:     "access number",
	SubjectCardBatch:        "card batch",
	SubjectBoundNumber:      "bound number",
	SubjectPaymentProvider:  "payment provider",
	SubjectIdentityProvider: "identity provider",
	SubjectCertificate:      "certificate",
	SubjectDomain:           "domain",
	SubjectHeaderRule:       "header rule",
	SubjectSigningKey:       "signing key",
	SubjectTrustList:        "trust list",
	SubjectDID:              "DID",
	SubjectFont:             "font",
}

// String returns the name of the kind, such as "rate table".
func (k SubjectKind) String() string { return EnumName(subjectNames[:], int(k)) }

// SubjectKindNamed returns the kind that has the given name, or 0.
func SubjectKindNamed(name string) SubjectKind {
	return SubjectKind(max(slices.Index(subjectNames[:], name), 0))
}

// Subject identifies the object that a change applies to.
type Subject struct {
	Kind SubjectKind
	ID   string
}

// String returns the kind and the quoted ID, as in: account "acme".
func (s Subject) String() string { return fmt.Sprintf("%s %q", s.Kind, s.ID) }

// Compare orders subjects by kind and then by ID.
func (s Subject) Compare(o Subject) int {
	return cmp.Or(cmp.Compare(s.Kind, o.Kind), strings.Compare(s.ID, o.ID))
}

// Fields implements [Encodable].
func (s *Subject) Fields(c *wire.Codec) {
	wire.Enum(c, &s.Kind, SubjectKinds-1)
	WireRaw(c, &s.ID)
}

// HasContents reports whether the deletion of an entity cannot be undone by restoring its settings. A rate table or number
// table would come back empty. A subscription would charge its fee again. An export sink would not know which CDRs it
// had already delivered.
func (k SubjectKind) HasContents() bool {
	return k == SubjectRateTable || k == SubjectNumberTable || k == SubjectSubscription || k == SubjectSink
}
