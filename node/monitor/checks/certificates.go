package checks

import (
	"fmt"
	"time"

	"tandem/node/host/certs"
	"tandem/node/notify/alarm"
)

const (
	// endsSoon is how long before a certificate expires its alarm is raised. The alarm becomes critical when less than
	// endsNow remains.
	endsSoon = 30 * 24 * time.Hour
	endsNow  = 7 * 24 * time.Hour
	// certificatePatience delays the alarm, to allow for a renewal that is in progress.
	certificatePatience = 30 * time.Second
)

// certificateAlarms reports the certificates that have expired or will expire soon.
func certificateAlarms(node string, certificates []certs.Certificate, now time.Time) (all []alarm.Alarm) {
	for _, c := range certificates {
		left := c.Ends.Sub(now)
		if left > endsSoon {
			continue
		}
		a := alarm.Alarm{Subject: node + " " + c.Name, Text: "expires in " + days(left), Severity: alarm.Warning, After: certificatePatience}
		if left <= endsNow {
			a.Severity = alarm.Critical
		}
		if left <= 0 {
			a.Text = "expired on " + c.Ends.UTC().Format(time.DateOnly)
		}
		if c.Name == "cluster ca" || c.Name == "cluster node" {
			a.Next = "renew the cluster's certificates: tandem cluster rotate"
		}
		all = append(all, a)
	}
	return all
}

func days(d time.Duration) string {
	if n := int(d / (24 * time.Hour)); n != 1 {
		return fmt.Sprintf("%d days", n)
	}
	return "1 day"
}
