package migrate

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/node/client/vos"
	"tandem/node/office/deck"
)

// Finding names a value that was not translated, and its effect on the object.
type Finding struct {
	Kind, Name string // the object, with its name in VOS3000
	Column     string // TABLE.COLUMN
	Value      string
	Effect     string
	Why        string
}

// The effects of a finding.
const (
	notImported   = "not imported" // the value affects neither prices nor restrictions
	accepted      = "accepted"
	enforced      = "enforced" // the value is imported, but VOS3000 may have ignored it
	untilAccepted = "disabled until accepted"
	untilFixed    = "disabled"
	leftOut       = "left out"
)

// NeedsReview reports whether the finding keeps its object from carrying calls.
func (f Finding) NeedsReview() bool {
	return f.Effect != notImported && f.Effect != accepted && f.Effect != enforced
}

// subject is an object or a rate that findings can disable. Its methods parse values. They report an invalid value and
// then return zero.
type subject struct {
	plan       *Plan
	kind, name string
	disabled   bool
}

func (p *Plan) about(kind, name string) *subject { return &subject{plan: p, kind: kind, name: name} }

func (s *subject) report(v value, effect, why string) {
	if strings.Contains(v.column, "password") {
		v.text = "(hidden)"
	}
	s.plan.Findings = append(s.plan.Findings, Finding{s.kind, s.name, v.column, v.text, effect, why})
}

// fail disables the subject because of a value that must be corrected.
func (s *subject) fail(v value, why string) {
	s.disabled = true
	s.report(v, untilFixed, why)
}

func (s *subject) check(v value, err error) {
	if err != nil {
		s.fail(v, err.Error())
	}
}

// doubt disables the subject, unless the operator has accepted the value.
func (s *subject) doubt(v value, why string) {
	if s.accepts(v) {
		s.report(v, accepted, why)
		return
	}
	s.disabled = true
	s.report(v, untilAccepted, why)
}

func (s *subject) accepts(v value) bool {
	accept := s.plan.options.Accept
	return slices.Contains(accept, v.column) || slices.Contains(accept, v.column+"="+v.text)
}

// rest reports the values of a row that the translation has not read.
func (s *subject) rest(r *row) {
	for i, c := range r.columns {
		v := value{c.path, r.cells[i]}
		switch {
		case r.read[i] || c.class == bookkeeping || v.zero() && (c.numeric || v.text == ""):
		case c.class == harmless && v.text == "-1": // selects a system parameter
		case c.class == harmless:
			s.report(v, notImported, "Tandem uses its own default")
		default:
			s.doubt(v, "the value is not translated, and may change prices or restrict calls")
		}
	}
}

// integer returns 0 for NULL.
func (s *subject) integer(v value) int64 {
	n, err := strconv.ParseInt(v.text, 10, 64)
	if err != nil && v.text != "" {
		s.fail(v, "the value is not a whole number")
		return 0
	}
	return n
}

// amount returns 0 for NULL.
func (s *subject) amount(v value) billing.Amount {
	if v.text == "" {
		return 0
	}
	a, err := vos.Amount(v.float())
	s.check(v, err)
	return a
}

// limit returns a number of lines, or 0 for no limit.
func (s *subject) limit(v value) int64 {
	n := s.integer(v)
	switch {
	case n == -1 || n == math.MaxInt32:
		return 0
	case v.text == "0":
		s.doubt(v, "0 may mean no calls or no limit; if accepted, it means no limit")
	}
	return n
}

// date converts milliseconds since 1970 to RFC 3339. It returns "" for 0 and for the far future, which mean never.
func (s *subject) date(v value) string {
	ms := s.integer(v)
	if ms < 0 {
		s.fail(v, "the time is negative")
	}
	if at := time.UnixMilli(ms).UTC(); ms > 0 && at.Year() <= deck.LastYear {
		return at.Format(time.RFC3339)
	}
	return ""
}

func code[T comparable](s *subject, v value, codes vos.Codes[T]) T {
	out, err := codes.Value(s.integer(v))
	s.check(v, err)
	return out
}

// flag parses a column that holds 0 or 1.
func (s *subject) flag(v value) bool { return code(s, v, vos.Codes[bool]{0: false, 1: true}) }

// setCode translates a code to a setting.
func (o *object) setCode(v value, path string, codes vos.Codes[string]) {
	if to := code(o.subject, v, codes); to != "" {
		o.set(v, path, to)
	}
}
