package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// subscriber is a number with the facts that the naive model knows about it.
type subscriber struct {
	number           string
	premium, foreign bool
}

func subscribers() []subscriber {
	return []subscriber{
		{number: "442079460000"}, {number: "441132460000"}, {number: "449012345678", premium: true},
		{number: "78121234567", foreign: true}, {number: "79161234567", foreign: true}, {number: "12125550123", foreign: true},
		{number: "81312345678", foreign: true}, {number: "919812345678", foreign: true}, {number: "989121234567", foreign: true},
		{number: "4930123456", foreign: true}, {number: "994125550000", foreign: true}, {number: "881615550000", premium: true, foreign: true},
	}
}

// trial is a random configuration and one call. The naive model knows the real caller and callee and decides from them
// alone. It never looks at dial plans or number formats, because these must not affect the result.
type trial struct {
	rng            *rand.Rand
	lines          []string
	caller, callee subscriber
	white          string
	blocked        bool // the model's verdict
}

func (x *trial) do(format string, args ...any) {
	x.lines = append(x.lines, fmt.Sprintf(format, args...))
}

func oneOf[T any](x *trial, all ...T) T { return all[x.rng.IntN(len(all))] }

// TestBlockedNumbersAtRandom checks that a call reaches a carrier if and only if the naive model does not consider it
// blocked.
func TestBlockedNumbersAtRandom(t *testing.T) {
	seeds, verdicts := uint64(1500), map[bool]int{}
	if testing.Short() {
		seeds = 400
	}
	for seed := range seeds {
		x := &trial{rng: rand.New(rand.NewPCG(seed, 0))}
		x.caller, x.callee = oneOf(x, subscribers()...), oneOf(x, subscribers()...)
		way := oneOf(x, "trunk", "trunk", "phone", "callback", "transfer", "test call", "redirect")
		if way == "phone" && x.caller == x.callee { // such a call would stay inside the switch
			way = "trunk"
		}
		p := newStory(t)
		p.setUp()
		p.must(`node n1 at=203.0.113.1
import std version=2 0:1/1/1 1:1/1/1 3:1/1/1 4:1/1/1 7:1/1/1 8:1/1/1 9:1/1/1
activate std version=2 rows=7
topup acme 1000
set area uk prefixes=44
set area costly prefixes=4490 type=premium
set time-rule always hours=00:00-24:00
set routing-gateway carrier-out prefixes=any`)
		p.must("start old callee=4930 service=203.0.113.1 caller=" + x.caller.number)
		mappingGateway := "mapping-gateway acme-in"
		if way == "phone" {
			mappingGateway = "phone " + x.caller.number
			x.do("%s account=acme", mappingGateway)
		}
		caller, callee := x.plans(mappingGateway, way)
		x.rules(mappingGateway)
		p.must(strings.Join(x.lines, "\n"))
		got := x.place(p, way, caller, callee)
		if verdicts[x.blocked]++; strings.HasPrefix(got, "ok") == x.blocked {
			t.Fatalf("seed %d: %s from %s to %s: blocked is %v, but the result is %s%s", seed, way, caller, callee, x.blocked, got, strings.Join(x.lines, "\n"))
		}
	}
	if min(verdicts[true], verdicts[false]) < int(seeds/5) {
		t.Errorf("the trials are one-sided: %v", verdicts)
	}
}

// plans sets dial plans that keep the meaning of the numbers, and returns spellings of the caller and callee.
func (x *trial) plans(mappingGateway, way string) (caller, callee string) {
	spell := func(n string) string {
		national, home := strings.CutPrefix(n, "44")
		if home && x.rng.IntN(3) == 0 {
			return "0" + national
		}
		if national, russian := strings.CutPrefix(n, "7"); russian && x.rng.IntN(2) == 0 {
			return "8" + national
		}
		return oneOf(x, n, "+"+n, "00"+n, n[:3]+"-"+n[3:])
	}
	caller, callee = spell(x.caller.number), spell(x.callee.number)
	steering, plan := oneOf(x, "", "", "", "9", "99", "1001", "882", "77#"), "00:,0:44,88/E11:78,89/E11:79"
	switch {
	case way == "redirect":
		steering, callee = "", x.callee.number
	case steering != "" && x.rng.IntN(2) == 0:
		plan = fmt.Sprintf("00:%s,0:%[1]s44,88/E11:%[1]s78,89/E11:%[1]s79,:%[1]s", steering)
	case steering != "":
		x.do("set time-rule always callee_plan=:%s", steering)
		x.do("set %s time_rules=always", mappingGateway)
	}
	x.do("set %s caller_plan=00:,0:44,88/E11:78,89/E11:79 callee_plan=%s", mappingGateway, plan)
	x.do("set routing-gateway carrier-out callee_plan=%s:%s", steering, oneOf(x, "", "+", "00", "8821#", "4490#"))
	if steering == "9" { // another gateway removes a longer prefix
		x.do("routing_gateway other account=carrier prefixes=5")
		x.do("set routing-gateway other callee_plan=99:")
	}
	if steering == "" && x.rng.IntN(2) == 0 {
		x.do("set routing-gateway carrier-out callee_plan=%s", oneOf(x, "44:0,:00", "44:8810,:00", "7:8,:00", ":881", ":88", ":49123"))
	}
	// the customer disguises the callee with a country code that a dial plan removes
	if steering == "" && x.rng.IntN(6) == 0 {
		trick := oneOf(x, [2]string{"33:0", "330"}, [2]string{"33:7770", "330"}, [2]string{"7:8", "710"}, [2]string{"1:", "1011"})
		x.do("set routing-gateway carrier-out callee_plan=%s", trick[0])
		callee, x.blocked = trick[1]+x.callee.number, true
	}
	if way != "redirect" && way != "phone" && x.rng.IntN(4) == 0 {
		x.do("set %s tech_prefix=4490", mappingGateway)
		if way == "trunk" {
			callee = "4490" + strings.TrimPrefix(callee, "+")
		}
	}
	return caller, callee
}

// rules adds some rules, each about a random subscriber, and notes whether one of them blocks the call.
func (x *trial) rules(mappingGateway string) {
	x.white = oneOf(x, subscribers()...).number
	x.do("list whitelist %s", x.white)
	for i, kind := range x.rng.Perm(13)[:x.rng.IntN(4)] {
		n, gateway := oneOf(x, subscribers()...).number, oneOf(x, mappingGateway, "routing-gateway carrier-out")
		prefix := n[:3+x.rng.IntN(3)]
		from, to := n == x.caller.number && n != x.white, n == x.callee.number && n != x.white
		under := strings.HasPrefix(x.callee.number, prefix)
		x.do("list l%d %s", i, n)
		rule := []struct {
			line   string
			blocks bool
		}{
			{"block " + n + " both", from || to},
			{"block " + n + " list=concurrent", from},
			{"block " + n + " list=no-answer scope=carrier-out", to},
			{fmt.Sprintf("set %s callee_blacklist=l%d", gateway, i), to},
			{fmt.Sprintf("set %s caller_blacklist=l%d", gateway, i), from},
			{fmt.Sprintf("set %s callee_whitelist=l%d", gateway, i), n != x.callee.number},
			{fmt.Sprintf("set %s deny_caller=%s", gateway, prefix), strings.HasPrefix(x.caller.number, prefix)},
			{"set account acme block_callee=" + prefix, under},
			{"set routing-gateway carrier-out allow_callee=" + prefix, !under},
			{"set account acme deny_types=premium,satellite", x.callee.premium},
			{"set account acme reach=domestic home_area=uk", x.callee.foreign},
			{"set fraud-rule barred action=forbid prefixes=" + prefix, under && x.callee.number != x.white},
			{"set fraud-rule risky action=forbid high_risk=true", x.callee.premium && x.callee.number != x.white},
		}[kind]
		x.lines, x.blocked = append(x.lines, rule.line), x.blocked || rule.blocks
	}
}

// place starts a leg to the callee in the given way, and returns the result.
func (x *trial) place(p *story, way, caller, callee string) string {
	to := calls.Dial{Account: "acme", MappingGateway: "acme-in", Caller: caller, Callee: callee}
	var body core.Body
	switch way {
	case "trunk":
		body = &calls.StartCall{Call: call("new"), MappingGateway: "acme-in", Caller: caller, Callee: callee}
	case "phone":
		body = &calls.StartCall{Call: call("new"), Phone: x.caller.number, Caller: caller, Callee: callee}
	case "callback":
		body = &calls.Originate{First: to}
	case "test call":
		to.Gateway = "carrier-out"
		body = &calls.Originate{First: to}
	case "transfer":
		p.must("answer old")
		body = &calls.TransferCall{Call: call("old"), To: calls.Dial{Callee: callee}}
	case "redirect":
		body = &calls.DivertCall{Call: call("old"), Epoch: 1, Callee: callee}
	}
	return p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: body})
}
