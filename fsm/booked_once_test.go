package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// books runs a line, and checks the start of its result and the balance of an account afterwards.
func (p *story) books(line, result, account, balance string) {
	p.t.Helper()
	out := p.run(line)
	if a, _ := p.state.Ledger.Account(account); !strings.HasPrefix(out, result) || a.Balance.Funds.String() != balance {
		p.t.Errorf("%s: %s and a balance of %s, want %s and %s", line, strings.TrimSpace(out), a.Balance.Funds, result, balance)
	}
}

func TestPaymentKeyDoesNotExpire(t *testing.T) {
	p := storyAt(t, 1)
	p.must("topup acme 10 key=t1/a\n+25h")
	p.books("topup acme 10 key=t1/a", "ok", "acme", "20.00")
	p = storyAt(t, 2)
	p.must("topup acme 10 key=t1/a\n+25h\ntick")
	p.state = copyOf(t, p.state)
	p.books("topup acme 10 key=t1/a", "ok count=1", "acme", "10.00")
	for _, other := range []string{"11", "10 reference=other"} {
		p.run("+25h")
		p.books("topup acme "+other+" key=t1/a", core.KeyReused.String(), "acme", "10.00")
	}
	p.must("zero acme key=t1/z\ntopup acme 3\n+25h")
	p.books("zero acme key=t1/z", "ok", "acme", "3.00")
}

// The key of a top-up in a file is recognised after the upgrade, and after more payments than the state otherwise keeps.
func TestKeyOfAFileOutlastsOtherPayments(t *testing.T) {
	p := storyAt(t, 1)
	pay := func(key, memo string) fsm.Result {
		b := &ledger.TopUp{Account: "acme", Amount: billing.Unit, Memo: ledger.KeyedMemo(memo, key)}
		p.index++
		return p.state.Apply(p.index, fsm.Entry{At: p.now, Commands: []core.Command{{Key: "t1/" + ledger.LastingKey("acme", key), Body: b}}}).Results[0]
	}
	old := pay("old", "Opening (cash)").Count
	for n := range 3 {
		p.must(fmt.Sprintf("node n%d level=2 inc=2", n+1))
	}
	p.accepts(&fsm.RaiseFeatureLevel{Level: 2})
	recent := pay("new", "").Count
	flood := fsm.Entry{At: p.now}
	for range ledger.MaxPayments {
		flood.Commands = append(flood.Commands, core.Command{Body: &ledger.TopUp{Account: "acme", Amount: 1}})
	}
	p.index++
	p.state.Apply(p.index, flood)
	p.run("+25h")
	for range 2 {
		if a, b := pay("old", "corrected"), pay("new", "corrected"); a.Count != old || b.Count != recent || p.state.Ledger.NewestPayment() != recent+ledger.MaxPayments {
			t.Fatalf("booked again: %+v, %+v", a, b)
		}
		p.state = copyOf(t, p.state)
		p.run("+25h")
	}
}

func TestUndoFreesTheReference(t *testing.T) {
	const undone = "topup acme 100 reference=B7\nreverse acme payment=1"
	p := storyAt(t, 1)
	p.must(undone)
	p.books("topup acme 10 reference=B7", "conflict", "acme", "0.00")
	p = storyAt(t, 2)
	p.must(undone)
	p.books("topup acme 10 reference=B7", "ok", "acme", "10.00")
	p.books("topup acme 10 reference=B7", "conflict", "acme", "10.00")
	p.books("reverse acme payment=2", "conflict", "acme", "10.00") // would restore payment 1 beside its correction
}

func TestSameDaysAreRentedOnce(t *testing.T) {
	const did = "set DID 442079460000 "
	for level, want := range map[uint16][4]string{1: {"-62.00", "-31.00", "-93.00", "12.00"}, 2: {"-32.00", "-31.00", "-33.00", "6.00"}} {
		p := storyAt(t, level)
		p.must(`set account north type=customer currency=USD is_reseller=true allow_debt=true
			set account a type=customer currency=USD reseller=north allow_debt=true
			set account b type=customer currency=USD reseller=north allow_debt=true
			set mapping-gateway dids-in account=carrier addrs=192.0.2.50 delivers_dids=true`)
		p.must(did + "supplier=carrier monthly_cost=6 setup_fee=1 monthly_fee=30 currency=USD no_rest=true")
		for _, change := range []string{"account=a", "account=", "account=b", "account=", "gone=true", "gone=false", "account=a"} {
			if p.must(did + change); change == "account=a" || change == "account=b" {
				p.must(did + "forward=4930123456")
			}
			p.state = copyOf(t, p.state)
		}
		for i, account := range []string{"a", "b", "north", "carrier"} {
			p.books("tick", "ok", account, want[i])
		}
		if p.must("+720h\ntick\ntick"); level == 2 {
			p.books("tick", "ok", "a", "-62.00")
		}
	}
}

func TestEachReturnCounts(t *testing.T) {
	for _, c := range []struct{ notices, balance string }{
		{"disputed pi 40 return=du1|disputed pi 60 return=du2", "0.00"},
		{"disputed pi 100 return=du3|reinstated pi 100 return=du3|disputed pi 100 return=du4", "0.00"},
		{"disputed pi 40 return=du1|disputed pi 40 return=du2|reinstated pi 40 return=du1", "60.00"},
		{"disputed pi 100|reinstated pi 100 return=du1", "100.00"},
		{"refunded pi 30 at=1|refunded pi 30 return=re1|refunded pi 50 at=2|refunded pi 20 return=re2", "50.00"},
		{"refunded pi 100 at=1|refund-failed pi 100 return=re1 at=2", "100.00"},
		{"refunded pi 100 at=1|refund-failed pi 100 return=re1 at=2|refunded pi 100 at=3", "0.00"},
		{"refunded pi 100 return=re1|refund-failed pi 100 return=re1|refunded pi 70 return=re2", "30.00"},
	} {
		for seed := range uint64(6) {
			p := storyAt(t, 2)
			p.must("provider card type=stripe")
			notices := strings.Split(strings.Repeat("|paid pi 100 account=acme|"+c.notices, 2)[1:], "|")
			rand.New(rand.NewPCG(seed, 1)).Shuffle(len(notices), func(i, j int) { notices[i], notices[j] = notices[j], notices[i] })
			for _, n := range notices {
				p.must("report card " + n)
			}
			if a, _ := p.state.Ledger.Account("acme"); a.Balance.Funds.String() != c.balance || p.state.Checkout.Unmatched("card") > 0 {
				t.Errorf("%q leave %s, want %s", notices, a.Balance.Funds, c.balance)
			}
		}
	}
}

func TestAmbiguousReturnIsShown(t *testing.T) {
	for _, c := range []struct{ provider, first, second, balance string }{
		{"stripe", "disputed pi 40", "disputed pi 40 return=du1", "60.00"},
		{"webhook", "refunded pi 30", "refunded pi 20 return=re2", "70.00"},
		{"stripe", "disputed pi 100", "disputed pi 100 return=du2", "0.00"},
	} {
		p := storyAt(t, 2)
		p.must("provider card type=" + c.provider + "\nreport card paid pi 100 account=acme\nreport card " + c.first)
		if p.books("report card "+c.second, "ok", "acme", c.balance); p.state.Checkout.Unmatched("card") != 1 {
			t.Errorf("%q after %q is not shown", c.second, c.first)
		}
		p.books("assign-payment payment=1 account=acme", "ok", "acme", c.balance)
		if p.books("report card "+c.second, "ok", "acme", c.balance); p.state.Checkout.Unmatched("card") != 0 {
			t.Errorf("the repetition of %q is shown again", c.second)
		}
	}
}

func TestNewDisputeAfterAWonOne(t *testing.T) {
	p := storyAt(t, 2)
	p.must("provider card type=stripe\nreport card paid pi 100 account=acme\nreport card disputed pi 100\nreport card reinstated pi 100")
	if p.books("report card disputed pi 100 return=du2", "ok", "acme", "0.00"); p.state.Checkout.Unmatched("card") != 0 {
		t.Error("a certain dispute waits for an operator")
	}
}

func TestReturnOfACorrectedPayment(t *testing.T) {
	p := storyAt(t, 2)
	p.must("provider card type=stripe\nreport card paid pi 100 account=acme\nreverse acme payment=1\ntopup acme 100 reference=pi")
	if p.books("report card disputed pi 60 return=du1", "ok", "acme", "100.00"); p.state.Checkout.Unmatched("card") != 1 {
		t.Fatal("the dispute is not shown")
	}
	p.books("assign-payment payment=1 account=acme", "ok", "acme", "40.00")
	p.books("report card reinstated pi 60 return=du1", "ok", "acme", "100.00")
}

func TestReturnOfLevel1IsShown(t *testing.T) {
	p := storyAt(t, 1)
	p.must("provider card type=stripe\ntopup acme 70 reference=pi9\nreport card disputed pi9 50")
	for n := range 3 {
		p.must(fmt.Sprintf("node n%d level=2 inc=2", n+1))
	}
	p.accepts(&fsm.RaiseFeatureLevel{Level: 2})
	p.books("assign-payment payment=1 account=acme", "ok", "acme", "20.00")
}

func TestDeletedDIDIsRentedOnce(t *testing.T) {
	const did = "set DID 442079460000 "
	p := storyAt(t, 2)
	p.must("set account a type=customer currency=USD allow_debt=true\nset mapping-gateway dids-in account=carrier addrs=192.0.2.50 delivers_dids=true")
	for _, want := range [][3]string{{"-31.00", "6.00", ""}, {"-32.00", "6.00", "+720h\ntick"}, {"-63.00", "12.00", ""}} {
		p.must(did + "supplier=carrier monthly_cost=6 cost_whole_month=true setup_fee=1 monthly_fee=30 whole_month=true currency=USD account=a forward=4930123456")
		p.books("tick", "ok", "a", want[0])
		p.books("tick", "ok", "carrier", want[1])
		p.must(did + "account= forward= no_rest=true\ndelete DID 442079460000\n" + want[2])
		p.state = copyOf(t, p.state)
	}
}

func TestReturnOfAPaymentByHand(t *testing.T) {
	p := storyAt(t, 2)
	p.must("provider card type=stripe\naccount other\ntopup acme 70 reference=pi9\nreport card disputed pi9 50 return=du1")
	if got, _ := p.state.Checkout.Payment(1); got.Status != checkout.Unmatched || got.Returned() != 50*billing.Unit || p.state.Checkout.Unmatched("card") != 1 {
		t.Fatalf("%+v", got)
	}
	p.books("assign-payment payment=1 account=other", "conflict", "other", "0.00")
	p.must("assign-payment payment=1\nreport card disputed pi9 50 return=du1")
	if p.state.Checkout.Unmatched("card") != 0 {
		t.Error("a repeated notice has opened a dismissed return again")
	}
	p.must("report card refunded pi9 5 return=re1")
	p.books("assign-payment payment=1 account=acme", "ok", "acme", "15.00")
	p.books("report card paid pi9 70 account=acme", "ok", "acme", "15.00")
	p.books("report card reinstated pi9 50 return=du1", "ok", "acme", "65.00")
}

func TestStripeMinimum(t *testing.T) {
	for level, want := range map[uint16]string{1: "ok", 2: "invalid: amount: must be at least 0.50 USD"} {
		p := storyAt(t, level)
		p.must("provider card type=stripe\ncheckout acme 0.50")
		p.books("checkout acme 0.30", want, "acme", "0.00")
	}
}
