package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/lists"
)

// worldwide returns a story at a feature level, in which acme may call everywhere, with the given further lines.
func worldwide(t *testing.T, level uint16, lines string) *story {
	p := storyAt(t, level)
	p.must(`node n1 at=203.0.113.1
import std version=2 0:1/1/1 1:1/1/1 212:9/1/1 3:1/1/1 4:1/1/1 44:1/1/1 447:3/1/1 8:1/1/1 9:1/1/1
activate std version=2 rows=9
topup acme 1000
set routing-gateway carrier-out prefixes=any
` + lines)
	return p
}

// outcome simulates a call, and returns the prefix of its price and the number that the carrier gets, or "rejected".
func (p *story) outcome(callee string) string {
	x := p.state.Calls.Simulate(p.parse("").callTo(callee), "n1", p.now)
	if x.Code != core.OK {
		return "rejected"
	}
	return x.RatePrefix + " " + x.Candidates[0].Callee
}

// No spelling of a blocked number gets through, whatever blocks it and however the call starts. At level 1, some did.
func TestEverySpellingIsBlocked(t *testing.T) {
	const blocked = "449098790000"
	for _, block := range []string{
		"block " + blocked + " both forever", "block " + blocked + " list=no-answer scope=carrier-out",
		"set account acme callee_blacklist=barred", "set routing-gateway carrier-out callee_blacklist=barred",
		"set account acme block_callee=4490", "set routing-gateway carrier-out deny_callee=4490", "set account acme deny_types=premium",
		"set number-group g ranges=449098790000-449098790009\nset number-list barred numbers= groups=g\nset account acme callee_blacklist=barred",
		"set fraud-rule r action=forbid list=barred", "set fraud-rule r action=forbid types=premium",
	} {
		for _, way := range []string{"trunk", "phone", "callback", "transfer", "test call", "redirect"} {
			for level := uint16(1); level <= 2; level++ {
				var passed []string
				for _, callee := range []string{"4490987900000", "44909879000012", "4409098790000", "+44(0)9098790000", "004409098790000", "44090987900001", "4409098790000#", "442079460000"} {
					p := worldwide(t, level, "phone 1001 account=acme\nlist barred "+blocked+"\nstart old callee=447400123456 service=203.0.113.1\n"+block)
					if x := (&trial{caller: subscriber{number: "1001"}}); strings.HasPrefix(x.place(p, way, "442079460001", callee), "ok") {
						passed = append(passed, callee)
					}
				}
				if !slices.Contains(passed, "442079460000") || (len(passed) == 1) != (level == 2) {
					t.Errorf("%q, %s at level %d: %q pass", block, way, level, passed)
				}
			}
		}
	}
}

// The block itself may be written in each way in which the number can be dialled.
func TestBlockInEverySpelling(t *testing.T) {
	for _, block := range []string{
		"block %s98790000 both forever", "list l %s98790000\nset account acme callee_blacklist=l", "list l %s*\nset account acme callee_blacklist=l",
		"set account acme block_callee=%s", "set mapping-gateway acme-in deny_callee=%s", "set routing-gateway carrier-out deny_callee=%s",
		"set number-group g prefixes=%s\nset number-list l groups=g\nset account acme callee_blacklist=l", "set fraud-rule r action=forbid prefixes=%s",
	} {
		for _, prefix := range []string{"004490", "0114490", "44090"} {
			p := worldwide(t, 2, fmt.Sprintf(block, prefix))
			for callee, passes := range map[string]bool{"449098790000": false, "4409098790000": false, "44909879000012": false, "442079460000": true} {
				if got := p.outcome(callee); (got != "rejected") != passes {
					t.Errorf("%q with %s: %s gives %s", block, prefix, callee, got)
				}
			}
		}
	}
}

func TestBlockedCallerInEverySpelling(t *testing.T) {
	for _, block := range []string{"block 442079460001 forever", "list do-not-originate 442079460001", "list l 442079460001\nset mapping-gateway acme-in caller_blacklist=l"} {
		p := worldwide(t, 2, block)
		for caller, passes := range map[string]bool{"4402079460001": false, "4420794600019": false, "442079460002": true} {
			if x := p.state.Calls.Simulate(p.parse("start caller="+caller).callTo("4930123456"), "n1", p.now); (x.Code == core.OK) != passes {
				t.Errorf("%q, from %s: %s %s", block, caller, x.Code, x.Detail)
			}
		}
	}
}

func TestNumberingPlans(t *testing.T) {
	const steered = "set routing-gateway carrier-out callee_plan=99:"
	const china = "set area cn prefixes=13 type=mobile country=CN\n"
	const ported = "set number-table t note=x\nnumbers t 12125550123,%s\nuse t rows=1\nset lookup l table=t required=true"
	for name, c := range map[string]struct{ lines, callee, before, after string }{
		"trunk 0":               {"", "4407700900123", "44 4407700900123", "447 447700900123"},
		"with extra digits":     {"", "440770090012399", "44 440770090012399", "rejected"},
		"Italy's 0":             {"", "390669884857", "3 390669884857", "3 390669884857"},
		"German extension":      {"block 4930123456 both", "493012345612", "4 493012345612", "4 493012345612"},
		"short private number":  {"", "44077009", "44 44077009", "44 44077009"},
		"private route":         {"set routing-gateway carrier-out prefixes=440", "4407700900123", "44 4407700900123", "44 4407700900123"},
		"private route, barred": {"set routing-gateway carrier-out prefixes=440 deny_callee=4477", "4407700900123", "44 4407700900123", "rejected"},
		"private rate":          {"price std 440:2/1/1", "4407700900123", "440 4407700900123", "440 4407700900123"},
		"added steering prefix": {steered + "\nset mapping-gateway acme-in callee_plan=:99", "4407700900123", "44 4407700900123", "447 447700900123"},
		"own steering prefix":   {steered, "994407700900123", "9 4407700900123", "9 447700900123"},
		"outside line":          {"set routing-gateway carrier-out callee_plan=9:", "9002079460000", "9 002079460000", "9 002079460000"},
		"white list":            {"list l 442079460000\nset account acme callee_whitelist=l", "4420794600001", "rejected", "rejected"},
		"exempt longer number":  {"block 442079460000 both\nlist whitelist 4420794600001", "4420794600001", "44 4420794600001", "44 4420794600001"},

		"country with 00":     {"set account acme block_callee=0044", "442079460000", "44 442079460000", "rejected"},
		"ways of dialling":    {"set account acme block_callee=00,011,0114,440", "442079460000", "44 442079460000", "44 442079460000"},
		"North America":       {"set account acme block_callee=001", "12125550123", "1 12125550123", "rejected"},
		"the same with 011":   {"set account acme block_callee=0111", "12125550123", "1 12125550123", "rejected"},
		"Russia with 011":     {"price std 7:1/1/1\nset account acme block_callee=0117", "79161234567", "7 79161234567", "rejected"},
		"mobile in China":     {china + "set account acme block_callee=001,0111", "13012345678", "1 13012345678", "1 13012345678"},
		"a range from China":  {china + "set account acme block_callee=001301", "13012345678", "1 13012345678", "rejected"},
		"011 from China":      {china + "set mapping-gateway acme-in callee_plan=011:\nset account acme block_callee=001", "01113012345678", "1 13012345678", "rejected"},
		"dialled from China":  {china + "set account acme block_callee=001", "0013012345678", "rejected", "rejected"},
		"exempt in all forms": {"set fraud-rule r action=forbid prefixes=0044,01144,4402\nlist whitelist 442079460000", "442079460000", "44 442079460000", "44 442079460000"},

		"mobile":                {"set account acme deny_types=mobile", "447400123456", "447 447400123456", "rejected"},
		"German premium":        {"set account acme deny_types=premium", "499001234567", "4 499001234567", "rejected"},
		"fixed or mobile":       {"set account acme deny_types=mobile", "12125550123", "1 12125550123", "1 12125550123"},
		"a mobile is not fixed": {"set account acme deny_types=fixed", "447400123456", "rejected", "447 447400123456"},
		"area overrides":        {"set area a prefixes=447\nset account acme deny_types=mobile", "447400123456", "447 447400123456", "447 447400123456"},
		"country does not":      {"set area uk prefixes=44\nset account acme deny_types=mobile", "447400123456", "447 447400123456", "rejected"},

		"wildcard blocks":     {"list l 4490*\nset account acme callee_blacklist=l", "449012345678", "44 449012345678", "rejected"},
		"wildcard admits not": {"list l 4490*\nset account acme callee_whitelist=l", "449012345678", "rejected", "rejected"},
		"nor exempts":         {"list whitelist 4490*\nblock 449012345678 both", "449012345678", "rejected", "rejected"},

		"ten digits in a table": {fmt.Sprintf(ported, "2125550199"), "12125550123", "212 12125550123", "1 12125550123"},
		"another country":       {fmt.Sprintf(ported, "212612345678"), "12125550123", "212 12125550123", "rejected"},
		"customer's ten digits": {"price std 1303:2/1/1\nset mapping-gateway acme-in routing_number=on", "12125550123;rn=3035550199", "1 12125550123", "1303 12125550123"},
	} {
		for level, want := range map[uint16]string{1: c.before, 2: c.after} {
			if got := worldwide(t, level, strings.TrimSuffix("topup acme 1\n"+c.lines, "\n")).outcome(c.callee); got != want {
				t.Errorf("%s at level %d: got %q, want %q", name, level, got, want)
			}
		}
	}
}

// A rate or a route for 440 keeps the trunk 0 in the number, which must not hide the number from a lock.
func TestLocksSeeANumberWithoutItsTrunkPrefix(t *testing.T) {
	for _, table := range []string{"std", "cost"} {
		for _, private := range []string{"price std 440:2/1/1", "set routing-gateway carrier-out prefixes=440"} {
			for level := uint16(1); level <= 2; level++ {
				p := worldwide(t, level, "price cost 44:0.01/1/1\nprice "+table+" 4490!:0\n"+private)
				if got := p.outcome("4409098790000"); (got == "rejected") != (level == 2) {
					t.Errorf("a lock in %s with %q at level %d: %s", table, private, level, got)
				}
				if p.outcome("4402079460000") == "rejected" {
					t.Errorf("a lock in %s with %q at level %d bars another range", table, private, level)
				}
			}
		}
	}
}

func TestRangesInNumberLists(t *testing.T) {
	const add = "list l 448700000000-448700004999"
	if got := storyAt(t, 1).run(add); !strings.Contains(got, `numbers[0]: "448700000000-448700004999" contains '-'`) {
		t.Errorf("at level 1: %s", got)
	}
	p := worldwide(t, 2, add+"\nset account acme callee_blacklist=l")
	p.state = copyOf(t, p.state)
	for callee, want := range map[string]string{"448700004999": "rejected", "4487000049991": "rejected", "448700005000": "44 448700005000"} {
		if got := p.outcome(callee); got != want {
			t.Errorf("%s: got %q, want %q", callee, got, want)
		}
	}
	for _, line := range []string{"list emergency 110-119", "set routing-gateway carrier-out caller_pool=l"} {
		if got := p.run(line); !strings.Contains(got, "range") {
			t.Errorf("%s: %s", line, got)
		}
	}
	wild := &lists.NumberList{Name: "l", Numbers: []string{"4490*"}}
	if p.must("list l 4930"); p.outcome("448700004999") == "rejected" || p.state.Lists.CheckPatterns(wild) != nil {
		t.Error("the range has outlasted its entry, or a black list takes no wildcard")
	}
	if p.must("set mapping-gateway acme-in caller_whitelist=l"); p.state.Lists.CheckPatterns(wild) == nil || storyAt(t, 1).state.Lists.CheckPatterns(wild) == nil {
		t.Error("a wildcard is accepted where it would have no effect")
	}
}

func TestFeedExpiresAlone(t *testing.T) {
	for level, want := range map[uint16]string{1: "", 2: "bad"} {
		p := storyAt(t, level)
		p.must("set number-table bad-networks note=x\n" +
			"set network-list bad networks=198.51.100.0/24 table=bad-networks expires=2020-01-01")
		byHand, _ := core.ParseAddr("198.51.100.1")
		if got := p.state.Lists.BlockingNetworkList("acme", byHand); got != want {
			t.Errorf("level %d: blocked by %q, want %q", level, got, want)
		}
	}
}

func TestNumberChangesAreListed(t *testing.T) {
	p := worldwide(t, 1, `list barred 4490* 4930
list unused 4490*
set account acme deny_types=mobile callee_blacklist=barred
set mapping-gateway acme-in routing_number=on
set routing-gateway carrier-out deny_callee=4490
phone 1001 account=acme
set phone 1001 deny_types=satellite
set fraud-rule r types=premium
set number-table t note=x
set lookup l table=t`)
	var got []string
	for _, c := range p.state.LevelChanges(2) {
		got = append(got, c.Object+": "+c.Keep)
	}
	text := strings.Join(got, "\n")
	for _, want := range []string{
		`account "acme": tandem account set acme --deny-types ''`, `mapping gateway "acme-in": tandem gateway set acme-in --role mapping --routing-number off`,
		`routing gateway "carrier-out"`, `fraud rule "r": tandem fraud rule set r --types ''`, `number list "barred": tandem number list drop barred '4490*'`,
		`lookup "l"`, `rate table "std": tandem rate set std 440`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing from\n%s", want, text)
		}
	}
	for _, unchanged := range []string{"unused", "phone", `"cost"`} {
		if strings.Contains(text, unchanged) {
			t.Errorf("%s is listed in\n%s", unchanged, text)
		}
	}
}
