package checks

import (
	"fmt"
	"strings"
	"time"

	"tandem/node/host/certs"
	"tandem/node/notify/alarm"
)

const (
	// endsSoon is how long before a certificate expires its alarm is raised. The alarm becomes critical when less than
	// endsNow remains.
	endsSoon = 30 * 24 * time.Hour
	endsNow  = 7 * 24 * time.Hour
	// certificateGrace delays the alarm, to allow for a renewal that is in progress.
	certificateGrace = 30 * time.Second
)

// certificateAlarms reports the certificates that have expired or will expire soon. A certificate that the cluster
// renews by ACME may live for less than endsSoon, so it is reported only if its order has failed or it has expired.
func certificateAlarms(node string, certificates []certs.Certificate, now time.Time) (all []alarm.Alarm) {
	for _, c := range certificates {
		left := c.Ends.Sub(now)
		if c.Error == "" && (left > endsSoon || c.Renews && (left > 0 || c.Ends.IsZero())) {
			continue
		}
		a := alarm.Alarm{Subject: node + " " + c.Name, Text: "expires in " + days(left), Severity: alarm.Warning, After: certificateGrace}
		if left <= endsNow {
			a.Severity = alarm.Critical
		}
		if left <= 0 {
			a.Text = "expired on " + c.Ends.UTC().Format(time.DateOnly)
		}
		if c.Ends.IsZero() {
			a.Text = "has not been issued"
		}
		if c.Error != "" {
			a.Text += "; the last order failed: " + c.Error
			a.Next = "fix the cause; to retry at once, change any setting of the certificate"
		}
		if c.Name == "cluster ca" || c.Name == "cluster node" {
			a.Next = "renew the cluster's certificates: tandem cluster rotate"
		}
		if id, ok := strings.CutPrefix(c.Name, "signing key "); ok {
			a.Next = "calls are sent unsigned once it has expired; store a new STI certificate: tandem number signing-key set " + id
		} else if id, ok := strings.CutPrefix(c.Name, "trust list "); ok {
			a.Next = "signatures fail verification once it has expired; store the current roots: tandem number trust-list set " + id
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

// revocationAlarms returns an alarm for each trust list whose revocation list was due to be replaced at the given time.
func revocationAlarms(node string, due map[string]time.Time) (all []alarm.Alarm) {
	for id, at := range due {
		all = append(all, alarm.Alarm{
			Subject: node + " revocation list of " + id, Severity: alarm.Minor, Text: "has been outdated since " + at.UTC().Format(time.DateTime) + " UTC",
			Meaning: "newly revoked signers are still trusted, and signatures fail verification after 24 hours",
			Next:    "tell the publisher of the list, or correct its URL: tandem number trust-list set " + id,
		})
	}
	return all
}
