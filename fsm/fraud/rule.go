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
	"tandem/fsm/stir"
)

// FraudRule limits the calls to a class of destinations, counting each customer and each reseller separately. A rule
// with all settings at their defaults stops typical toll fraud.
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

	Identities []stir.Grade
}

// MaxRules limits the number of fraud rules, because every call checks all of them.
const MaxRules = 32

var fraudAction = schema.Enum[Action](actionNames()...).
	Captioned("Block these destinations", "Only raise an alarm", "Reject calls over the limit", "Block the whole account", "Forbid all watched calls")

// FraudRuleEntity describes the fraud rule as an entity.
var FraudRuleEntity = core.Entity{
	Kind: core.SubjectFraudRule, Path: "/fraud-rules", Key: "id",
	Help: "A fraud rule limits each customer's calls to risky destinations",
	New:  func(id string) core.Record { return &FraudRule{ID: id} },
}

// Subject implements [core.Record].
func (r *FraudRule) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectFraudRule, ID: r.ID}
}

// Describe implements [core.Record].
func (r *FraudRule) Describe(d *schema.Description) {
	d.Group("customers to watch")
	schema.Add(d, 1, "disabled", &r.Disabled, schema.Bool,
		"The rule has no effect on calls. You can still test it against past calls").
		Label("Rule is disabled").Basic()
	schema.Add(d, 2, "accounts", &r.Accounts, core.RuleAccounts,
		"The customers and resellers to watch. For a reseller, the calls of all its customers count together").
		Label("Watched customers").Default("all customers").Naming("customer")
	schema.Add(d, 3, "except", &r.Except, core.RuleAccounts,
		"The rule does not apply to these customers").
		Label("Exempt customers").Naming("customer")
	d.Group("destinations to watch")
	schema.Add(d, 20, "prefixes", &r.Prefixes, core.PrefixList,
		"Apply the rule to calls to numbers that start with these prefixes. Enter \"any\" for all numbers").
		Label("Watched prefixes").Example("882,883").Basic()
	schema.Add(d, 21, "list", &r.List, core.ListRef,
		"Apply the rule to calls to the numbers on this list").
		Label("Watched number list")
	schema.Add(d, 22, "min_price", &r.MinPrice, core.MinutePrice,
		"Apply the rule to calls whose first minute costs at least this much, either for the customer or for one "+
			"of its resellers").
		Label("Watch from this price").Example("0.50").Basic()
	schema.Add(d, 23, "high_risk", &r.HighRisk, schema.Bool,
		"Apply the rule to calls to high-risk prefixes, which come from a built-in list. The rule also uses this "+
			"list if you select no other destinations").
		Label("Watch high-risk prefixes")
	schema.Add(d, 24, "types", &r.Types, lists.AreaTypes,
		"Apply the rule to calls to these types of number, such as mobile numbers").
		Label("Watched area types")
	d.Group("active hours")
	schema.Add(d, 40, "hours", &r.Hours, core.LongText,
		"Apply the rule only during these hours. Enter days and times, or the name of a period in the calendar").
		Label("Active hours").Example("mon-fri 08:00-18:00").Default("always")
	schema.Add(d, 41, "calendar", &r.Calendar, core.CalendarRef,
		"The calendar that supplies the time zone, holidays and named periods").
		Label("Calendar for hours").Default("the system time zone, no holidays")
	r.describeLimits(d)
	d.Group("response to fraud")
	schema.Add(d, 80, "action", &r.Action, fraudAction,
		"What happens when a customer exceeds a limit. The value \"forbid\" is an exception: it rejects every call "+
			"that this rule applies to, even if no limit is exceeded").
		Label("Action on violation").Default("block").Basic()
	schema.Add(d, 81, "lasts", &r.Lasts, schema.Duration,
		"How long a customer stays blocked after exceeding a limit. The alarm stays open for the same time").
		Label("Block duration").Default("24h")
	d.Group("STIR/SHAKEN")
	schema.Add(d, 150, "identity", &r.Identities, stir.GradeList,
		"Apply the rule only to calls whose STIR/SHAKEN verification has one of these outcomes. If you select no "+
			"destinations, the rule then covers all destinations").
		Label("Watched STIR/SHAKEN results").Example("failed,C").Default("all calls")
}

// describeLimits describes the limits that the rule enforces.
func (r *FraudRule) describeLimits(d *schema.Description) {
	d.Group("fraud limits")
	schema.Add(d, 60, "window", &r.Limits.Window, schema.Duration,
		"Calls and spending are counted over this sliding window").
		Label("Counting window").Default("3600 s").Within(60, 31*core.SecondsPerDay)
	schema.Add(d, 61, "max_parallel", &r.Limits.Parallel, core.CallCount,
		"The highest number of concurrent calls from one customer to the destinations that this rule applies to").
		Label("Concurrent call limit").Default("10 with high_risk or if no limit is set").Basic()
	schema.Add(d, 62, "max_attempts", &r.Limits.Calls, core.CallCount,
		"The highest number of call attempts that one customer may make in the time window").
		Label("Call attempt limit").Default("100 with high_risk or if no limit is set")
	schema.Add(d, 63, "max_spend", &r.Limits.Spend, core.MoneyAmount,
		"The most that one customer may spend in the time window on the calls that this rule applies to, in the "+
			"customer's currency. Each call counts with the highest of three amounts: the customer's fee, the "+
			"reseller's fee and the carrier's cost").
		Label("Spending limit").Example("50.00").Default("25 with high_risk or if no limit is set").Basic()
	schema.Add(d, 64, "max_short", &r.Limits.Short, core.CallCount,
		"The highest number of calls shorter than 10 seconds that one customer may make in the time window").
		Label("Short call limit").Default("no limit")
	schema.Add(d, 65, "max_unanswered", &r.Limits.Unanswered, core.Percentage,
		"The highest percentage of a customer's calls that may go unanswered in the time window. The limit applies "+
			"once the customer has made 20 calls").
		Label("Unanswered call limit").Default("no limit")
	schema.Add(d, 66, "max_sequential", &r.Limits.Sequential, core.CallCount,
		"The highest number of consecutive calls to numbers that differ only in their last two digits").
		Label("Sequential dialling limit").Default("no limit")
	schema.Add(d, 67, "learn", &r.Limits.Learn, schema.Duration,
		"Learn each customer's usual destinations for this long. After that, a call to a destination that the customer "+
			"has never called violates the rule").
		Label("Learning period")
}

// Fields implements [core.Encodable].
func (r *FraudRule) Fields(c *wire.Codec) {
	core.WireName(c, &r.ID)
	schema.Wire(c, r)
	c.Extra().End()
}

func (s *State) admitFraudRule(_ *core.Tx, r, _ *FraudRule) core.Outcome {
	if r.ID == invalidCallsRule {
		return core.Invalidf("id", "the name %q is reserved for incidents raised by SS_CALLAUTH_INVALID_COUNT", r.ID)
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

// AddDefaultRules gives a new cluster its first rules. Rules whose limits depend on the customers' traffic are created
// disabled, so that the operator can test them in a dry run first.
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
	if r.HighRisk || l == (Limits{Window: l.Window}) { // changing one limit of the built-in rule must not lift the others
		spend := 25 * billing.Unit
		if a := s.ledger.FindAccount(account); a != nil {
			converted, _ := billing.Scale(spend, billing.Par, s.rates.BaseValue(a.Currency, s.env.Now))
			spend = cmp.Or(converted, spend)
		}
		l.Parallel, l.Calls, l.Spend = cmp.Or(l.Parallel, 10), cmp.Or(l.Calls, 100), cmp.Or(l.Spend, spend)
	}
	l.Window = cmp.Or(l.Window, time.Hour)
	return l
}

// ActionFor returns the rule's action if the given call exceeds a limit. An outside caller can get only the watched calls
// blocked, and never the whole account.
func (r *FraudRule) ActionFor(a Attempt) Action {
	if a.Outside && r.Action == BlockAccount {
		return Block
	}
	return r.Action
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
func (s *State) watchesCallee(r *FraudRule, a *Attempt, rate billing.Rate) bool {
	unspecific := len(r.Prefixes) == 0 && r.List == "" && r.MinPrice == 0 && len(r.Types) == 0
	switch {
	case !a.Identity.In(r.Identities):
		return false
	case unspecific && !r.HighRisk && len(r.Identities) > 0:
		return len(a.Forms) > 0
	}
	template := r.HighRisk || unspecific
	named := func(n number.Form) bool { return s.lists.HasComplete(r.List, n.Digits) }
	if a.OnNet && r.Action == Forbid && slices.ContainsFunc(a.Forms, named) {
		return true // the operator has named this number, so no caller can cause the block
	}
	has := func(n number.Form) bool {
		return n.Under(r.Prefixes) || r.List != "" && s.lists.Blocks(r.List, n) || template && s.HighRisk(n) ||
			len(r.Types) > 0 && (s.lists.OfType(n, r.Types) || n.Digits == a.Callee && slices.Contains(r.Types, s.lists.PlaceOf(n.Digits).Type))
	}
	dear := r.MinPrice > 0 && route.PerMinute(rate, time.Minute) >= r.MinPrice
	return dear && len(a.Forms) > 0 || !a.OnNet && slices.ContainsFunc(a.Forms, has)
}

// HighRisk reports whether an international number has a prefix that is known for revenue-share fraud. These are North
// American premium and Caribbean prefixes, Congo, Diego Garcia, satellite and international networks, and the
// international premium rate service. A number is also high-risk if its configured area is of type premium or
// satellite. Extensions and our own phones are never high-risk.
func (s *State) HighRisk(n number.Form) bool {
	codes := [...]string{"1242", "1246", "1473", "1809", "1829", "1849", "1876", "1900", "242", "246", "870", "881", "882", "883", "979"}
	a, length := s.lists.AreaOf(n.Digits)
	costly := a != nil && length >= n.Least && (a.Type == lists.AreaPremium || a.Type == lists.AreaSatellite)
	return !n.Local && (costly || n.Under(codes[:]) && len(n.Digits) > number.LongestExtension) && s.directory.CalledPhone(n.Digits) == nil
}

// RuleCounts reports whether the fraud rule r applies to a call with the given rate and start time.
func (s *State) RuleCounts(r *FraudRule, a Attempt, rate billing.Rate, at core.Time) bool {
	return r.watchesAccount(a.Account) && s.watchesAt(r, at) && s.watchesCallee(r, &a, rate) && !s.lists.Emergency(a.Callee)
}

// Replayer returns a function that simulates a fraud rule on a customer's past calls. The function does not read the
// state. Its input must contain only calls that are subject to fraud rules (calls.State.Watches).
func (s *State) Replayer(r *FraudRule, account string) func([]PastCall) Finding {
	limits := s.fraudLimits(r, account)
	return func(calls []PastCall) Finding { return Replay(&limits, r.Action, r.lasts(), calls) }
}
