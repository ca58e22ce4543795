package fsm_test

import (
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
)

// deliverDIDs creates a carrier's gateway for calls to DIDs, and the customer owner with a PBX.
const deliverDIDs = `set account telco type=carrier currency=USD
set account owner type=customer currency=USD rate_table=std credit=100
set mapping-gateway telco-in account=telco addrs=192.0.2.50 delivers_dids=true
set routing-gateway pbx account=owner addrs=192.0.2.60:5060
`

// A caller who forges a bound number must not skip the PIN by reaching the calling card service through a DID.
func TestDIDDoesNotVouchForCallers(t *testing.T) {
	p := withCards(t)
	p.must(deliverDIDs + "set DID 4930800 account=owner access_number=800")
	p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "4411", Card: "b-00001"}})
	p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "4412", Account: "owner"}})
	p.must("start dialled caller=4411 callee=4930800\nstart hop after=dialled\nanswer hop")
	p.hears(p.press(call("hop"), "."), "enter-pin")
	p.must("start untrusted from=192.0.2.50:5060 caller=4412 callee=4930800\nanswer untrusted")
	p.hears(p.press(call("untrusted"), "."), "enter-pin")

	carrier, _ := p.state.Directory.MappingGateway("telco-in")
	carrier.Profile.Trusted = true
	p.order("ok", &fsm.Put{Record: &carrier})
	p.must("start trusted from=192.0.2.50:5060 caller=4411 callee=4930800\nanswer trusted")
	p.hears(p.press(call("trusted"), "."), "balance")
}

func TestOverdueLockStopsDIDs(t *testing.T) {
	p := funded(t)
	p.must(deliverDIDs + `set account owner payment_days=1 lock_overdue=1 max_dids=5
set DID 4930800 account=owner gateway=pbx setup_fee=5
set DID 4930801 offered=true currency=USD
set letterhead default name=Provider
invoice owner
+120h
tick`)
	p.hears(p.run("start c1 from=192.0.2.50:5060 callee=4930800"), "callee-offline")
	p.hears(p.run("order pick 4930801 owner"), "locked")
	p.must("topup owner 5\nstart c2 from=192.0.2.50:5060 callee=4930800\norder pick 4930801 owner")
}

// The customer pays for the calls that forward or transfer an incoming call, but must not see a withheld caller in them.
func TestCallerStaysWithheld(t *testing.T) {
	p := funded(t)
	p.must(deliverDIDs + `node n1 at=203.0.113.1
set phone 1001 account=owner forward_always=4915112345
set DID 4930800 account=owner phone=1001
set DID 4930801 account=owner gateway=pbx
start c1 from=192.0.2.50:5060 callee=4930800 private
start forwarded after=c1 private
start c2 from=192.0.2.50:5060 callee=4930801 service=203.0.113.1 private
answer c2`)
	p.order("ok", &calls.TransferCall{Call: call("c2"), To: calls.Dial{Callee: "4915112345"}})
	live := p.state.Calls.List(calls.CallFilter{Account: "owner"}, core.CallID{}, 0)
	if shown := slices.IndexFunc(live, func(c calls.Call) bool { return !c.Withheld }); len(live) != 4 || shown >= 0 {
		t.Errorf("there are %d calls, and call %d shows its caller", len(live), shown)
	}
}

func TestDIDFeesOnInvoices(t *testing.T) {
	p := funded(t)
	p.must(deliverDIDs + "set DID 4930800 account=owner gateway=pbx setup_fee=5 monthly_fee=3\nset letterhead default name=Provider\n+744h\ntick\ninvoice owner")
	lines := p.run("invoices owner lines=1")
	p.hears(lines, `number-setup "": 1,`)
	p.hears(lines, `number-rent "": 2,`)
}

func TestMovedDIDDoesNotKeepItsTarget(t *testing.T) {
	p := funded(t)
	p.must(deliverDIDs + "set DID 4930800 account=acme forward=4915112345 no_rest=true")
	p.hears(p.run("set DID 4930800 account=owner"), "calls would still go to 4915112345")
	p.must("set DID 4930800 account=owner forward= gateway=pbx")
}

func TestDIDWithoutTargetRingsItsPhone(t *testing.T) {
	p := funded(t)
	p.must(deliverDIDs + `set DID 4930800 last=4930809 account=owner
set phone 4930801 account=owner
set phone 4930802 account=acme
register 4930801 sip:desk@192.0.2.77
register 4930802 sip:desk@192.0.2.78`)
	p.hears(p.run("start c1 from=192.0.2.50:5060 callee=4930801"), "phone:4930801")
	p.hears(p.run("start c2 from=192.0.2.50:5060 callee=4930802"), "callee-offline")
}
