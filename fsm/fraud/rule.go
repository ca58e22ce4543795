package fraud

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/schema"
)

// FraudRule limits the calls to a class of destinations, counting each customer separately. A rule with all settings at
// their defaults stops typical toll fraud.
type FraudRule struct {
	ID       string
	Disabled bool
	Accounts []string
	Except   []string
	Prefixes []string
	List     string
	MinPrice billing.Price
	HighRisk bool
	Types    []lists.AreaType
	Hours    string
	Calendar string
	Limits   Limits
	Action   Action
	Lasts    time.Duration
}

// MaxRules limits the number of fraud rules, because every call checks all of them.
const MaxRules = 32

var fraudAction = schema.Enum[Action](actionNames()...)

// FraudRuleEntity describes the fraud rule as an entity.
var FraudRuleEntity = core.Entity{
	Kind: core.SubjectFraudRule, Path: "/fraud-rules", Key: "id",
	Help: "Limits on each customer's calls to risky destinations",
	New:  func(id string) core.Record { return &FraudRule{ID: id} },
}

// Subject implements [core.Record].
func (r *FraudRule) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectFraudRule, ID: r.ID}
}

// Describe implements [core.Record].
func (r *FraudRule) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "disabled", &r.Disabled, schema.Bool, "It has no effect, but can be tried on past calls").Common()
	schema.Add(d, 2, "accounts", &r.Accounts, core.RuleAccounts, "Customers that it watches").Default("all")
	schema.Add(d, 3, "except", &r.Except, core.RuleAccounts, "Customers that it does not watch")
	d.Group("numbers")
	schema.Add(d, 20, "prefixes", &r.Prefixes, core.PrefixList, "It watches callees with these prefixes; any is every callee").Common()
	schema.Add(d, 21, "list", &r.List, core.ListRef, "It watches the callees of this number list")
	schema.Add(d, 22, "min_price", &r.MinPrice, core.MinutePrice, "It watches callees whose first minute costs the customer at least this").Common()
	schema.Add(d, 23, "high_risk", &r.HighRisk, schema.Bool, "It watches the built-in high-risk codes, as does a rule that names no callees")
	schema.Add(d, 24, "types", &r.Types, lists.AreaTypes, "It watches callees in areas of these types")
	d.Group("when")
	schema.Add(d, 40, "hours", &r.Hours, core.LongText, "When it applies: such as mon-fri 08:00-18:00, or a period of the calendar").Default("always")
	schema.Add(d, 41, "calendar", &r.Calendar, core.CalendarRef, "Has the time zone, holidays and periods").Default("TIME_ZONE, no holidays")
	d.Group("limits")
	schema.Add(d, 60, "window", &r.Limits.Window, schema.Duration, "Sliding window of the limits").Within(60, 31*core.SecondsPerDay).Default("an hour")
	schema.Add(d, 61, "max_parallel", &r.Limits.Parallel, core.CallCount, "Most calls at once").Common().Default("10 if no limit is set")
	schema.Add(d, 62, "max_attempts", &r.Limits.Calls, core.CallCount, "Most calls in the window").Default("100 if no limit is set")
	schema.Add(d, 63, "max_spend", &r.Limits.Spend, core.MoneyAmount, "Most money in the window, in the customer's currency").Common().Default("25 if no limit is set")
	schema.Add(d, 64, "max_short", &r.Limits.Short, core.CallCount, "Most calls shorter than 10 s in the window")
	schema.Add(d, 65, "max_unanswered", &r.Limits.Unanswered, core.Percentage, "Highest share of unanswered calls in the window, from 20 calls on")
	schema.Add(d, 66, "max_sequential", &r.Limits.Sequential, core.CallCount, "Most calls in a row to numbers that differ only in their last two digits")
	schema.Add(d, 67, "learn", &r.Limits.Learn, schema.Duration, "After watching a customer for so long, a destination that it has never called breaks the rule")
	d.Group("action")
	schema.Add(d, 80, "action", &r.Action, fraudAction, "What follows from a broken limit; forbid refuses every call").Common()
	schema.Add(d, 81, "lasts", &r.Lasts, schema.Duration, "How long a block and its alarm last").Default("a day")
}

// Fields implements [core.Encodable].
func (r *FraudRule) Fields(c *wire.Codec) {
	core.WireName(c, &r.ID)
	schema.Wire(c, r)
	c.Extra().End()
}

func (s *State) admitFraudRule(_ *core.Tx, r, _ *FraudRule) core.Outcome {
	if r.ID == invalidCallsRule {
		return core.Invalidf("id", "%q names the incidents of SS_CALLAUTH_INVALID_COUNT", r.ID)
	}
	return s.rates.CheckHours(r.Calendar, r.Hours)
}

func (s *State) releaseFraudRule(_ *core.Tx, r *FraudRule) core.Outcome {
	for _, k := range s.activities.Keys() {
		if k.Rule == r.ID {
			s.activities.Remove(k)
			s.incidents.Remove(k)
		}
	}
	return core.Outcome{}
}

// AddDefaultRules gives a new cluster its first rules. The rules whose limits depend on the customers' business
// are disabled, so that the operator can try them in a dry run first.
func (s *State) AddDefaultRules(_ *core.Tx) {
	everyCallee := []string{""}
	for _, r := range []FraudRule{
		{ID: "high-risk", HighRisk: true, Action: Block},
		{ID: "expensive-at-night", Disabled: true, MinPrice: 3 * billing.Par / 10, Hours: "22:00-06:00"},
		{ID: "new-destination", Disabled: true, Prefixes: everyCallee, Limits: Limits{Learn: 7 * 24 * time.Hour}, Action: Alarm},
		{ID: "sim-box", Disabled: true, Prefixes: everyCallee, Limits: Limits{Short: 200, Sequential: 30, Unanswered: 90}, Action: Alarm},
	} {
		s.fraudRules.Put(r.ID, r)
	}
}

// fraudLimits returns a rule's limits for an account, with defaults filled in. The default spending limit is 25 units
// of BASE_CURRENCY. It is converted to the account's currency if an exchange rate is known, because a limit of 25 yen,
// for example, would not pay for a single call.
func (s *State) fraudLimits(r *FraudRule, account string) Limits {
	l := r.Limits
	if l == (Limits{Window: l.Window}) {
		l.Parallel, l.Calls, l.Spend = 10, 100, 25*billing.Unit
		if a := s.ledger.FindAccount(account); a != nil {
			converted, _ := billing.Scale(l.Spend, billing.Par, s.rates.BaseValue(a.Currency, s.env.Now))
			l.Spend = cmp.Or(converted, l.Spend)
		}
	}
	l.Window = cmp.Or(l.Window, time.Hour)
	return l
}

func (r *FraudRule) lasts() time.Duration { return cmp.Or(r.Lasts, 24*time.Hour) }

// watchesAccount reports whether the rule applies to a customer.
func (r *FraudRule) watchesAccount(id string) bool {
	return (len(r.Accounts) == 0 || slices.Contains(r.Accounts, id)) && !slices.Contains(r.Except, id)
}

// watchesAt reports whether a rule applies to calls that start at the given time.
func (s *State) watchesAt(r *FraudRule, at core.Time) bool {
	return r.Hours == "" || s.rates.InHours(r.Calendar, r.Hours, at)
}

// watchesCallee reports whether a callee is among the destinations that a rule covers. Calls to a whitelisted callee
// are exempt. Calls from a whitelisted caller are not exempt, because caller numbers can be spoofed.
func (s *State) watchesCallee(r *FraudRule, callee, routing string, rate billing.Rate) bool {
	template := r.HighRisk || len(r.Prefixes) == 0 && r.List == "" && r.MinPrice == 0 && len(r.Types) == 0
	has := func(n string) bool {
		return !number.Permitted(nil, r.Prefixes, n) || r.List != "" && s.lists.DenyListed(r.List, n) || template && s.highRisk(n) ||
			len(r.Types) > 0 && slices.Contains(r.Types, s.lists.PlaceOf(n).Type)
	}
	dear := r.MinPrice > 0 && route.PerMinute(rate, time.Minute) >= r.MinPrice
	return (dear || has(callee) || routing != "" && has(routing)) && !s.lists.Listed(lists.Whitelist, callee)
}

// highRisk reports whether an international number has a prefix that is known for revenue-share fraud: North American
// premium and Caribbean prefixes, Congo, Diego Garcia, satellite and international networks, and the international
// premium rate service. Numbers in premium and satellite areas also count. Extensions and our own phones do not.
func (s *State) highRisk(n string) bool {
	codes := [...]string{"1242", "1246", "1473", "1809", "1829", "1849", "1876", "1900", "242", "246", "870", "881", "882", "883", "979"}
	const longestExtension = 6
	international := number.International(n)
	_, risky := number.Longest(codes[:], international)
	a, _ := s.lists.AreaOf(international)
	return (risky && len(n) > longestExtension || a != nil && (a.Type == lists.AreaPremium || a.Type == lists.AreaSatellite)) &&
		s.directory.CalledPhone(n) == nil
}

// RuleCounts reports whether a rule applies to a call at the given rate that starts at the given time.
func (s *State) RuleCounts(r *FraudRule, a Attempt, rate billing.Rate, at core.Time) bool {
	return r.watchesAccount(a.Account) && s.watchesAt(r, at) && s.watchesCallee(r, a.Callee, a.Routing, rate) && !s.lists.Emergency(a.Callee)
}

// Replayer returns a function that computes the effect that a rule would have had on a customer's past calls. Pass the
// function only calls for which calls.State.Watches is true. The function does not read the state.
func (s *State) Replayer(r *FraudRule, account string) func([]PastCall) Finding {
	limits := s.fraudLimits(r, account)
	return func(calls []PastCall) Finding { return Replay(&limits, r.Action, r.lasts(), calls) }
}
