package fsm_test

import (
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
)

// These settings stop the usual call, from 442079460001 to 4915112345 through carrier-out.
const (
	stopDestination = ` allow_callee=33 reach=internal deny_types=mobile caller_blacklist=callers callee_whitelist=callers callee_blacklist=callees `
	stopCaller      = ` allow_caller=33 caller_whitelist=callees `
	stopRoute       = ` routes=elsewhere route_groups=others `
	stopByPolicy    = stopDestination + stopRoute + ` block_callee=49 caller_whitelist=callees `
	stopByRules     = stopDestination + ` deny_caller=44 deny_callee=49 lengths=3 same_area=only to_phones=only deny_pairs=44:49
		allow_forwarder=33 deny_forwarder=44 accept_identity=A `
)

const (
	trunkCall     = "start c# forwarder=442070000000"
	phoneCall     = trunkCall + " phone=442079460001"
	callToPhone   = "start c# callee=7001"
	carriersTrunk = "set mapping-gateway carrier-in account=carrier addrs=192.0.2.50 delivers_dids=true\nset DID 4989111 account=acme phone=7001"
	callToDID     = "start c# from=192.0.2.50:5060 callee=4989111"
)

func once(line string) probe  { return trying(numbered(1, line)) }
func twice(line string) probe { return trying(numbered(2, line)) }

// with returns a copy of the case for each of the settings, which are separated by white space.
func (c restrictionCase) with(settings string) (all []restrictionCase) {
	for c.setting = range strings.FieldsSeq(settings) {
		all = append(all, c)
	}
	return all
}

func restrictionCases() []restrictionCase {
	noArea := restrictionCase{
		record: "account acme", variant: "in no area", before: "price std 33:0.60/1/1\nprice cost 33:0.01/1/1", probe: once("start c# callee=33612345678"),
	}
	return slices.Concat(noArea.with("deny_types=mobile"),
		accountCases(), mappingCases(), routingCases(), phoneCases(), cardCases(), fraudCases(), otherCases())
}

func accountCases() []restrictionCase {
	const acme, carrier, elsewhere = "account acme", "account carrier", "access_ips=198.51.100.0/24"
	const ofCustomers = stopByPolicy + "max_spend=0.001 advance=1000 advance_time=24h "
	twoChanges := func(p *story) bool {
		return !slices.ContainsFunc([]string{"a", "b"}, func(name string) bool {
			do, _ := fsm.AppendBody(nil, "", commands["set"](p, p.parse("set account shop name="+name)))
			return !strings.HasPrefix(p.apply(core.Command{Body: &fsm.Change{By: access.Author{Reseller: "acme"}, Do: do}}), "ok")
		})
	}
	return slices.Concat(
		restrictionCase{record: acme, probe: once(trunkCall)}.with(ofCustomers+"locked=true expiry=2020-01-01 "+elsewhere),
		restrictionCase{record: acme, probe: twice(trunkCall)}.with("max_calls=1 max_cps=1"),
		restrictionCase{record: carrier, probe: once(trunkCall)}.with("locked=true expiry=2020-01-01 prepaid=true"),
		restrictionCase{record: carrier}.with(ofCustomers+"max_calls=1 max_cps=1 max_duration=60 lock_overdue=1"),
		[]restrictionCase{
			{record: acme, setting: elsewhere, variant: "of a phone", probe: once(phoneCall)},
			{record: acme, setting: elsewhere, variant: "of a registration", probe: trying("register 442079460001 sip:a@h")},
			{record: carrier, setting: elsewhere, before: carriersTrunk, probe: once(callToDID)},
			{record: carrier, setting: "max_owed=0.01", before: "talked acme for=60s carrier=carrier", probe: once(trunkCall)},
			{record: acme, setting: "max_duration=60", probe: getting("covers 5m0s")},
			{
				record: "account late", setting: "lock_overdue=1",
				before: "set letterhead default name=Provider\naccount late table=std credit=100\nset mapping-gateway acme-in account=late",
				probe:  trying("talked late for=60s", "invoice late", "+400h", "tick", "start c"),
			},
			{
				record: acme, setting: "reseller_changes=1", probe: twoChanges,
				before: "set account acme is_reseller=true\nset account shop type=customer currency=USD reseller=acme",
			},
		})
}

func mappingCases() []restrictionCase {
	const trunk, pbx, rule = "mapping-gateway acme-in", "mapping-gateway pbx", "time-rule always"
	const timed = "set mapping-gateway acme-in time_rules=always"
	return slices.Concat(
		restrictionCase{record: trunk, probe: once(trunkCall)}.with(stopByRules+stopCaller+stopRoute+
			"addrs=198.51.100.9 port=5070 username=acme tls_names=sbc.example.com disabled=true time_rules=shut verify_identity=require"),
		restrictionCase{record: trunk, probe: twice(trunkCall)}.with("max_calls=1 max_cps=1 max_cps_by_ip=1"),
		restrictionCase{record: trunk, probe: trying("start c caller=442070000000")}.with("own_callers=true"),
		restrictionCase{record: pbx, probe: trying("start c mapping_gateway=pbx")}.with("addrs=198.51.100.9 port=5070"),
		restrictionCase{record: pbx, probe: trying("register gateway:pbx sip:a@h"), variant: "of a registration"}.with("addrs=198.51.100.9 port=5070"),
		restrictionCase{record: rule, before: timed, probe: once(trunkCall)}.with(stopByRules+stopCaller+"closed=true"),
		restrictionCase{record: rule, before: timed, probe: twice(trunkCall)}.with("max_calls=1"))
}

func routingCases() []restrictionCase {
	const out = "routing-gateway carrier-out"
	unlimited := func(p *story) bool {
		limit := p.state.Calls.Simulate(p.parse("").callTo("4930"), "n1", p.now).Candidates[0].Limit
		return limit == 0 || limit > time.Minute
	}
	return slices.Concat(
		restrictionCase{record: out, probe: once(trunkCall)}.with(stopByRules+stopCaller+
			"disabled=true time_rules=shut min_profit=1 max_rate=0.01 min_margin=90"),
		restrictionCase{record: out, probe: twice(trunkCall)}.with("max_calls=1 max_cps=1"),
		restrictionCase{record: "gateway-group others", before: "set " + out + " group=others", probe: twice(trunkCall)}.with("max_calls=1 max_cps=1"),
		[]restrictionCase{
			{record: out, setting: "verify_identity=require"},
			{record: out, setting: "max_duration=60", probe: unlimited},
			{record: out, setting: "check_rate=true", probe: trying("start c callee=442070000000")},
			{record: out, setting: "group=others", before: "set gateway-group others max_calls=1", probe: twice(trunkCall)},
			{record: out, setting: "reserve=1", before: "set gateway-group others max_calls=2\nset " + out + " group=others", probe: twice(trunkCall)},
			{record: out, setting: "pool_max_calls=1", before: "set " + out + " caller_pool=callers", probe: twice(trunkCall)},
			{ // the only gateway for a number is tried even while it is suspended, so this case has a second gateway
				record: out, setting: "suspend_poor=true", probe: getting("1 carrier-out"),
				before: "set " + out + " min_asr=50\n" + numbered(20, "start c#\nend c# reason=canceled tried=carrier-out:503") + "\nset routing-gateway elsewhere prefixes=49",
			},
			{record: "routing-gateway elsewhere", setting: "mode=terminate", before: "set routing-gateway elsewhere prefixes=4915", probe: getting("1 carrier-out")},
			{
				record: "routing-gateway roaming", setting: "sources=198.51.100.0/24", probe: trying("register gateway:roaming sip:a@h"),
				before: "set routing-gateway roaming account=carrier prefixes=34 dynamic=true username=roaming",
			},
		})
}

func phoneCases() []restrictionCase {
	const calling, called = "phone 442079460001", "phone 7001"
	transfers := func(p *story) bool {
		p.must("start c phone=442079460001 service=203.0.113.1\nanswer c")
		refer := &calls.ReferCall{Call: call("c"), Epoch: 1, By: calls.LegA, CSeq: 2, Callee: "4930123456"}
		return strings.HasPrefix(p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: refer}), "ok")
	}
	return slices.Concat(
		restrictionCase{record: calling, probe: once(phoneCall)}.with(stopByRules+stopRoute+"lock_out=true monthly_max=0.001 time_rules=shut"),
		restrictionCase{record: calling, probe: twice(phoneCall)}.with("max_out=1 max_calls=1"),
		restrictionCase{record: called, probe: once(callToPhone)}.with(stopCaller+"deny_caller=44 caller_blacklist=callers lock_in=true do_not_disturb=true"),
		restrictionCase{record: called, probe: twice(callToPhone)}.with("max_in=1 max_calls=1"),
		[]restrictionCase{
			{record: calling, setting: "verify_identity=require"},
			{record: calling, setting: "no_transfer=true", probe: transfers},
			{record: called, setting: "max_contacts=1", probe: trying("register 7001 sip:second@h call-id=2")},
			{
				record: called, setting: "internal=true", probe: once(callToPhone),
				before: "set domain pbx.example.com account=acme\nset phone 7001 domain=pbx.example.com\nregister 7001 sip:desk@192.0.2.77",
			},
		})
}

func cardCases() []restrictionCase {
	// dialling calls with one card after each pause.
	dialling := func(pauses ...string) probe {
		return func(p *story) bool {
			p.order("ok", &cards.Generate{Batch: "b", PINs: []core.Hash{p.state.Cards.HashPIN(pinOne)}})
			p.order("ok", &cards.SetStatus{Batch: "b", Status: cards.Active})
			for _, pause := range pauses {
				p.must(pause + "\nstart " + pause + " callee=800 service=203.0.113.1\nanswer " + pause)
				(&cell{story: p}).keysOf(call(pause), "."+pinOne+"4915112345#..")
			}
			placed := slices.DeleteFunc(p.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0), func(c calls.Call) bool { return c.Kinds&calls.KindCard == 0 })
			return len(placed) == len(pauses)
		}
	}
	const before = "set access-number 800 service=cards free=true\nset card-batch b value=100 currency=USD rate_table=std"
	return slices.Concat(
		restrictionCase{record: "card-batch b", before: before, probe: dialling("+2s")}.with(stopByPolicy+"expiry=2026-11-01T12:00:01Z"),
		restrictionCase{record: "card-batch b", before: before, probe: dialling("+1s", "+2s")}.with("max_calls=1 validity=1"))
}

func fraudCases() []restrictionCase {
	rule := func(settings, lines string) []restrictionCase {
		return restrictionCase{record: "fraud-rule f", before: "set fraud-rule f prefixes=any", probe: trying(lines)}.with(settings)
	}
	const shortCall = "start c# callee=49151123#\nanswer c#\n+1s\nend c#"
	return slices.Concat(
		rule("action=forbid max_attempts=1 max_parallel=1 max_spend=0.001", numbered(2, trunkCall)),
		rule("max_sequential=1 max_short=1", numbered(3, shortCall)),
		rule("max_unanswered=10", numbered(25, "start c#\nend c# status=480")),
		rule("learn=3600", numbered(1, shortCall)+"\n+2h\nstart new callee=442070000000"))
}

func otherCases() []restrictionCase {
	const networks, lookup = "set network-list n networks=10.0.0.0/8", "set lookup l url=https://lrn.example.com/{callee}"
	return slices.Concat(
		restrictionCase{record: "network-list n", before: networks, probe: once(trunkCall)}.with("networks=192.0.2.0/24 allow=true"),
		restrictionCase{record: "payment-provider card", before: "provider card type=stripe", probe: trying("checkout acme 10")}.
			with("minimum=20 maximum=5 currencies=EUR disabled=true"),
		[]restrictionCase{
			{record: "network-list n", setting: "table=nets", before: networks + "\nset number-table nets\nnumbers nets 192.0.2.0/24\nuse nets rows=1", probe: once(trunkCall)},
			{record: "lookup l", setting: "required=true", before: lookup, probe: once(trunkCall)},
			{record: "lookup l", setting: "block_categories=spam", before: lookup, probe: trying("start c callee=4915112345 lookup=l categories=spam")},
			{record: "DID 4989111", setting: "max_calls=1", before: carriersTrunk, probe: twice(callToDID)},
			{record: "DID 4989222", setting: "reserved_for=other", before: "account other\nset DID 4989222", probe: trying("set DID 4989222 account=acme")},
			{record: "rate-table std", setting: "notice_days=7", probe: trying("price std 44:0.70")},
		})
}
