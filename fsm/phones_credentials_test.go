package fsm_test

import (
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
)

// The calls of a menu would escape the limits of a credential.
func TestCredentialIsNotRecognisedByAMenu(t *testing.T) {
	for credential, want := range map[string]string{"": "balance", "web": "enter-pin"} {
		p := withCards(t)
		p.must("phone 1001 account=acme\ncredential 1001 web to=800 calls=1")
		p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "1001", Account: "acme"}})
		start := &calls.StartCall{Call: call("a"), Phone: "1001", Credential: credential, Caller: "1001", Callee: "800", ServiceAddr: "203.0.113.1"}
		p.hears(p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: start}), "ok")
		p.order("ok", &calls.AnswerCall{Call: start.Call, Epoch: 1})
		p.hears(p.press(start.Call, "."), want)
	}
}

func TestCredentialCannotChooseTheRoutingNumber(t *testing.T) {
	for credential, want := range map[string]string{"": "4917055555", "web": ""} {
		p := funded(t)
		p.must("phone 1001 account=acme\nset phone 1001 routing_number=on\ncredential 1001 web to=4915112345 calls=1")
		start := &calls.StartCall{Call: call("a"), Phone: "1001", Credential: credential, Caller: "1001", Callee: "+4915112345;npdi;rn=+4917055555"}
		p.hears(p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: start}), "ok")
		if c, _ := p.state.Calls.Call(start.Call); strings.TrimPrefix(c.Ported.Routing, "+") != want {
			t.Errorf("with the credential %q, the routing number is %q", credential, c.Ported.Routing)
		}
	}
}

func TestCredentialsAreRevokedBeyondTheDailyBudget(t *testing.T) {
	p := withReseller(t)
	order := func(want, line string) {
		t.Helper()
		w := p.parse(line)
		do, _ := fsm.AppendBody(nil, "", commands[w.at(0)](p, w))
		p.order(want, &fsm.Change{By: access.Author{Reseller: "north"}, Do: do})
	}
	for _, id := range []string{"a", "b", "c"} {
		order("ok", "credential 1000 "+id+" to=49* calls=1")
	}
	order("full", "credential 1000 d to=49* calls=1")
	order("ok", "credential 1000")
	order("full", "credential 1000")
}

func TestPhonesOnWebSocketsAreListedBeforeTheLevelRises(t *testing.T) {
	p := storyAt(t, 1)
	p.must("node n1 at=10.0.0.1\nphone 1001 account=acme\nphone 1002 account=acme")
	p.must("register 1001 sip:a@a.invalid service=10.0.0.1 via=wss flow=1\nregister 1002 sip:b@192.0.2.77 service=10.0.0.1")
	if got := p.state.LevelChanges(2); len(got) != 1 || got[0].Keep != "tandem phone set 1001 --srtp off" {
		t.Errorf("%+v", got)
	}
	phone := *p.state.Directory.FindPhone("1001")
	phone.Profile.SRTP = directory.SRTPOff
	if p.order("ok", &fsm.Put{Record: &phone}); len(p.state.LevelChanges(2)) > 0 {
		t.Errorf("with srtp off: %+v", p.state.LevelChanges(2))
	}
}

func TestCredentialReplacesOnlyItsOwnCalls(t *testing.T) {
	for owner, want := range map[string]string{"web": "ok", "": "callee-forbidden", "other": "callee-forbidden"} {
		for _, by := range []string{"INVITE", "REFER"} {
			p := funded(t)
			p.must("node n1 at=203.0.113.1\nphone 1001 account=acme\ncredential 1001 web to=49* calls=2\ncredential 1001 other to=49* calls=1")
			start := func(name, credential string, replaces calls.CallLeg) string {
				return p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: &calls.StartCall{
					Call: call(name), Phone: "1001", Credential: credential, Caller: "1001", Callee: "4915112345", ServiceAddr: "203.0.113.1", Replaces: replaces,
				}})
			}
			p.hears(start("a", owner, calls.CallLeg{}), "ok")
			p.order("ok", &calls.AnswerCall{Call: call("a"), Epoch: 1})
			if by == "INVITE" {
				p.hears(start("b", "web", calls.CallLeg{Call: call("a"), Leg: calls.LegA}), want)
				continue
			}
			p.hears(start("b", "web", calls.CallLeg{}), "ok")
			p.order("ok", &calls.AnswerCall{Call: call("b"), Epoch: 1})
			p.order(want, &calls.ReferCall{Call: call("b"), Epoch: 1, By: calls.LegA, CSeq: 2, Replaces: call("a"), Replaced: calls.LegA})
		}
	}
}

func TestCredentialCannotUseACallback(t *testing.T) {
	for _, c := range []struct{ requests, answers, want string }{{"", "", "dialled"}, {"web", "", "no callback"}, {"", "web", "not dialled"}} {
		p := withCards(t)
		p.must("phone 4930100 account=acme\ncredential 4930100 web to=801 calls=1")
		p.must("register 4930100 sip:web@192.0.2.77 service=203.0.113.1 credential=" + c.answers)
		p.order("ok", &fsm.Put{Record: &ivr.AccessNumber{Number: "801", Service: ivr.ServiceCallback}})
		p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "4930100", Account: "acme"}})
		start := &calls.StartCall{Call: call("a"), Phone: "4930100", Credential: c.requests, Caller: "4930100", Callee: "801", ServiceAddr: "203.0.113.1"}
		p.hears(p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: start}), "callee-busy")
		p.must("+10s")
		p.order("ok", &fsm.Tick{})
		got := "no callback"
		if live, _ := p.state.Calls.Count(); live > 0 {
			p.press(p.answerPlaced().ID, "..4915112345#..")
			live, _ = p.state.Calls.Count()
			got = map[bool]string{true: "dialled", false: "not dialled"}[live > 1]
		}
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
