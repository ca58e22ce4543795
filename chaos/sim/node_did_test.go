package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/chaos/workload"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/sip"
)

// deliverDIDs turns the test's caller into the carrier that delivers the calls to DIDs.
func (x *exchange) deliverDIDs() {
	x.do(&fsm.Put{Record: &directory.MappingGateway{
		ID: "in", Account: "telco", DeliversDIDs: true, Addrs: []core.Prefix{{IP: customer.As16(), Bits: 128}},
	}})
}

// Sixty concurrent calls to a toll-free range arrive through three nodes. The prepaid customer has money for ten
// minutes, and the callers never hang up. The replay checks the customer's balance at every log index.
func TestTollFreeRace(t *testing.T) {
	const calls, seconds, price = 60, 600, 1000
	for name, faults := range map[string]string{"peace": "", "kill in setup": "400ms kill leader for 5s", "kill in talk": "5s kill leader for 5s"} {
		t.Run(name, func(t *testing.T) {
			oneSeed(t, func(t *testing.T, seed uint64) {
				d := newDay(t, seed, wires[0].link)
				d.provision(1) // the supplier charges 500 per second
				d.customer(ledger.Account{ID: "shop"}, price, price*seconds)
				d.deliverDIDs()
				d.do(&fsm.Put{Record: &directory.RoutingGateway{ID: "pbx", Account: "shop", Addrs: []core.Addr{{IP: carrier.As16(), Port: 5060}}}})
				d.do(&fsm.Put{Record: &dids.DID{
					Number: "86100000000", Last: "86109999999", Account: "shop", Target: dids.Target{Gateway: "pbx"},
					Prices: dids.Prices{RateTable: "shop"}, Supplier: "telco", Cost: dids.Prices{RateTable: "buy"},
				}})
				d.limits = chaos.Limits{Refusals: []int{480}, Cuts: true}
				d.run(schedule(t, faults), load.CallersConfig{CPS: 100, Calls: calls, Drain: 5 * time.Minute})
				var paid billing.Amount
				answered, nodes, moved := 0, map[core.NodeID]bool{}, 0
				for _, r := range d.recorder.History().Finals[0].CDRs {
					if r.Answered == 0 || r.Amends != 0 {
						continue
					}
					if r.Account != "shop" || r.Carrier != "telco" || r.Method() != "callee" || r.Cost == 0 {
						t.Errorf("CDR %d: %s pays as the %s, and %s earns %s", r.Seq, r.Account, r.Method(), r.Carrier, r.Cost)
					}
					answered, paid, nodes[r.Owners[0].Node], moved = answered+1, paid+r.Fee, true, moved+len(r.Owners)-1
				}
				if answered < calls*9/10 || len(nodes) != 3 || (moved == 0) != (faults == "") || paid > price*seconds || paid < price*(seconds-calls) {
					t.Errorf("want about %d calls on 3 nodes that use up %d s, and takeovers after a kill", calls, seconds)
				}
				t.Logf("%d calls on %d nodes paid for %d s; %d takeovers", answered, len(nodes), paid/price, moved)
			})
		})
	}
}

// The monthly fees of more DIDs than one log entry books fall due while the leader is dead.
func TestDIDFeesInAnElection(t *testing.T) {
	const count = 3 * dids.MaxImportRows
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.do(&core.SetParameter{Name: "TIME_ZONE", Value: "-00:01"}) // virtual time begins with the year 2000
		d.do(&fsm.Put{Record: &directory.MappingGateway{
			ID: "supplier", Account: "telco", DeliversDIDs: true, Addrs: []core.Prefix{{IP: carrier.As16(), Bits: 128}},
		}})
		for i := 0; i < count; {
			var b dids.Import
			for ; len(b.Rows) < dids.MaxImportRows; i++ {
				b.Rows = append(b.Rows, dids.DID{
					Number: fmt.Sprint(18005550000 + i), Account: "acme", Prices: dids.Prices{Monthly: 31}, Supplier: "telco", Cost: dids.Prices{Monthly: 31},
					Target: dids.Target{Forward: outsideNumber},
				})
			}
			d.do(&b)
		}
		time.Sleep(time.Until(time.Date(2000, 1, 1, 0, 0, 55, 0, time.UTC)))
		d.run(schedule(t, "4990ms kill leader for 3s\n15s power all for 2s"), load.CallersConfig{CPS: 2, Calls: 50, Talk: time.Second})
		for _, f := range d.recorder.History().Finals {
			var sum billing.Amount
			for _, move := range f.Transfers {
				if move.Kind == ledger.TransferRent {
					sum += move.Amount
				}
			}
			if want := billing.Amount(2 * count * (1 + 31)); sum != want { // both sides pay for 31 December and for January
				t.Errorf("%s: the rents add up to %d, want %d", f.Node, sum, want)
			}
		}
	})
}

const didNumber = "8680000001"

// routeDID gives the DID of the phone's account a new target and fallback.
func (o *office) routeDID(target, fallback dids.Target) {
	o.do(&fsm.Put{Record: &dids.DID{
		Number: didNumber, Account: "home", Target: target, Fallback: fallback, FallbackAfter: 2 * time.Second,
		Prices: dids.Prices{RateTable: "sell"}, Supplier: "telco", Cost: dids.Prices{RateTable: "buy"},
	}})
}

// callDID calls the DID while a node is killed, talks to the device that must answer, and checks who has paid.
func (o *office) callDID(what string, kill time.Duration, answers *device, paid ...string) *line {
	o.t.Helper()
	what = fmt.Sprint(what, ", kill after ", kill)
	restart := o.killAfter(0, kill)
	a, b := o.connect(o.caller, 0, didNumber, answers)
	o.talk(what, a, b)
	restart()
	o.paid(what, paid...)
	return b
}

func TestDIDTargets(t *testing.T) {
	const incoming, outgoing = "home " + didNumber, "home " + outsideNumber
	phone, trunk, forward := dids.Target{Phone: phoneNumber}, dids.Target{Gateway: "out"}, dids.Target{Forward: outsideNumber}
	inOffice(t, new(workload.Coverage), func(o *office) {
		o.wantDiversion()
		o.routeDID(forward, dids.Target{})
		for _, kill := range moments() {
			o.callDID("a customer dials a forwarded DID", kill, o.trunk, "acme "+didNumber, outgoing, incoming)
		}
		o.deliverDIDs()
		b := o.callDID("forwarded", -1, o.trunk, outgoing, incoming)
		if got := b.invite.Headers.Get("Diversion"); !strings.Contains(got, didNumber) || !strings.Contains(b.invite.From, "4930123456") {
			t.Errorf("From %s, Diversion %s", b.invite.From, got)
		}
		o.routeDID(phone, dids.Target{})
		o.callDID("phone", 1500*time.Millisecond, o.desk, incoming)

		o.routeDID(phone, trunk)
		o.callDID("phone with a fallback", -1, o.desk, incoming)
		for _, status := range []int32{486, 180} {
			o.routeDID(phone, trunk)
			o.desk.status.Store(status)
			o.callDID(fmt.Sprint("the phone responds with ", status), time.Millisecond, o.trunk, incoming)
			o.desk.status.Store(0)
			o.routeDID(trunk, phone)
			o.trunk.status.Store(status)
			o.callDID(fmt.Sprint("the trunk responds with ", status), 1500*time.Millisecond, o.desk, incoming)
			o.trunk.status.Store(0)
		}

		o.do(&fsm.Put{Record: &ivr.AccessNumber{Number: "600", Service: ivr.ServiceEcho}})
		o.desk.status.Store(486)
		for _, targets := range [][2]dids.Target{{{Menu: "600"}}, {phone, {Menu: "600"}}} {
			o.routeDID(targets[0], targets[1])
			a, status := o.caller.call(0, didNumber)
			o.wantStatus("menu", status, 200)
			o.until("echo", func() bool { return a.heard.Load() == a.voice })
			a.ask(sip.BYE)
			o.paid("menu", incoming)
		}
		_, status := o.caller.call(0, outsideNumber)
		o.wantStatus("the carrier calls a number that is not a DID", status, 404)
	})
}
