package fsm

import (
	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// TimeRule overrides settings of a gateway during certain hours. Its number rules apply in addition to the gateway's
// own rules. They always apply to numbers in the switch's internal form: after the dial plan of an ingress and before
// the dial plan of an egress.
type TimeRule struct {
	ID       string
	Hours    string
	Calendar string
	Closed   bool
	MaxCalls uint32
	Priority int32
	Rules    NumberRules
}

// Limits on the number of time rules, in total and per gateway.
const (
	maxTimeRules     = 10_000
	maxTimeRulesEach = 8
)

var timeRuleRefs = schema.List(schema.Ref("time rule"), maxTimeRulesEach)

var timeRuleEntity = Entity{
	Kind: SubjectTimeRule, Name: "time rule", Path: "/time-rules", Key: "id",
	Help:  "Lines, priority and number rules of gateways during some hours",
	store: storeOf(maxTimeRules, validName, func(s *State) table[string, TimeRule] { return s.timeRules }),
}

// Subject implements [Record].
func (t *TimeRule) Subject() Subject { return Subject{SubjectTimeRule, t.ID} }

func (t *TimeRule) key() *string { return &t.ID }

// Describe implements [Record].
func (t *TimeRule) Describe(d *schema.Description) {
	d.Group("when")
	schema.Add(d, 1, "hours", &t.Hours, longText, "When it applies: such as mon-fri 08:00-18:00, or a period of the calendar").Required()
	schema.Add(d, 2, "calendar", &t.Calendar, calendarRef, "Has the time zone, holidays and periods").Default("TIME_ZONE, no holidays")
	d.Group("limits")
	schema.Add(d, 30, "closed", &t.Closed, schema.Bool, "The gateway takes no new calls").Common()
	schema.Add(d, 31, "max_calls", &t.MaxCalls, callCount, "Most calls at once").Common().Default("the gateway's")
	d.Group("routing")
	schema.Add(d, 60, "priority", &t.Priority, priorityRank, "Smaller is tried first").Common().Default("the gateway's")
	d.Part(rulesPart)
	t.Rules.Describe(d)
}

func (t *TimeRule) fields(c *wire.Codec) {
	name(c, &t.ID)
	schema.Wire(c, t)
	c.Extra().End()
}

func (t *TimeRule) admit(s *State, _ *TimeRule) Result {
	if r := s.checkHours(t.Calendar, t.Hours); r.Code != OK {
		return r
	}
	plans, err := compilePlans(&t.Rules, false)
	if err != nil {
		return refuse(Invalid, clip(err.Error()))
	}
	s.ix.plansTimed[t.ID] = plans
	return Result{}
}

func (t *TimeRule) release(s *State) Result {
	delete(s.ix.plansTimed, t.ID)
	return Result{}
}

func (s *State) checkHours(calendar, hours string) Result {
	if hours != "" && s.clock(calendar).hours(hours) == nil {
		return invalid("hours", "%q is neither a period of the calendar nor hours such as mon-fri 08:00-18:00", hours)
	}
	return Result{}
}

// within reports whether a time falls within hours, which is either a weekly schedule or the name of a period in the
// calendar.
func (s *State) within(calendar, hours string, at Time) bool {
	c := s.clock(calendar)
	return c.hours(hours).has(c.at(at))
}

// timeRule returns the first of a gateway's time rules that applies now, or nil.
func (s *State) timeRule(ids []string) *TimeRule {
	for _, id := range ids {
		if t := s.timeRules.get(id); t != nil && s.within(t.Calendar, t.Hours, s.now) {
			return t
		}
	}
	return nil
}

// lines returns a gateway's concurrent call limit under the rule. If t is nil or sets no limit, it returns the
// gateway's own limit.
func (t *TimeRule) lines(own uint32) uint32 {
	if t == nil || t.MaxCalls == 0 {
		return own
	}
	return t.MaxCalls
}
