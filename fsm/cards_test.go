package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
)

const pinOne, pinTwo, wrongPIN = "11111111111111", "22222222222222", "99999999999999"

// withCards returns a story with the access number 800 and the active cards b-00001 and b-00002, each worth 1 USD.
func withCards(t *testing.T) *story {
	p := funded(t)
	p.must("node n1 at=203.0.113.1")
	p.order("ok", &fsm.Put{Record: &ivr.AccessNumber{Number: "800", Service: ivr.ServiceCards}})
	p.order("ok", &fsm.Put{Record: &cards.Batch{ID: "b", Value: billing.Unit, Currency: "USD", RateTable: "std"}})
	p.order("ok", &cards.Generate{Batch: "b", PINs: []core.Hash{p.state.Cards.HashPIN(pinOne), p.state.Cards.HashPIN(pinTwo)}})
	p.order("ok", &cards.SetStatus{Batch: "b", Status: cards.Active})
	return p
}

// ring sends a StartCall for a new call.
func (p *story) ring(caller, callee string) (core.CallID, string) {
	id := call(fmt.Sprint("a", p.index))
	start := &calls.StartCall{Call: id, MappingGateway: "acme-in", Caller: caller, Callee: callee, ServiceAddr: "203.0.113.1"}
	return id, p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: start})
}

// enter calls the access number 800 and presses keys. It returns the call and what its menu says afterwards.
func (p *story) enter(caller, keys string) (core.CallID, string) {
	p.t.Helper()
	id, _ := p.ring(caller, "800")
	p.order("ok", &calls.AnswerCall{Call: id, Epoch: 1})
	return id, p.press(id, "."+keys)
}

// press presses keys, where a dot ends the current wait. It returns what the menu says afterwards.
func (p *story) press(id core.CallID, keys string) string {
	p.t.Helper()
	for _, key := range []byte(strings.ReplaceAll(keys, ".", "\x00")) {
		c, _ := p.state.Calls.Call(id)
		input := &ivr.Continue{Call: id, Epoch: c.Epoch, Seq: c.Control.Dialogue.Seq, Input: menu.Input{Key: key}}
		p.order("ok", input)
		for _, n := range p.state.Notices() {
			if n.Type == core.NoticeDTMF && n.Subject != "number" {
				p.t.Errorf("a digit of a PIN is in an event: %+v", n)
			}
		}
		p.order("outdated", input)
	}
	c, _ := p.state.Calls.Call(id)
	return c.Control.Dialogue.Say
}

func (p *story) hears(got, want string) {
	p.t.Helper()
	if !strings.Contains(got, want) {
		p.t.Errorf("got %q, want %q", got, want)
	}
}

func TestCardFromTwoPhonesNeverOverdraws(t *testing.T) {
	p := withCards(t)
	p.must("price std 4930:0.3/60/60\n+1s")
	for _, caller := range []string{"4411", "4412"} {
		id, said := p.enter(caller, pinOne)
		p.hears(said, "balance,amount:1")
		p.state = copyOf(t, p.state)
		p.press(id, "4930123#..")
	}
	out := p.state.Calls.List(calls.CallFilter{Account: "card.b-00001"}, core.CallID{}, 0)
	if len(out) != 2 {
		t.Fatalf("the card has %d calls", len(out))
	}
	for _, c := range out {
		p.order("ok", &calls.AnswerCall{Call: c.ID, Epoch: 1})
	}
	for range 20 {
		p.must("+20s")
		for _, c := range p.state.Calls.List(calls.CallFilter{Account: "card.b-00001"}, core.CallID{}, 0) {
			p.apply(core.Command{Body: &calls.ExtendCall{Call: c.ID, Epoch: 1, QuotaSeq: c.QuotaSeq + 1}})
		}
	}
	for _, c := range out {
		p.order("ok", &calls.EndCall{Call: c.ID, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
		p.hears(p.press(c.Control.Peer, "."), "balance")
	}
	p.order("ok", &cards.SetStatus{Batch: "b", Status: cards.Expired})
	if u := p.state.Cards.Usage("b", p.now)[0]; u.Spent != billing.Unit*9/10 || u.Lapsed != billing.Unit/10 || u.Balance != 0 {
		t.Errorf("usage: %+v", u)
	}
	if unused := p.state.Cards.Usage("b", p.now)[1]; unused.Lapsed != billing.Unit || unused.Balance != 0 {
		t.Errorf("usage of the unused card: %+v", unused)
	}
	p.hears(p.press(out[0].Control.Peer, "4930123#."), "card-expired")
	p.order("ok", &fsm.Delete{Entity: core.SubjectCardBatch, ID: "b"})
	p.hears(p.press(out[1].Control.Peer, "4930123#."), "invalid-pin")
}

func TestCardCannotCallBlockedNumbers(t *testing.T) {
	p := withCards(t)
	p.order("ok", &fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: "4930123", List: fraud.NoAnswer}})
	id, _ := p.enter("4411", pinOne)
	p.hears(p.press(id, "4930123#."), "blocked,enter-number")
	p.hears(p.press(id, "800#."), "not-connected")
}

func TestGuessingIsLimited(t *testing.T) {
	p := withCards(t)
	try := func(caller, pin, want string) {
		t.Helper()
		id, said := p.enter(caller, pin)
		p.hears(said, want)
		p.order("ok", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
	}
	try("4411", pinOne, "balance")
	for range 5 {
		try("4411", "9#", "invalid-pin")
	}
	try("4411", pinTwo, "too-many-attempts")
	try("4411", pinOne, "balance") // an attacker who forges the number does not lock its owner out
	try("4412", wrongPIN, "invalid-pin")
	for i := range 94 {
		try(fmt.Sprint(45000+i), "9#", "invalid-pin")
	}
	p.state = copyOf(t, p.state)
	try("4413", pinTwo, "too-many-attempts")
	try("4411", pinOne, "balance")
	p.must("+10m")
	try("4413", pinTwo, "balance")
}

func TestRedeemCard(t *testing.T) {
	p := withCards(t)
	p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "4411", Card: "b-00001"}})
	if _, said := p.enter("4411", ""); strings.Contains(said, "balance") {
		t.Errorf("a caller number from an untrusted gateway is recognised: %s", said)
	}
	carrier, _ := p.state.Directory.MappingGateway("acme-in")
	carrier.Profile.Trusted = true
	p.order("ok", &fsm.Put{Record: &carrier})
	_, said := p.enter("4411", "")
	p.hears(said, "balance,amount:1")
	for _, pin := range []string{pinOne, pinTwo} {
		redeem := &cards.Redeem{PIN: p.state.Cards.HashPIN(pin), Account: "acme"}
		p.order("ok", redeem)
		p.order("invalid", redeem)
		p.hears(p.run(fmt.Sprint("reverse acme payment=", p.state.Ledger.NewestPayment())), "cannot be undone")
	}
	if a, _ := p.state.Ledger.Account("acme"); a.Balance.Funds != 100_002*billing.Unit {
		t.Errorf("acme has %s", a.Balance.Funds)
	}
	_, said = p.enter("4411", "")
	p.hears(said, "enter-pin")
}

func TestCallbacksAreLimited(t *testing.T) {
	p := withCards(t)
	p.order("ok", &fsm.Put{Record: &ivr.AccessNumber{Number: "801", Service: ivr.ServiceCallback}})
	p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "4930111", Account: "acme"}})
	for range 5 {
		for _, caller := range []string{"4930111", "4930111", "4930222"} {
			_, result := p.ring(caller, "801")
			p.hears(result, "callee-busy")
		}
		p.state = copyOf(t, p.state)
		p.must("+3s")
		p.order("ok", &fsm.Tick{})
	}
	if live, _ := p.state.Calls.Count(); live != 3 {
		t.Errorf("%d callbacks, want 3", live)
	}
}

func TestTenantCannotFillTheCallbacks(t *testing.T) {
	p := withCards(t)
	p.must("set account other type=customer currency=USD rate_table=std allow_debt=true")
	p.order("ok", &fsm.Put{Record: &ivr.AccessNumber{Number: "801", Service: ivr.ServiceCallback}})
	request := func(caller, account string) int {
		p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: caller, Account: account}})
		p.ring(caller, "801")
		bounds := p.state.IVR.Bounds()
		return bounds[slices.IndexFunc(bounds, func(b core.Bound) bool { return b.Name == "waiting_callback" })].Used
	}
	for n := range 500 {
		request(fmt.Sprint(4930000+n), "acme")
	}
	p.state = copyOf(t, p.state)
	if same, other := request("4940111", "acme"), request("4940222", "other"); same != 500 || other != 501 {
		t.Errorf("%d callbacks wait after one tenant's flood, and %d after another tenant's request", same, other)
	}
}
