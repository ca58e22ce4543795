package fsm

import (
	"testing"

	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
)

// A secret is re-encrypted only if it has not changed since it was read. A change that was made meanwhile is kept, and
// the visible state stays the same.
func TestResealKeepsChanges(t *testing.T) {
	s := New(Config{})
	for _, r := range []core.Record{
		&ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"},
		&ledger.Account{ID: "telco", Type: ledger.Carrier, Currency: "USD"},
		&directory.Phone{Number: "1001", Account: "acme", Secrets: []directory.Secret{{Algorithm: "MD5", HA1: []byte("old")}, {Algorithm: "SHA-256", HA1: []byte("changed")}}},
		&directory.MappingGateway{ID: "in", Account: "acme", Access: directory.Access{User: "in", Digests: directory.Digests{MD5: "old"}}},
		&directory.RoutingGateway{ID: "out", Account: "telco", Prefixes: []string{"44"}, Host: "telco.example", Login: directory.Login{User: "us", Password: "changed"}},
		&alarms.Channel{ID: "noc", URL: "https://noc.example", Password: "old"},
	} {
		if r := s.Apply(s.Index()+1, Entry{Commands: []core.Command{{Body: &Put{Record: r}}}}).Results[0]; r.Code != core.OK {
			t.Fatal(r.Detail)
		}
	}
	before, _ := s.Directory.Phone("1001")
	r := s.Apply(s.Index()+1, Entry{Commands: []core.Command{{Body: &Reseal{Secrets: []Resealed{
		{SecretOfPhone, 0, "1001", "old", "new"}, {SecretOfPhone, 0, "1001", "former", "new"},
		{SecretOfMapping, 0, "in", "old", "new"}, {SecretOfRouting, 0, "out", "old", "new"}, {SecretOfRouting, 0, "nobody", "old", "new"},
		{SecretOfRecord, core.SubjectChannel, "noc", "old", "new"}, {SecretOfRecord, core.SubjectChannel, "nobody", "old", "new"}, {SecretOfRecord, core.SubjectNode, "noc", "old", "new"},
	}}}}}).Results[0]
	p, _ := s.Directory.Phone("1001")
	in, _ := s.Directory.MappingGateway("in")
	out, _ := s.Directory.RoutingGateway("out")
	if r.Code != core.OK || r.Count != 3 || s.SecretRecords()[0].(*alarms.Channel).Password != "new" || string(p.Secrets[0].HA1) != "new" || string(p.Secrets[1].HA1) != "changed" ||
		in.Access.MD5 != "new" || out.Login.Password != "changed" {
		t.Errorf("%+v: %+v, %+v, %+v", r, p.Secrets, in.Access, out.Login)
	}
	if string(before.Secrets[0].HA1) != "old" {
		t.Error("a view of the state has changed")
	}
}
