package checks

import (
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/node/notify/alarm"
)

func TestWarningsCannotDisplaceCriticalBalances(t *testing.T) {
	found := append(slices.Repeat([]alarm.Alarm{{Severity: alarm.Warning}}, 5), alarm.Alarm{Severity: alarm.Critical})
	if kept := shortened(fsm.New(fsm.Config{}), alarm.Balance, found, 2); len(kept) != 2 || kept[0].Severity != alarm.Critical {
		t.Errorf("kept %+v", kept)
	}
}
