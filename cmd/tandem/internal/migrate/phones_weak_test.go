package migrate

import (
	"fmt"
	"strings"
	"testing"
)

func TestWeakPasswords(t *testing.T) {
	const weak, second = "e_phone 1 password=123456", "; e_phone 2 e164=8002 customer_id=1 password=y8-Lr3-nx0; e_phonesetting 2 phone_id=2"
	for _, tt := range []struct{ changes, sources, want string }{
		{weak, "8001=198.51.100.7", "123456 [192.0.2.1/32 198.51.100.7/32] accepted"},
		{weak + second, "8001=198.51.100.7 8002=198.51.100.7,2001:db8::/64", "123456 [192.0.2.1/32 198.51.100.7/32 2001:db8::/64] accepted"},
		{weak, "", "<nil> <nil> disabled"},
		{weak, "8009=198.51.100.7", "<nil> <nil> disabled left out"},
		{weak + second, "8001=198.51.100.7", "<nil> <nil> disabled"},
		{weak + "; e_gatewaymapping 1 remoteips=10.0.0.0/8", "8001=198.51.100.7", "<nil> <nil> disabled"},
		{"e_phone 1 password=", "8001=198.51.100.7", "<nil> <nil> disabled"},
		{"e_phone 1 password=${TANDEM_TOKEN}", "8001=198.51.100.7", "<nil> <nil> disabled"},
		{"", "8001=198.51.100.7", "x7-Kq2-mw9 <nil>"},
	} {
		p := translatedWith(t, tt.changes, Options{PhoneSources: strings.Fields(tt.sources)})
		var phone *object
		for _, o := range p.objects {
			if o.name == "8001" {
				phone = o
			}
		}
		got := fmt.Sprintf("%v %v", phone.settings["password"], p.accounts["1"].settings["access_ips"])
		for _, f := range p.Findings {
			got += " " + f.Effect
		}
		if got != tt.want || phone.disabled != strings.Contains(got, "disabled") || strings.Contains(string(p.findingsFile()), "123456") {
			t.Errorf("%+v: %s\n%s", tt, got, p.findingsFile())
		}
	}
	for _, o := range []Options{
		{PhoneSources: []string{"8001"}}, {PhoneSources: []string{"8001=0.0.0.0/0"}}, {PhoneSources: []string{"8001=office"}},
		{PhoneSources: []string{"8001=192.0.2.7"}, Switches: map[string]string{addressSwitch: "0"}},
	} {
		if o.Currency = "USD"; o.Check() == nil {
			t.Errorf("%+v is accepted", o)
		}
	}
}

func TestAlarmAddress(t *testing.T) {
	for text, want := range map[string]string{"a@example.com,b@example.com": "[a@example.com b@example.com]", "": "[]", "nobody": "<nil>"} {
		a := translated(t, "e_customer 1 alarmemail="+text).accounts["1"]
		if got := fmt.Sprint(a.settings["alarm_email"]); got != want || a.disabled {
			t.Errorf("%q: %s", text, got)
		}
	}
}
