package phones

import (
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/sip/auth"
)

func TestWeakPasswordWorksOnlyFromFixedSources(t *testing.T) {
	for _, c := range []struct {
		network, check, account string
		status                  int
	}{
		{"127.0.0.0/24", "1", "acme", 200}, {"127.0.0.0/24", "0", "acme", 401}, {"127.0.0.0/24", "1", "other", 401},
		{"127.0.0.0/8", "1", "acme", 401}, {"192.0.2.0/24", "1", "acme", 401},
	} {
		w := newWorld(t)
		network, err := core.ParsePrefix(c.network)
		if err != nil {
			t.Fatal(err)
		}
		p := &directory.Phone{Number: "1001", Account: c.account}
		for _, a := range []auth.Algorithm{auth.SHA256, auth.MD5} {
			p.Secrets = append(p.Secrets, directory.Secret{Algorithm: string(a), Realm: "tandem", HA1: MarkWeak(auth.HA1("1001", "tandem", "1234", a))})
		}
		for _, body := range []core.Body{
			&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", AccessIPs: []core.Prefix{network}}},
			&fsm.Put{Record: &ledger.Account{ID: "other", Type: ledger.Customer, Currency: "USD"}},
			&fsm.Put{Record: p}, &core.SetParameter{Name: "SS_ACCESS_IP_CHECK", Value: c.check},
		} {
			if r := w.apply(body); r.Code != core.OK {
				t.Fatal(r)
			}
		}
		if a := w.phone("1001", "1234").register("Contact: <sip:1001@198.51.100.7>"); a.status != c.status {
			t.Errorf("%+v: got %d", c, a.status)
		}
	}
}
