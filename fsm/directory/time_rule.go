package directory

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// TimeRule overrides settings of a gateway during certain hours. Its number rules apply in addition to the gateway's
// own rules. The number rules of a TimeRule always see numbers in the switch's internal form, that is, after a mapping
// gateway's dial plan and before a routing gateway's dial plan.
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
	Help:  "A time rule changes a gateway's call limit, priority and number rules during certain hours",
	New:   func(id string) core.Record { return &TimeRule{ID: id} },
	Roles: []schema.Role{{Name: "time-rule"}},
}

// Subject implements [core.Record].
func (t *TimeRule) Subject() core.Subject { return core.Subject{Kind: core.SubjectTimeRule, ID: t.ID} }

// Describe implements [core.Record].
func (t *TimeRule) Describe(d *schema.Description) {
	d.Group("active hours")
	schema.Add(d, 1, "hours", &t.Hours, core.LongText,
		"Apply the rule only during these hours. Enter days and times, or the name of a period in the calendar").
		Label("Active hours").Example("mon-fri 08:00-18:00").Required()
	schema.Add(d, 2, "calendar", &t.Calendar, core.CalendarRef,
		"The calendar that supplies the time zone, holidays and named periods").
		Label("Calendar for hours").Default("the system time zone, no holidays")
	d.Group("call limits")
	schema.Add(d, 30, "closed", &t.Closed, schema.Bool,
		"The gateway takes no new calls during these hours").
		Label("Stop new calls").Basic()
	schema.Add(d, 31, "max_calls", &t.MaxCalls, core.CallCount,
		"Replaces the gateway's concurrent call limit during these hours").
		Label("Concurrent call limit").Default("the gateway's own value").Basic()
	d.Group("route selection")
	schema.Add(d, 60, "priority", &t.Priority, core.PriorityRank,
		"Replaces a routing gateway's priority during these hours. A lower number is tried first").
		Label("Route priority").Default("the gateway's own value").Basic()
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

// Lines returns the concurrent call limit of a gateway while time rule t applies. If t is nil or sets no limit, Lines
// returns the gateway's own limit, which is passed as the argument.
func (t *TimeRule) Lines(own uint32) uint32 {
	if t == nil || t.MaxCalls == 0 {
		return own
	}
	return t.MaxCalls
}
