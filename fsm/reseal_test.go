package fsm

import "testing"

// A secret is sealed anew only while it is the one that was opened: what somebody has
// changed meanwhile stays, and so does what others see of the state.
func TestResealKeepsChanges(t *testing.T) {
	s := New(Config{})
	s.phones.put("1001", Phone{Number: "1001", Secrets: []Secret{{Algorithm: "MD5", HA1: []byte("old")}, {Algorithm: "SHA-256", HA1: []byte("changed")}}})
	s.mappings.put("in", MappingGateway{ID: "in", Access: Access{User: "in", Digests: Digests{MD5: "old"}}})
	s.routings.put("out", RoutingGateway{ID: "out", Login: Login{User: "us", Password: "changed"}})
	before, _ := s.Phone("1001")
	s.channels.put("noc", Channel{ID: "noc", Password: "old"})
	r := s.Apply(1, Entry{Commands: []Command{{Body: &Reseal{Secrets: []Resealed{
		{KeeperPhone, 0, "1001", "old", "new"}, {KeeperPhone, 0, "1001", "former", "new"},
		{KeeperMapping, 0, "in", "old", "new"}, {KeeperRouting, 0, "out", "old", "new"}, {KeeperRouting, 0, "nobody", "old", "new"},
		{KeeperRecord, SubjectChannel, "noc", "old", "new"}, {KeeperRecord, SubjectChannel, "nobody", "old", "new"}, {KeeperRecord, SubjectNode, "noc", "old", "new"},
	}}}}}).Results[0]
	p, _ := s.Phone("1001")
	in, _ := s.MappingGateway("in")
	out, _ := s.RoutingGateway("out")
	if r.Code != OK || r.Count != 3 || s.SecretRecords()[0].(*Channel).Password != "new" || string(p.Secrets[0].HA1) != "new" || string(p.Secrets[1].HA1) != "changed" ||
		in.Access.MD5 != "new" || out.Login.Password != "changed" {
		t.Errorf("%+v: %+v, %+v, %+v", r, p.Secrets, in.Access, out.Login)
	}
	if string(before.Secrets[0].HA1) != "old" {
		t.Error("a view of the state has changed")
	}
}
