package node

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"tandem/node/notify/alarm"
)

func TestUnacknowledgedCallsByGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alarms := alarm.New("n1", nil)
		u := newUnacknowledged(alarms)
		for range unacknowledgedAlarm {
			time.Sleep(callAlarmFor)
			u.add("seldom")
		}
		for range unacknowledgedAlarm {
			u.add("often")
		}
		if all := alarms.All(); len(all) != 1 || all[0].Subject != "often" {
			t.Errorf("alarms: %+v", all)
		}
		for i := range maxUnacknowledged {
			u.add(strconv.Itoa(i))
		}
		if got := u.totals(); got["seldom"] != unacknowledgedAlarm || got["others"] != 2 {
			t.Errorf("totals: %v", got)
		}
	})
}
