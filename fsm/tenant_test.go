package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
)

func withReseller(t *testing.T) *story {
	p := funded(t)
	p.must("set account north type=customer currency=USD is_reseller=true rate_table=std allow_debt=true reseller_changes=3")
	p.applyAll(9, "set account n# type=customer currency=USD reseller=north rate_table=std allow_debt=true reseller_changes=3", "phone 100# account=n#")
	return p
}

func TestDailyBudgetCoversEveryPath(t *testing.T) {
	change := func(p *story, by access.Author, line string) string {
		w := p.parse(line)
		do, _ := fsm.AppendBody(nil, "", commands[w.at(0)](p, w))
		return p.apply(core.Command{Body: &fsm.Change{By: by, Do: do}})
	}
	for name, c := range map[string]struct {
		want int
		do   func(p *story, n int) string
	}{
		"reseller": {3, func(p *story, _ int) string { return change(p, access.Author{Reseller: "north"}, "topup n0 1") }},
		"portal": {3, func(p *story, n int) string {
			return change(p, access.Author{Account: "n0"}, fmt.Sprint("set phone 1000 forward_busy=49", n))
		}},
		"large changes": {2, func(p *story, n int) string {
			return change(p, access.Author{Account: "n0"}, "set phone 1000 voicemail_to="+listOf(32, fmt.Sprintf("%%060d@%060d.example.com", n)))
		}},
		"many accounts": {3 * ledger.BranchFactor, func(p *story, n int) string {
			return change(p, access.Author{Account: fmt.Sprint("n", n%9)}, fmt.Sprintf("set phone 100%d forward_busy=49%d", n%9, n))
		}},
		"password reset": {3, func(p *story, _ int) string {
			p.must("+1h\nset user ann role=portal account=n0 email=ann@example.com\npassword ann old\nforgot ann link=1")
			return p.run("reset ann link=1")
		}},
		"payment notices, each sent twice": {5, func(p *story, n int) string {
			p.order("ok", &fsm.Put{Record: &checkout.Provider{ID: "pay", Type: checkout.Webhook, Reseller: "north", Secret: "sealed"}})
			return p.apply(core.Command{Body: &checkout.Notice{Provider: "pay", Event: checkout.Paid, ID: fmt.Sprint(n / 2), Account: "n0", Amount: 1, Currency: "USD"}})
		}},
	} {
		p := withReseller(t)
		for n := range c.want + 1 {
			if out := c.do(p, n); strings.Contains(out, "daily limit") != (n == c.want) {
				t.Errorf("%s, change %d: %s", name, n+1, out)
			}
		}
		if p.run("+24h"); !strings.HasPrefix(c.do(p, 99), "ok") {
			t.Errorf("%s: the next day has no new budget", name)
		}
	}
}

func TestResellerEvictsOnlyItsOwnPayments(t *testing.T) {
	p := withReseller(t)
	p.applyAll(ledger.MaxPayments+1, "topup n0 1")
	p.state = copyOf(t, p.state)
	p.must("topup n1 1")
	p.applyAll(9, "topup acme 1")
	if first, _ := p.state.Ledger.PaymentUpTo(4); first.Account != "acme" {
		t.Errorf("the oldest payment is %+v", first)
	}
}

func TestResellerCannotMoveHeavilyUsedRecords(t *testing.T) {
	p := withReseller(t)
	p.applyAll(1000, "phone 2000# account=n0")
	for account, want := range map[string]core.Code{"n0": core.Forbidden, "n1": core.OK} {
		change := commands["set"](p, p.parse("set account "+account+" currency=EUR"))
		if r := p.state.Permits(access.Author{Reseller: "north"}, change); r.Code != want {
			t.Errorf("%s: %s %s", account, r.Code, r.Detail)
		}
	}
}

// A tombstone keeps a repeated INVITE from starting its call again, and lets a late BYE correct the charge.
func TestTenantEvictsOnlyItsOwnTombstones(t *testing.T) {
	p := withReseller(t)
	p.must("start c1\nanswer c1\nend c1\n+1s")
	flood := func(from, to int) {
		for n := from; n < to; n++ {
			id := core.CallID{0xff, byte(n >> 16), byte(n >> 8), byte(n)}
			cmd := core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: &calls.StartCall{Call: id, Phone: fmt.Sprint("100", n%9), Callee: "999"}}
			p.index++
			p.now += core.Time(n % 2)
			p.state.Apply(p.index, fsm.Entry{At: p.now, Commands: []core.Command{cmd}})
		}
	}
	flood(0, 100_010)
	p.state = copyOf(t, p.state)
	flood(100_010, 100_020)
	p.must("start c2\nend c2")
	if _, ended := p.state.Calls.Count(); ended != 100_000 {
		t.Errorf("%d tombstones", ended)
	}
	if out := p.run("start c1"); strings.HasPrefix(out, "ok") {
		t.Error("another tenant's ended call has started again")
	}
}

func TestTenantEvictsOnlyItsOwnOrphans(t *testing.T) {
	p := withReseller(t)
	p.must("node n2\nstart c1\nanswer c1\nend c1\n+1s")
	for n := range 16_400 {
		id, from := core.CallID{0xff, byte(n >> 8), byte(n)}, core.Origin{Node: "n1", Incarnation: p.incs["n1"]}
		p.index++
		p.now++
		p.state.Apply(p.index, fsm.Entry{At: p.now, Commands: []core.Command{
			{Origin: from, Body: &calls.StartCall{Call: id, Phone: "1000", Callee: "4915112345"}},
			{Origin: from, Body: &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact}},
		}})
		if n == 16_390 {
			p.state = copyOf(t, p.state)
		}
	}
	p.skipping("", &members.NodeDown{Node: "n1", Incarnation: p.incs["n1"], Exited: true})
	all := p.state.Calls.Orphans("n2", p.incs["n2"])
	if kept := slices.ContainsFunc(all, func(o calls.Orphan) bool { return o.ID == call("c1") }); !kept || len(all) != 16_384 {
		t.Errorf("%d orphans; the other tenant's orphan is kept: %t", len(all), kept)
	}
}
