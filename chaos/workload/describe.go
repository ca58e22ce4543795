package workload

import (
	"encoding/json"
	"fmt"
	"strings"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Describe runs typical operator queries against a state and returns one result per line. This tests the indexes, which
// are not part of the state's hash and must be rebuilt after a restore.
func Describe(s *fsm.State) string {
	var out strings.Builder
	say := func(answers ...any) { fmt.Fprintln(&out, answers...) }
	describeRecords(s, say)
	describeCalls(s, say)
	now := s.At()
	say(s.Bounds(), s.Ledger.Sums(), s.Ledger.Days(), s.Exports.OldestUndeliveredDay())
	s.Ledger.BalanceLevels("", func(a *ledger.Account, level ledger.BalanceLevel) { say("balance level", a.ID, level) })
	for _, g := range s.Directory.RoutingGateways("", table.MaxPage) {
		say(g.ID, s.Directory.Qualities(g.ID, now))
	}
	for _, t := range s.Rates.RateTables("", table.MaxPage) {
		say(t.ID, s.Rates.RateVersions(t.ID))
		say(s.Rates.LookupRate(t.ID, rates.QueryFor(number.Plain("4420"), ""), now))
	}
	for _, p := range s.Directory.Phones("", table.MaxPage) {
		say(p.Number, s.Directory.Bindings(p.Number))
	}
	say(s.Directory.PhoneNumbers(number.Range{First: "4410000", Last: "4410009"}, "", table.MaxPage))
	say(s.Fraud.Incidents(now), s.Fraud.BlacklistEntriesOf(Caller(1)), s.Alarms.AlarmsDue(now), s.Alarms.FailedDeliveries())
	trail := s.Access.Trail(0, 10, func(*access.Audited) bool { return true })
	say(access.VerifyTrail(trail))
	return out.String()
}

func describeRecords(s *fsm.State, say func(...any)) {
	for _, e := range fsm.Entities() {
		for _, r := range s.Records(&e, "", table.MaxPage) {
			settings, err := json.Marshal(schema.Of(r).Export())
			say(r.Subject(), s.Access.Revision(r.Subject()), string(settings), err)
		}
		say(s.IDsOf("acme", e.Kind, table.MaxPage), s.IDsOf("north", e.Kind, table.MaxPage))
	}
}

// describeCalls simulates three calls for each customer and outputs how the state would handle them, so that two states
// can be compared.
func describeCalls(s *fsm.State, say func(...any)) {
	for customer := range Customers {
		for n := range 3 {
			callee := Callee(customer, int(s.Index())+n)
			x := s.Calls.Simulate(calls.StartCall{Source: Source(customer), Caller: Caller(n), Callee: callee}, "n1", s.At())
			explanation, err := json.Marshal(x)
			say(callee, string(explanation), err)
			facts, err := json.Marshal(s.Lists.Listings(callee))
			say(callee, string(facts), err)
		}
	}
}
