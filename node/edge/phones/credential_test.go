package phones

import (
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
)

func TestCredential(t *testing.T) {
	w := newWorld(t)
	w.apply(&directory.SetCredential{Phone: "1001", ID: "web", For: 5 * time.Minute, MaxLength: time.Minute})
	user := directory.CredentialUser("1001", "web")
	password := CredentialPassword([]byte("credentials"), user)
	p := w.phone("1001", password)
	p.login = user
	invite := func() answer {
		a := p.send("INVITE", nil)
		p.count = 0
		return p.send("INVITE", a.header.Values("Proxy-Authenticate"))
	}
	const contact = "Contact: <sip:web@198.51.100.7>;expires=600"
	if a := p.register(contact); a.status != 200 || a.header.Get("Contact") != "<sip:web@198.51.100.7>;expires=300" {
		t.Errorf("REGISTER got %+v", a)
	}
	if a := p.register("Contact: *", "Expires: 0"); a.status != 403 {
		t.Errorf("removing all contacts got %+v", a)
	}
	if a := invite(); a.header.Get("X-Number") != "1001" || a.header.Get("X-Credential") != "web" {
		t.Errorf("INVITE got %+v", a)
	}
	p.user = "1002"
	if a := p.register(contact); a.status != 403 {
		t.Errorf("registering another phone got %+v", a)
	}
	p.user, p.password = "1001", "wonder"
	if a := invite(); a.status != 407 {
		t.Errorf("with the phone's password, INVITE got %+v", a)
	}
	p.password = password
	w.pass(5 * time.Minute)
	w.apply(&fsm.Tick{})
	if a := invite(); a.status != 407 {
		t.Errorf("after the expiry, INVITE got %+v", a)
	}
}

// The successor of a connection gets the requests of its calls.
func TestCredentialSucceedsOnlyItsOwnConnection(t *testing.T) {
	for first, want := range map[string]int{"web": 1, "other": 0, "": 0} {
		w := newWorld(t)
		for _, id := range []string{"web", "other"} {
			w.apply(&directory.SetCredential{Phone: "1001", ID: id, For: time.Hour, MaxLength: time.Minute})
		}
		register := func(connection, credential string) *directory.PutBinding {
			return &directory.PutBinding{
				Number: "1001", CallID: connection, CSeq: 1, Contacts: []directory.Contact{{URI: "sip:a@a.invalid", For: time.Hour}},
				Flow: directory.Flow{
					ServiceAddr: "127.0.0.1", Via: "wss", Peer: addrOf(w.addr), Node: "n1", Incarnation: 1, ID: connection, Credential: credential,
				},
			}
		}
		w.apply(register("1", first))
		if got := (&Listener{s: w.service}).earlierConnections(register("2", "web")); len(got) != want {
			t.Errorf("after a registration with the credential %q, the earlier connections are %v", first, got)
		}
	}
}
