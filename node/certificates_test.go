package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"testing"
	"time"

	"tandem/node/notify/alarm"
)

// The end of a certificate is an alarm thirty days before, and a grave one seven days
// before and from then on.
func TestCertificateAlarms(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	ends := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: ends.AddDate(-1, 0, 0), NotAfter: ends}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{id: "n1", opts: Options{SIP: SIP{Secure: Secure{Certificate: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}}}}}
	for _, c := range []struct {
		left     time.Duration
		severity alarm.Severity
		text     string
	}{
		{31 * 24 * time.Hour, 0, ""},
		{29 * 24 * time.Hour, alarm.Warning, "ends in 29 days"},
		{25 * time.Hour, alarm.Critical, "ends in 1 day"},
		{-time.Hour, alarm.Critical, "has expired on 2027-03-01"},
	} {
		got := n.certificateAlarms(ends.Add(-c.left))
		if c.text == "" && len(got) == 0 {
			continue
		}
		if len(got) != 1 || got[0].Text != c.text || got[0].Severity != c.severity || got[0].Subject != "n1 sip" {
			t.Errorf("%v before the end: %+v", c.left, got)
		}
	}
}
