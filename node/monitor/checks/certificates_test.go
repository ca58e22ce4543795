package checks

import (
	"testing"
	"time"

	"tandem/node/host/certs"
	"tandem/node/notify/alarm"
)

// A certificate raises an alarm thirty days before it expires. The alarm is critical from seven days before expiry
// onwards.
func TestCertificateAlarms(t *testing.T) {
	ends := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		left     time.Duration
		severity alarm.Severity
		text     string
	}{
		{31 * 24 * time.Hour, 0, ""},
		{29 * 24 * time.Hour, alarm.Warning, "expires in 29 days"},
		{25 * time.Hour, alarm.Critical, "expires in 1 day"},
		{-time.Hour, alarm.Critical, "expired on 2027-03-01"},
	} {
		got := certificateAlarms("n1", []certs.Certificate{{Name: "sip", Ends: ends}}, ends.Add(-c.left))
		if c.text == "" && len(got) == 0 {
			continue
		}
		if len(got) != 1 || got[0].Text != c.text || got[0].Severity != c.severity || got[0].Subject != "n1 sip" {
			t.Errorf("%v before the end: %+v", c.left, got)
		}
	}
}

// A certificate that the cluster renews by itself raises an alarm only if its order has failed.
func TestRenewedCertificateAlarms(t *testing.T) {
	now := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	for c, want := range map[certs.Certificate]string{
		{Renews: true}: "",
		{Renews: true, Ends: now.AddDate(0, 0, 2)}:                    "",
		{Renews: true, Error: "refused"}:                              "has not been issued; the last order failed: refused",
		{Renews: true, Ends: now.AddDate(0, 0, 40), Error: "refused"}: "expires in 40 days; the last order failed: refused",
	} {
		got := ""
		for _, a := range certificateAlarms("n1", []certs.Certificate{c}, now) {
			got += a.Text
		}
		if got != want {
			t.Errorf("%+v: alarm %q, want %q", c, got, want)
		}
	}
}
