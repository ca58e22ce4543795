package checks

import (
	"testing"

	"tandem/fsm"
	"tandem/node/notify/alarm"
)

func TestShortenedListKeepsEachTenant(t *testing.T) {
	found := []alarm.Alarm{{Subject: "north/a"}, {Subject: "north/b"}, {Subject: "south/a"}}
	if got := shortened(fsm.New(fsm.Config{}), alarm.Fraud, found, 2); len(got) != 2 || got[1].Subject != "south/a" {
		t.Errorf("the list is %v", got)
	}
}
