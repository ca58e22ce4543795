package checks

import (
	"strings"
	"testing"
	"time"

	"tandem/node/edge/admission"
	"tandem/sip"
)

func TestLimitAlarms(t *testing.T) {
	var limits admission.Limits
	limits.Note(sip.LimitConnections, "192.0.2.9")
	if got := limitAlarms("n1", &limits, time.Now()); len(got) != 1 || got[0].Subject != "connections" || !strings.Contains(got[0].Text, "192.0.2.9") {
		t.Errorf("%+v", got)
	}
	if got := limitAlarms("n1", &limits, time.Now().Add(CallAlarmFor)); len(got) != 0 {
		t.Errorf("the alarm stays open: %+v", got)
	}
}
