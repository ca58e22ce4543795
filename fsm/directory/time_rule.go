package directory

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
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

// TimeRuleEntity describes the time rule as an entity.
var TimeRuleEntity = core.Entity{
	Kind: core.SubjectTimeRule, Path: "/time-rules", Key: "id",
	Help: "Lines, priority and number rules of gateways during some hours",
	New:  func(id string) core.Record { return &TimeRule{ID: id} },
}

// Subject implements [core.Record].
func (t *TimeRule) Subject() core.Subject { return core.Subject{Kind: core.SubjectTimeRule, ID: t.ID} }

// Describe implements [core.Record].
func (t *TimeRule) Describe(d *schema.Description) {
	d.Group("when")
	schema.Add(d, 1, "hours", &t.Hours, core.LongText, "When it applies: such as mon-fri 08:00-18:00, or a period of the calendar").Required()
	schema.Add(d, 2, "calendar", &t.Calendar, core.CalendarRef, "Has the time zone, holidays and periods").Default("TIME_ZONE, no holidays")
	d.Group("limits")
	schema.Add(d, 30, "closed", &t.Closed, schema.Bool, "The gateway takes no new calls").Common()
	schema.Add(d, 31, "max_calls", &t.MaxCalls, core.CallCount, "Most calls at once").Common().Default("the gateway's")
	d.Group("routing")
	schema.Add(d, 60, "priority", &t.Priority, core.PriorityRank, "Smaller is tried first").Common().Default("the gateway's")
	d.Part(rulesPart)
	t.Rules.Describe(d)
}

// Fields implements [core.Encodable].
func (t *TimeRule) Fields(c *wire.Codec) {
	core.WireName(c, &t.ID)
	schema.Wire(c, t)
	c.Extra().End()
}

func (s *State) admitTimeRule(_ *core.Tx, t, _ *TimeRule) core.Outcome {
	if r := s.rates.CheckHours(t.Calendar, t.Hours); r.Code != core.OK {
		return r
	}
	plans, err := compilePlans(&t.Rules, false)
	if err != nil {
		return core.Reject(core.Invalid, err.Error())
	}
	s.ix.plansTimed[t.ID] = plans
	return core.Outcome{}
}

func (s *State) releaseTimeRule(_ *core.Tx, t *TimeRule) core.Outcome {
	delete(s.ix.plansTimed, t.ID)
	return core.Outcome{}
}

// TimeRule returns the first of a gateway's time rules that applies now, or nil.
func (s *State) TimeRule(ids []string) *TimeRule {
	for _, id := range ids {
		if t := s.timeRules.Get(id); t != nil && s.rates.InHours(t.Calendar, t.Hours, s.env.Now) {
			return t
		}
	}
	return nil
}

// Lines returns a gateway's concurrent call limit under the rule. If t is nil or sets no limit, it returns the
// gateway's own limit.
func (t *TimeRule) Lines(own uint32) uint32 {
	if t == nil || t.MaxCalls == 0 {
		return own
	}
	return t.MaxCalls
}
