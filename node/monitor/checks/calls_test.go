package checks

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
		u := NewUnacknowledged(alarms)
		for range unacknowledgedAlarm {
			time.Sleep(CallAlarmFor)
			u.Add("seldom")
		}
		for range unacknowledgedAlarm {
			u.Add("often")
		}
		if all := alarms.All(); len(all) != 1 || all[0].Subject != "often" {
			t.Errorf("alarms: %+v", all)
		}
		for i := range maxUnacknowledged {
			u.Add(strconv.Itoa(i))
		}
		if got := u.Totals(); got["seldom"] != unacknowledgedAlarm || got["others"] != 2 {
			t.Errorf("totals: %v", got)
		}
	})
}
