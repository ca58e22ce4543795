package redact

import (
	"testing"

	"tandem/node/client"
)

func TestResellerDoesNotSeeRecordingSettings(t *testing.T) {
	var a client.Account
	a.Record, a.RecordAnnouncement = 100, "callee"
	if got := Branch("north").account(a); got.Record != 0 || got.RecordAnnouncement != "" {
		t.Errorf("the reseller sees %+v", got)
	}
}
