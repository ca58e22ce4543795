package fsm_test

import (
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

func TestNewPasswordRemovesRegistrations(t *testing.T) {
	const mapping = "set mapping-gateway 1001 account=acme username=box addrs=192.0.2.64/26"
	const routing = "set routing-gateway 1001 account=carrier prefixes=33 dynamic=true username=box sources=192.0.2.64/26"
	const sip, h323 = "\nregister gateway:box sip:box@h", " protocol=h323\nbind-gateway box from=192.0.2.77:1719 stamp=100 "
	for lines, kind := range map[string]core.SubjectKind{
		"phone 1001 account=acme\nregister 1001 sip:1@h": core.SubjectPhone,
		mapping + sip: core.SubjectMapping, routing + sip: core.SubjectRouting,
		mapping + h323 + "mapping": core.SubjectMapping, routing + h323 + "routing": core.SubjectRouting,
	} {
		p, about := funded(t), core.Subject{Kind: kind, ID: "1001"}
		p.must(lines)
		p.order("ok", &fsm.Put{Record: p.state.Record(about)})
		for _, want := range []bool{true, false} {
			record, registered := p.state.Record(about), p.state.Directory.CountBindings() > 0
			switch r := record.(type) {
			case *directory.Phone:
				r.Secrets = []directory.Secret{{Algorithm: "MD5", Realm: "r", HA1: []byte("new")}}
			case *directory.MappingGateway:
				r.Access.Digests, registered = directory.Digests{Realm: "r", MD5: "new", SHA256: "new", Password: "new"}, registered || r.Binding.Active()
			case *directory.RoutingGateway:
				r.Login.Password, registered = "new", registered || r.Binding.Active()
			}
			if registered != want {
				t.Errorf("%q: registered is %t, want %t", lines, registered, want)
			}
			p.order("ok", &fsm.Put{Record: record})
		}
	}
}

func TestReplacedRegistrationsAreCounted(t *testing.T) {
	p := funded(t)
	p.must(`
		param SS_ENDPOINT_REGISTER_REPLACE 1
		phone 1001 account=acme
		register 1001 sip:1@h
		register 1001 sip:1@h cseq=2
		register 1001 sip:2@h from=192.0.2.72:5060
		register 1001 sip:2@h from=192.0.2.73:5060 cseq=2`)
	if got := copyOf(t, p.state).Directory.ReplacedBindings(); got != 2 {
		t.Errorf("%d replacements, want 2", got)
	}
}

func TestLeavingResellerDisablesLogins(t *testing.T) {
	for to, want := range map[string]bool{"": true, "south": true, "north": false, "below": false} {
		p := funded(t)
		for _, id := range []string{"north", "south", "below reseller=north", "shop reseller=north"} {
			p.must("set account " + id + " type=customer currency=USD is_reseller=true")
		}
		p.must("set user sam role=portal account=shop\nset account shop reseller=" + to)
		if u, _ := p.state.Access.User("sam"); u.Disabled != want {
			t.Errorf("after a move to %q, disabled is %t", to, u.Disabled)
		}
	}
}

func TestResellerCannotFindForeignDomains(t *testing.T) {
	p := funded(t)
	p.must(`
		set account north type=customer currency=USD is_reseller=true reseller_numbers=1
		set account shop type=customer currency=USD reseller=north
		set domain own.example account=north
		set domain foreign.example account=acme`)
	try := func(domain string) string {
		r := p.state.Permits(access.Author{Reseller: "north"}, &fsm.Put{Record: &directory.Phone{Number: "1001", Account: "shop", Domain: domain}})
		return strings.ReplaceAll(r.Detail, domain, "")
	}
	if own, foreign, missing := try("own.example"), try("foreign.example"), try("missing.example"); own != "" || foreign == "" || foreign != missing {
		t.Errorf("own: %q, foreign: %q, missing: %q", own, foreign, missing)
	}
}
