package node

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/node/client"
	"tandem/node/host/config"
	"tandem/node/notify/alarm"
)

const (
	// endsSoon and endsNow are how long before the end of a certificate its alarm begins,
	// and when that is critical.
	endsSoon = 30 * 24 * time.Hour
	endsNow  = 7 * 24 * time.Hour
	// certificatePatience is for a renewal that is under way.
	certificatePatience = 30 * time.Second
)

// Certificate is one that this node shows or relies on.
type Certificate struct {
	Name string // what it is for: "sip", "trunk telco", "cluster ca", "cluster node"
	Ends time.Time
}

// Certificates returns when what this node shows and relies on ends. What it makes for
// itself is not among them.
func (n *Node) Certificates() (all []Certificate) {
	all = n.secure().certificates()
	if creds := n.creds.Load(); creds != nil {
		if ca, own, err := creds.Ends(); err == nil {
			all = append(all, Certificate{"cluster ca", ca}, Certificate{"cluster node", own})
		}
	}
	return all
}

// showCertificates is Certificates for the API.
func (n *Node) showCertificates() (all []client.Certificate) {
	for _, c := range n.Certificates() {
		all = append(all, client.Certificate{Name: c.Name, Ends: client.Time{Time: c.Ends.UTC()}})
	}
	return all
}

// certificates returns those that are shown to peers of SIP.
func (s *Secure) certificates() (all []Certificate) {
	add := func(name string, c *tls.Certificate) {
		if c == nil || len(c.Certificate) == 0 {
			return
		}
		if leaf, err := x509.ParseCertificate(c.Certificate[0]); err == nil {
			all = append(all, Certificate{name, leaf.NotAfter})
		}
	}
	add("sip", &s.Certificate)
	for _, id := range slices.Sorted(maps.Keys(s.Trunks)) {
		add("trunk "+id, s.Trunks[id].Certificate)
	}
	return all
}

// certificateAlarms says which of them have ended, or will soon.
func (n *Node) certificateAlarms(now time.Time) (all []alarm.Alarm) {
	for _, c := range n.Certificates() {
		left := c.Ends.Sub(now)
		if left > endsSoon {
			continue
		}
		a := alarm.Alarm{Subject: string(n.id) + " " + c.Name, Text: "ends in " + days(left), Severity: alarm.Warning, After: certificatePatience}
		if left <= endsNow {
			a.Severity = alarm.Critical
		}
		if left <= 0 {
			a.Text = "has expired on " + c.Ends.UTC().Format(time.DateOnly)
		}
		if c.Name == "cluster ca" || c.Name == "cluster node" {
			a.Next = "tandem cluster rotate"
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

// warnExpired says at the start which certificates have ended: an alarm comes later.
func (n *Node) warnExpired(now time.Time) {
	for _, c := range n.Certificates() {
		if !c.Ends.After(now) {
			n.log.Warn("certificate has expired", "name", c.Name, "ended", c.Ends)
		}
	}
}

// CheckCertificates says what is wrong with the certificates of SIP that a configuration
// names: a file that cannot be read, a key that does not fit, one that has ended.
func CheckCertificates(c config.Config, now time.Time) error {
	s, err := loadSecure(&c.SIP)
	if err != nil {
		return err
	}
	for _, one := range s.certificates() {
		if !one.Ends.After(now) {
			return fmt.Errorf("the certificate for %s expired on %s", one.Name, one.Ends.UTC().Format(time.DateOnly))
		}
	}
	return nil
}
