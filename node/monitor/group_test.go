package monitor

import (
	"fmt"
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/data/replica/replicatest"
	"tandem/node/notify/alarm"
)

func TestTenantCannotHideOtherAlarms(t *testing.T) {
	var present []alarms.Symptom
	for n := range 2 * maxSubjects {
		present = append(present, alarms.Symptom{SymptomKey: alarms.SymptomKey{Kind: string(alarm.Fraud), Subject: fmt.Sprint("north/rule", n)}})
	}
	present[len(present)-1].Subject = "south/rule"
	got := grouped(fsm.New(fsm.Config{}), present, nil, 0)
	for _, subject := range []string{"south/rule", others} {
		if !slices.ContainsFunc(got, func(y alarms.Symptom) bool { return y.Subject == subject }) {
			t.Errorf("%q is not reported", subject)
		}
	}
}

func TestAlarmOfCustomerTrunk(t *testing.T) {
	state, _ := replicatest.New(t, nil)
	replicatest.Apply(t, state, 1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level},
		&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}},
		&fsm.Put{Record: &directory.RoutingGateway{ID: "pbx", Account: "acme", Host: "pbx.example.com"}})
	state.View(func(s *fsm.State) {
		if got := ownGroup(s, &alarms.Symptom{SymptomKey: alarms.SymptomKey{Kind: string(alarm.Gateway), Subject: "pbx"}}); got != "customer acme" {
			t.Errorf("the alarm belongs to %q", got)
		}
	})
}
