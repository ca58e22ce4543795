package monitor

import (
	"fmt"
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/fsm/alarms"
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
