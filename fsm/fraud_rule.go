package fsm

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/fraud"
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
	Types    []AreaType
	Hours    string
	Calendar string
	Limits   fraud.Limits
	Action   fraud.Action
	Lasts    time.Duration
}

// Size limits for fraud rules. They are low because every rule is evaluated for every call.
const (
	maxFraudRules   = 32
	maxRuleAccounts = 256
)

var (
	ruleAccounts = schema.List(accountRef, maxRuleAccounts)
	fraudAction  = schema.Enum[fraud.Action](fraud.ActionNames()...)
)

var fraudRuleEntity = Entity{
	Kind: SubjectFraudRule, Name: "fraud rule", Path: "/fraud-rules", Key: "id",
	Help:  "Limits on each customer's calls to risky destinations",
	store: storeOf(maxFraudRules, validName, func(s *State) table[string, FraudRule] { return s.fraudRules }),
}

// Subject implements [Record].
func (r *FraudRule) Subject() Subject { return Subject{SubjectFraudRule, r.ID} }

func (r *FraudRule) key() *string { return &r.ID }

// Describe implements [Record].
func (r *FraudRule) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "disabled", &r.Disabled, schema.Bool, "It has no effect, but can be tried on past calls").Common()
	schema.Add(d, 2, "accounts", &r.Accounts, ruleAccounts, "Customers that it watches").Default("all")
	schema.Add(d, 3, "except", &r.Except, ruleAccounts, "Customers that it does not watch")
	d.Group("numbers")
	schema.Add(d, 20, "prefixes", &r.Prefixes, prefixList, "It watches callees with these prefixes; any is every callee").Common()
	schema.Add(d, 21, "list", &r.List, listRef, "It watches the callees of this number list")
	schema.Add(d, 22, "min_price", &r.MinPrice, minutePrice, "It watches callees whose first minute costs the customer at least this").Common()
	schema.Add(d, 23, "high_risk", &r.HighRisk, schema.Bool, "It watches the built-in high-risk codes, as does a rule that names no callees")
	schema.Add(d, 24, "types", &r.Types, areaTypes, "It watches callees in areas of these types")
	d.Group("when")
	schema.Add(d, 40, "hours", &r.Hours, longText, "When it applies: such as mon-fri 08:00-18:00, or a period of the calendar").Default("always")
	schema.Add(d, 41, "calendar", &r.Calendar, calendarRef, "Has the time zone, holidays and periods").Default("TIME_ZONE, no holidays")
	d.Group("limits")
	schema.Add(d, 60, "window", &r.Limits.Window, schema.Duration, "Sliding window of the limits").Within(60, 31*day).Default("an hour")
	schema.Add(d, 61, "max_parallel", &r.Limits.Parallel, callCount, "Most calls at once").Common().Default("10 if no limit is set")
	schema.Add(d, 62, "max_attempts", &r.Limits.Calls, callCount, "Most calls in the window").Default("100 if no limit is set")
	schema.Add(d, 63, "max_spend", &r.Limits.Spend, moneyAmount, "Most money in the window, in the customer's currency").Common().Default("25 if no limit is set")
	schema.Add(d, 64, "max_short", &r.Limits.Short, callCount, "Most calls shorter than 10 s in the window")
	schema.Add(d, 65, "max_unanswered", &r.Limits.Unanswered, percentage, "Highest share of unanswered calls in the window, from 20 calls on")
	schema.Add(d, 66, "max_sequential", &r.Limits.Sequential, callCount, "Most calls in a row to numbers that differ only in their last two digits")
	schema.Add(d, 67, "learn", &r.Limits.Learn, schema.Duration, "After watching a customer for so long, a destination that it has never called breaks the rule")
	d.Group("action")
	schema.Add(d, 80, "action", &r.Action, fraudAction, "What follows from a broken limit; forbid refuses every call").Common()
	schema.Add(d, 81, "lasts", &r.Lasts, schema.Duration, "How long a block and its alarm last").Default("a day")
}

func (r *FraudRule) fields(c *wire.Codec) {
	name(c, &r.ID)
	schema.Wire(c, r)
	c.Extra().End()
}

func (r *FraudRule) admit(s *State, _ *FraudRule) Result {
	if r.ID == invalidCallsRule {
		return invalid("id", "%q names the incidents of SS_CALLAUTH_INVALID_COUNT", r.ID)
	}
	return s.checkHours(r.Calendar, r.Hours)
}

func (r *FraudRule) release(s *State) Result {
	for _, k := range s.activities.keys() {
		if k.Rule == r.ID {
			s.activities.remove(k)
			s.incidents.remove(k)
		}
	}
	return Result{}
}

// addDefaultFraudRules gives a new cluster its first rules. The rules whose limits depend on the customers' business
// are disabled, so that the operator can try them in a dry run first.
func (s *State) addDefaultFraudRules() {
	everyCallee := []string{""}
	for _, r := range []FraudRule{
		{ID: "high-risk", HighRisk: true, Action: fraud.Block},
		{ID: "expensive-at-night", Disabled: true, MinPrice: 3 * billing.Par / 10, Hours: "22:00-06:00"},
		{ID: "new-destination", Disabled: true, Prefixes: everyCallee, Limits: fraud.Limits{Learn: 7 * 24 * time.Hour}, Action: fraud.Alarm},
		{ID: "sim-box", Disabled: true, Prefixes: everyCallee, Limits: fraud.Limits{Short: 200, Sequential: 30, Unanswered: 90}, Action: fraud.Alarm},
	} {
		s.fraudRules.put(r.ID, r)
	}
}

// fraudLimits returns a rule's limits for an account, with defaults filled in. The default spending limit is in
// BASE_CURRENCY and is converted to the account's currency if an exchange rate is known, because a limit of 25 yen
// would not pay for a single call.
func (s *State) fraudLimits(r *FraudRule, account string) fraud.Limits {
	l := r.Limits
	if l == (fraud.Limits{Window: l.Window}) {
		l.Parallel, l.Calls, l.Spend = 10, 100, 25*billing.Unit
		if a := s.accounts.get(account); a != nil {
			converted, _ := billing.Scale(l.Spend, billing.Par, s.valueOf(a.Currency, s.now))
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
func (s *State) watchesAt(r *FraudRule, at Time) bool {
	return r.Hours == "" || s.within(r.Calendar, r.Hours, at)
}

// watchesCallee reports whether a callee is in a rule's class of destinations. A white-listed callee is exempt. A
// white-listed caller is not, because anyone can send that caller's number.
func (s *State) watchesCallee(r *FraudRule, callee string, ported Porting, rate billing.Rate) bool {
	template := r.HighRisk || len(r.Prefixes) == 0 && r.List == "" && r.MinPrice == 0 && len(r.Types) == 0
	has := func(n string) bool {
		return !number.Permitted(nil, r.Prefixes, n) || r.List != "" && s.banned(r.List, n) || template && s.highRisk(n) ||
			len(r.Types) > 0 && slices.Contains(r.Types, s.placeOf(n).Type)
	}
	dear := r.MinPrice > 0 && route.PerMinute(rate, time.Minute) >= r.MinPrice
	return (dear || has(callee) || ported.Routing != "" && has(ported.Routing)) && !s.listed(listWhite, callee)
}

// highRisk reports whether an international number has a prefix that is known for revenue-share fraud: North American
// premium and Caribbean prefixes, Congo, Diego Garcia, satellite and international networks, and the international
// premium rate service. Numbers in premium and satellite areas also count. Extensions and our own phones do not.
func (s *State) highRisk(n string) bool {
	codes := [...]string{"1242", "1246", "1473", "1809", "1829", "1849", "1876", "1900", "242", "246", "870", "881", "882", "883", "979"}
	const longestExtension = 6
	international := number.International(n)
	_, risky := number.Longest(codes[:], international)
	a, _ := s.areaOf(international)
	return (risky && len(n) > longestExtension || a != nil && (a.Type == AreaPremium || a.Type == AreaSatellite)) && s.calledPhone(n) == nil
}

// Watches reports whether a rule would have counted a past call. Calls that a fraud rule stopped are included, because
// they are the attack traffic that rules are tuned against.
func (s *State) Watches(r *FraudRule, c *CDR) bool {
	return (c.Egress != "" || c.StoppedAsFraud()) && c.Amends == 0 && r.watchesAccount(c.Account) && s.watchesAt(r, c.Started) &&
		s.watchesCallee(r, c.Callee, c.Ported, c.Rate) && !s.Emergency(c.Callee)
}

// PastCall holds the data that a fraud rule needs about a finished call.
type PastCall = fraud.PastCall

// Replayer returns a function that computes the effect that a rule would have had on a customer's past calls. Pass the
// function only calls for which [State.Watches] is true. The function does not read the state.
func (s *State) Replayer(r *FraudRule, account string) func([]PastCall) Finding {
	limits := s.fraudLimits(r, account)
	return func(calls []PastCall) Finding { return fraud.Replay(&limits, r.Action, r.lasts(), calls) }
}

// Finding describes the effect that a fraud rule would have had on one customer's calls.
type Finding = fraud.Finding
