package fsm_test

import (
	"fmt"
	"testing"

	"tandem/billing"
	"tandem/fsm/ledger"
)

// This test tries every sequence of four reversals of an online payment of 50. The balance must depend only on whether
// the operator's undo is in force, and on the total that the provider has returned.
func TestPaymentIsReversedOnceInAnyOrder(t *testing.T) {
	steps := []string{"undo", "redo", "refunded p 20", "disputed p 30", "reinstated p 30"}
	for sequence := range 5 * 5 * 5 * 5 {
		p := newStory(t)
		p.must("node n1\naccount acme\ntopup acme 100\nprovider card type=stripe\nreport card paid p 50 account=acme")
		var undo uint64
		var reported [5]billing.Amount
		var done []string
		for n, returned := sequence, billing.Amount(0); len(done) < 4; n /= 5 {
			switch done = append(done, steps[n%5]); steps[n%5] {
			case "undo":
				if p.run("reverse acme payment=2"); undo == 0 && returned < 50 {
					undo = p.state.Ledger.NewestPayment()
				}
			case "redo":
				if p.run(fmt.Sprint("reverse acme payment=", undo)); returned < 50 {
					undo = 0
				}
			default:
				p.must("report card " + steps[n%5])
				reported[n%5] = 1
				returned = 20*reported[2] + 30*max(reported[3]-reported[4], 0)
			}
			want := 150 - returned
			if undo != 0 {
				want = 100
			}
			if got := p.state.Ledger.FindAccount("acme").Balance.Funds; got != want*billing.Unit {
				t.Fatalf("after %q the balance is %s, want %d", done, got, want)
			}
		}
		for _, reversal := range p.transfers[2:] {
			if reversal.Reverses != (ledger.Span{First: 2, Last: 2}) {
				t.Fatalf("after %q a reversal does not name the payment: %+v", done, reversal)
			}
		}
	}
}

// Credit notes for whole invoices must return every ledger account to where it was after the payments.
func TestCreditNotesReverseEveryTransfer(t *testing.T) {
	const first, second = "credit acme INV-2027-000001", "credit broker INV-2027-000002"
	for _, notes := range []string{
		first + "\n" + second,
		second + "\n" + first,
		first + " net=3.33\n" + second + "\n" + first + " net=7\n" + first,
		first + " rebill\ninvoice acme\ncredit acme INV-2027-000003\n" + second,
	} {
		p := newStory(t)
		p.now = 1_800_000_000_000_000 // in January 2027
		p.setUp()
		p.must(`
			set letterhead default name=Provider
			set account broker type=customer currency=USD rate_table=std is_reseller=true commission=25
			set account acme reseller=broker taxes=19
			topup acme 100
			topup broker 100
			+2h
			set package club currency=USD period=month price=10 gift=3
			set subscription s account=acme package=club
			talked acme for=1000s
			talked broker for=1000s
			set subscription unused account=acme package=club
			invoice acme
			invoice broker
			` + notes + `
			delete subscription unused`)
		for _, id := range []string{"acme", "broker"} {
			if got := p.state.Ledger.FindAccount(id).Balance.Available(); got != 100*billing.Unit {
				t.Errorf("after %q account %s has %s", notes, id, got)
			}
		}
		for _, h := range p.state.Ledger.Houses() {
			if h.Amount != 0 && h.Name != "house:cash" {
				t.Errorf("after %q %s has %s", notes, h.Name, h.Amount)
			}
		}
		for _, move := range p.transfers {
			if move.Kind == ledger.TransferCreditNote && (move.Reverses.First != 3 && move.Credit == "customer:acme" || move.Reverses.Last == 0) {
				t.Errorf("a credit note does not name the invoiced transfers: %+v", move)
			}
		}
	}
}

// Whatever else is debited, an account's call credit must stay untouched.
func TestCallCreditPaysOnlyForCalls(t *testing.T) {
	for _, debit := range []string{
		"topup acme -1", "topup acme -1 adjust", "zero acme", "reverse acme payment=1", "report card disputed p 1",
		"buy acme minutes", "set subscription t account=acme package=club", "set phone 1001 account=acme monthly_fee=1",
		"set DID 4930555000 account=acme setup_fee=1", "delete subscription least",
	} {
		p := newStory(t)
		p.setUp()
		p.must(`
			provider card type=stripe
			report card paid p 1 account=acme
			package minutes time=60s price=1
			set package club currency=USD period=month price=1 gift=3
			set package least currency=USD period=month min_spend=1
			set subscription least account=acme package=least
			set subscription s account=acme package=club`)
		result := p.run(debit)
		if got := p.state.Ledger.FindAccount("acme").Balance.Available(); got != 3*billing.Unit {
			t.Errorf("%s (%s) leaves %s of call credit", debit, result, got)
		}
	}
}
