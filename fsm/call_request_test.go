package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/stir"
)

// A caller who waits in the switch for a second call is one conversation, and needs only one line.
func TestOneConversationNeedsOneLine(t *testing.T) {
	for _, path := range callPaths() {
		if path.kinds&(calls.KindForward|calls.KindBoundNumber|calls.KindDelivery) == 0 {
			continue
		}
		t.Run(path.name, func(t *testing.T) {
			x := newCell(t, &path, "plain", directory.LookupAnswer{})
			x.do("set account acme max_calls=1 max_cps=1\nset account north max_calls=1 max_cps=1\nset {device} max_calls=1")
			if !x.call(false).admitted {
				t.Error(x.result)
			}
		})
	}
}

func TestEmergencyAllowance(t *testing.T) {
	for setting, want := range map[string]string{
		"set account n.s.shop locked=true": "allowance", "set account n locked=true": "allowance", "set account n max_calls=2": "allowance",
		"set phone 7001 max_out=1": "allowance", "set account n.s.shop credit=0": "allowance", "set phone 7001 max_out=3": "ok",
	} {
		t.Run(setting, func(t *testing.T) {
			p := funded(t)
			p.must(resold + "\nparam EMERGENCY_CALL_ALLOWANCE 2\nlist emergency 112\nset routing-gateway carrier-out prefixes=112\n" + setting)
			p.must("start c1 phone=7001 callee=112\nstart c2 phone=7001 callee=112")
			p.state = copyOf(t, p.state)
			p.hears(p.run("start c3 phone=7001 callee=112"), want)
			p.must("start c4 mapping_gateway=n.s.gw callee=7112\nend c4\nend c1\nstart c5 phone=7001 callee=112")
		})
	}
	t.Run("many sources", func(t *testing.T) {
		p := funded(t)
		p.must(resold + "\nparam EMERGENCY_CALL_ALLOWANCE 2\nlist emergency 112\nset routing-gateway carrier-out prefixes=112\nset account n locked=true")
		for n := 7100; n < 7112; n++ {
			p.must(fmt.Sprintf("set phone %d account=n.s.shop\nstart c%[1]d phone=%[1]d callee=112", n))
		}
		p.hears(p.run("start second phone=7100 callee=112"), "allowance")
		p.must("set phone 7200 account=n.s.spare\nstart spare phone=7200 callee=112")
		p.hears(p.run("start shared phone=7200 callee=112"), "allowance") // the reseller's allowance covers all its customers
	})
}

// A carrier may route by the To header, which a signed call keeps.
func TestSignedToPassesTheRules(t *testing.T) {
	const other = "494011111111"
	for _, c := range []struct{ setUp, to, want string }{
		{"", "+" + matrixCallee, "+" + matrixCallee},
		{"", "77" + matrixCallee, matrixCallee},
		{"", other, other},
		{"block " + other + " both", other, ""},
		{"block " + other + " both", "4930" + other, ""}, // the signature names only the end of the number
		{"block " + other + " both\nlist emergency {callee}", other, ""},
		{"block " + other + " list=no-answer scope=second-out", other, ""},
		{"list l " + other + "\nset routing-gateway carrier-out callee_blacklist=l", other, ""},
		{"set {device} deny_callee=4940", other, ""},
		{"set account north block_callee=4940", other, ""},
		{"set fraud-rule f action=forbid prefixes=4940", other, ""},
		{"list emergency {callee}", other, ""},
		{"set routing-gateway carrier-out deny_callee=4940", other, ""},
		{"price cost 4940!:0", other, ""},
		{"price cost 4940:5/1/1", other, ""},
		{"set routing-gateway carrier-out callee_plan=:494", other, ""}, // the carrier would remove its tech prefix
		{"", "03012345678", matrixCallee},
		{"price std 4940!:0", other, ""},
		{"price std 4940:5/1/1", other, ""},
		{"price wholesale 4940:5/1/1", other, ""},
	} {
		x := newCell(t, &callPath{setUp: c.setUp}, "tech", directory.LookupAnswer{})
		x.invite(calls.StartCall{
			MappingGateway: "acme-in", Identity: directory.Identity{To: c.to}, Signed: &stir.Evidence{Verdict: stir.Verdict{Result: stir.Unchecked}, Dest: []string{other}},
		})
		if got, admitted := x.state.Calls.Call(call("new")); !admitted || got.Identity.Value().To != c.want {
			t.Errorf("%s: %s To %s became %q, want %q", c.setUp, x.result, c.to, got.Identity.Value().To, c.want)
		}
	}
}

// A steering prefix that the customer dials is known only from the routes that remove it.
func TestDialledSteeringPrefix(t *testing.T) {
	path := &callPath{kinds: calls.KindTrunk, has: outgoing, place: func(x *cell) {
		x.tech = "99"
		x.invite(calls.StartCall{MappingGateway: "acme-in"})
	}}
	for _, r := range matrixRules() {
		switch r.name {
		case "longer prefix", "tax", "carrier's tax", "package", "package for another country", "locked rate", "reseller's locked rate", "blacklisted callee":
			t.Run(r.name, func(t *testing.T) { newCell(t, path, "plain", r.answer).check(&r) })
		}
	}
}

// TestRulesFollowTheCall covers rules that must hold across several calls of one conversation.
func TestRulesFollowTheCall(t *testing.T) {
	const (
		dids     = "set DID 4989111 account=acme forward={callee}\nset DID 4989222 account=acme forward=4989111\n"
		listed   = "set mapping-gateway carrier-in callee_blacklist=callees\n"
		counting = "param SS_BLACK_LIST_CALLER_MALICIOUS_CALL_LIMIT 2\n" + dids + "start a mapping_gateway=carrier-in callee=4989111\n"
	)
	for name, c := range map[string]struct{ before, last, want string }{
		"own DID": {dids + "set {device} deny_callee=4930\nstart a callee=4989111\nstart b after=a", "start c after=b", "callee-forbidden"},
		"another customer's DID": {dids + "set mapping-gateway other-in deny_callee=4930\nstart a mapping_gateway=other-in callee=4989111\nstart b after=a",
			"start c after=b", "ok"},
		"two DIDs": {dids + listed + "start a mapping_gateway=carrier-in callee=4989222\nstart b after=a\nstart c after=b", "start d after=c", "callee-forbidden"},
		"DID and phone": {listed + "set phone 7001 account=acme forward_always={callee}\nset DID 4989111 account=acme phone=7001\n" +
			"start a mapping_gateway=carrier-in callee=4989111", "start b after=a", "callee-forbidden"},
		"own phone": {"set {device} deny_callee=4930\nset phone 4989111 account=acme forward_always={callee}\nstart a callee=4989111",
			"start b after=a", "callee-forbidden"},
		"steering and an extra digit": {"price std 4930:6000/60/60", "start a callee=99" + matrixCallee + "0000000", "no-money"},
		"supplier's lookup": {dids + lookup + " mapping_gateways=carrier-in\nstart a mapping_gateway=carrier-in callee=4989111",
			"start b after=a lookup=l blocked callee=" + matrixCallee, "callee-blocked"},
		"forged caller":           {counting + "start b after=a", "start c", "ok"},
		"malicious caller of DID": {counting, "start b mapping_gateway=carrier-in callee=4989111", "caller-blocked"},
		"locked rate after #":     {"price std 4930!:0", "start a callee=49#" + matrixCallee, "is locked"},
		"rewritten emergency number": {"list emergency 112\nblock {callee} both\nset routing-gateway carrier-out prefixes=112 callee_plan=112:{callee}",
			"start a callee=112", "no-route"},
		"steered redirect": {"set {device} callee_plan=:99\nset routing-gateway carrier-out prefixes=99\ndelete routing_gateway second-out\nstart a",
			"divert a to=" + matrixCallee, "ok"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCell(t, &callPath{setUp: c.before}, "plain", directory.LookupAnswer{})
			if got := x.run(c.last); !strings.Contains(got, c.want) || c.want == "ok" && !strings.HasPrefix(got, "ok") {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// A caller number that an exemption has let in must be checked before a transfer sends it out.
func TestTransferChecksExemptCaller(t *testing.T) {
	x := newCell(t, &callPath{setUp: "set {device} own_callers=true\nlist emergency 4989000000\n" + oldCall + "answer old"}, "plain", directory.LookupAnswer{})
	x.order("caller-forbidden", &calls.ReferCall{Call: call("old"), Epoch: 1, By: calls.LegA, CSeq: 2, Callee: matrixCallee})
}

func TestTransferChecksCallerOfReplacement(t *testing.T) {
	x := newCell(t, &callPath{setUp: oldCall + "answer old\nset {device} own_callers=true"}, "plain", directory.LookupAnswer{})
	x.invite(calls.StartCall{MappingGateway: "acme-in", Replaces: calls.CallLeg{Call: call("old"), Leg: calls.LegA}})
	x.must("answer new")
	x.order("caller-forbidden", &calls.ReferCall{Call: call("new"), Epoch: 1, By: calls.LegA, CSeq: 2, Callee: matrixCallee})
}

func TestSignedToOnEveryPath(t *testing.T) {
	for _, path := range callPaths() {
		x := newCell(t, &path, "plain", directory.LookupAnswer{})
		if x.signedTo = "494011111111"; !x.call(false).admitted {
			t.Errorf("%s: %s", path.name, x.result)
		}
	}
}

// A cancelled call must not stop anybody's calls once the carrier has confirmed the CANCEL.
func TestConfirmedCancelsStopNoCalls(t *testing.T) {
	x := newCell(t, &callPath{setUp: `price std 4930:60/60/60
set DID 4989111 account=acme forward={callee}
set account shop type=customer currency=USD rate_table=std reseller=north credit=1000
set mapping-gateway shop-in account=shop addrs=192.0.2.30
price wholesale 4930:60/60/60`}, "plain", directory.LookupAnswer{})
	cancel := func(id string) {
		x.order("ok", &calls.EndCall{Call: call(id), Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled, Attempts: []calls.Attempt{{Gateway: "carrier-out"}}})
		x.must("beat closed=" + id)
	}
	for _, n := range []string{"1", "2"} {
		x.do("start did" + n + " mapping_gateway=carrier-in callee=4989111\nstart out" + n + " after=did" + n)
		cancel("out" + n)
		x.do("start shop" + n + " mapping_gateway=shop-in callee={callee}")
		cancel("shop" + n)
	}
	x.must("start again mapping_gateway=shop-in")
	x.must("start own")
}

func TestAccountNamedLikeCardIsNoCard(t *testing.T) {
	x := newCell(t, &callPath{has: withCard}, "plain", directory.LookupAnswer{})
	x.do("set card-batch b block_callee=49\naccount {payer} table=std\ntopup {payer} 10\nset {device} account={payer}\nstart a")
}
