package fsm

import (
	"cmp"
	"fmt"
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
	subjectKinds // one more than the last kind
)

// String returns the kind's name.
func (k SubjectKind) String() string {
	if e := k.Entity(); e != nil {
		return e.Name
	}
	return named([]string{
		SubjectParameter: "parameter", SubjectBlacklistEntry: "blocked number", SubjectNode: "node", SubjectCluster: "cluster", SubjectCall: "call",
		SubjectAlarm: "alarm",
	}, int(k))
}

// Subject identifies the object that a change applies to.
type Subject struct {
	Kind SubjectKind
	ID   string
}

// String returns the kind and the quoted ID, as in: account "acme".
func (s Subject) String() string { return fmt.Sprintf("%s %q", s.Kind, s.ID) }

func (s Subject) compare(o Subject) int {
	return cmp.Or(cmp.Compare(s.Kind, o.Kind), strings.Compare(s.ID, o.ID))
}

func (s *Subject) fields(c *wire.Codec) {
	wire.Enum(c, &s.Kind, subjectKinds-1)
	raw(c, &s.ID)
}

// blank returns an empty record for the subject, or nil if the subject's kind has no records.
func (s Subject) blank() Record {
	if s.Kind == SubjectParameter {
		return &SetParameter{Name: s.ID}
	}
	if e := s.Kind.Entity(); e != nil {
		return e.New(s.ID)
	}
	return nil
}
