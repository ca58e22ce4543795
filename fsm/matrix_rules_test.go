package fsm_test

import (
	"cmp"
	"slices"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
)

// matrixRule is one setting, and its effect on a call to which its rule applies.
type matrixRule struct {
	name   string
	rule   calls.Rules
	needs  feature
	setUp  string
	effect func(o *callOutcome, p *callPath) // nil: the call is rejected
	kinds  calls.Kinds                       // what the setting makes of the call
	answer directory.LookupAnswer            // of the lookup server
	cancel bool                              // the call rings and is cancelled

	lastResort bool // an emergency call is exempt only when it has no other route
}

const (
	otherCall = "set mapping-gateway spare account={payer} addrs=192.0.2.99\nstart filler mapping_gateway=spare caller=441130000000 callee=4940000000\n"
	lookup    = "set lookup l url=sip:192.0.2.200"
	clubRates = "table club\nimport club 4:0.48/1/1\nactivate club\n" +
		"set package club currency=USD period=day rate_table=club\nset subscription s account={payer} package=club\n"
	minutes = "package p time=10m prefixes=49\nbuy {payer} p\n"
)

func unchanged(*callOutcome, *callPath) {}

func viaSecond(o *callOutcome, _ *callPath) { o.gateway, o.cost = "second-out", "0.18" }

func fee(amount string) func(*callOutcome, *callPath) {
	return func(o *callOutcome, _ *callPath) { o.fee = amount }
}

func matrixRules() []matrixRule {
	return slices.Concat(admissionRules(), carrierRules(), priceRules(),
		policyRules("account {payer}", calls.RuleAccountPolicy, 0),
		policyRules("card-batch b", calls.RuleAccountPolicy, withCard),
		policyRules("account north", calls.RuleResellerPolicy, 0))
}

func policyRules(record string, rule calls.Rules, needs feature) (all []matrixRule) {
	for _, setting := range []string{
		"block_callee=4930", "allow_callee=44", "deny_types=mobile", "reach=domestic home_area=uk",
		"callee_blacklist=callees", "callee_whitelist=callers", "caller_blacklist=callers", "caller_whitelist=callees",
	} {
		all = append(all, matrixRule{name: record + " " + setting, rule: rule, needs: needs | toCarrier, setUp: "set " + record + " " + setting})
	}
	return append(all,
		matrixRule{name: record + " on-net", rule: rule, needs: needs | toPhone, setUp: "set " + record + " block_callee=4930"},
		matrixRule{name: record + " other prefix", rule: rule, needs: needs, setUp: "set " + record + " block_callee=994,77", effect: unchanged},
		matrixRule{name: record + " routes", rule: rule, needs: needs | routeChoice, setUp: "set " + record + " routes=second-out", effect: viaSecond})
}

func admissionRules() []matrixRule {
	return []matrixRule{
		{name: "no rule", effect: unchanged},
		{name: "dial plan", rule: calls.RuleDialPlan | calls.RuleBlacklist, needs: ownDevice | toCarrier,
			setUp: "set {device} callee_plan=4930:4940\nblock 494012345678 both\nlist emergency"},
		{name: "locked account", rule: calls.RuleLocks, setUp: "set account {payer} locked=true"},
		{name: "expired account", rule: calls.RuleLocks, setUp: "set account {payer} expiry=2020-01-01"},
		{name: "locked reseller", rule: calls.RuleLocks, setUp: "set account north locked=true"},
		{name: "disabled gateway", rule: calls.RuleLocks, needs: byTrunk, setUp: "set {device} disabled=true"},
		{name: "closed hours", rule: calls.RuleLocks, needs: ownDevice, setUp: "set time-rule t hours=00:00-24:00 closed=true\nset {device} time_rules=t"},
		{name: "access IPs", rule: calls.RuleSource, needs: payerSource, setUp: "set account {payer} access_ips=198.51.100.1"},
		{name: "own callers only", rule: calls.RuleIdentity, needs: trunkDevice, setUp: "set {device} own_callers=true"},
		{name: "lookup", rule: calls.RuleLookups, setUp: lookup, answer: directory.LookupAnswer{Blocked: true}},
		{name: "blacklisted callee", rule: calls.RuleBlacklist, setUp: "block {callee} both"},
		{name: "blacklisted caller", rule: calls.RuleBlacklist, setUp: "block {caller}"},
		{name: "blacklisted phone", rule: calls.RuleBlacklist, needs: toPhone, setUp: "block 7001 both"},
		{name: "do not originate", rule: calls.RuleBlacklist, setUp: "list do-not-originate {caller}"},
		{name: "device's black list", rule: calls.RuleDevicePolicy, needs: anyDevice, setUp: "set {device} callee_blacklist=callees"},
		{name: "device's prefixes", rule: calls.RuleDevicePolicy, needs: anyDevice, setUp: "set {device} deny_callee=4930"},
		{name: "device's types", rule: calls.RuleDevicePolicy, needs: anyDevice | toCarrier, setUp: "set {device} deny_types=mobile"},
		{name: "device's time rule", rule: calls.RuleDevicePolicy, needs: anyDevice,
			setUp: "set time-rule t hours=00:00-24:00 callee_blacklist=callees\nset {device} time_rules=t"},
		{name: "device's white list", rule: calls.RuleDevicePolicy, needs: ownDevice, setUp: "set {device} callee_whitelist=callers"},
		{name: "device's lengths", rule: calls.RuleDevicePolicy | calls.RuleDialPlan, needs: ownDevice, setUp: "set {device} lengths=3"},
		{name: "device's routes", needs: ownDevice | routeChoice, setUp: "set {device} routes=second-out", effect: viaSecond},
		{name: "black list of the payer's gateway", rule: calls.RuleDevicePolicy, needs: noDevice, setUp: "set mapping-gateway acme-in callee_blacklist=callees"},
		{name: "locked phone", rule: calls.RuleCalleePolicy, needs: toPhone, setUp: "set phone 7001 lock_in=true"},
		{name: "phone's black list", rule: calls.RuleCalleePolicy, needs: toPhone, setUp: "set phone 7001 caller_blacklist=callers"},
		{name: "no free line", rule: calls.RuleLimits, setUp: otherCall + "set account {payer} max_calls=1"},
		{name: "no free line of the reseller", rule: calls.RuleLimits, setUp: otherCall + "set account north max_calls=1"},
		{name: "calls per second", rule: calls.RuleLimits, setUp: otherCall + "set account {payer} max_cps=1"},
		{name: "reseller's calls per second", rule: calls.RuleLimits, setUp: otherCall + "set account north max_cps=1"},
		{name: "fraud prefix", rule: calls.RuleFraud | calls.RuleDestinationFraud, setUp: "set fraud-rule f action=forbid prefixes=4930"},
		{name: "forbidden number", rule: calls.RuleFraud, setUp: "list barred {callee}\nset fraud-rule f action=forbid list=barred"},
		{name: "forbidden group", rule: calls.RuleFraud,
			setUp: "group g {callee}\nlist barred groups=g\nset fraud-rule f action=forbid list=barred"},
		{name: "forbidden group of prefixes", rule: calls.RuleFraud | calls.RuleDestinationFraud,
			setUp: "group g prefixes=4930\nlist barred groups=g\nset fraud-rule f action=forbid list=barred"},
		{name: "fraud price", rule: calls.RuleFraud | calls.RulePrice, setUp: "set fraud-rule f action=forbid min_price=0.5"},
		{name: "malicious caller", rule: calls.RuleCountCaller, setUp: "param SS_BLACK_LIST_CALLER_MALICIOUS_CALL_LIMIT 1"},
		{name: "no answer", rule: calls.RuleCountNoAnswer, setUp: "param SS_BLACK_LIST_NO_ANSWER_LIMIT 1", cancel: true,
			effect: func(o *callOutcome, _ *callPath) { o.blacklisted = true }},
	}
}

func carrierRules() (all []matrixRule) {
	for _, setting := range []string{
		"set routing-gateway carrier-out callee_blacklist=callees", "set routing-gateway carrier-out deny_caller=4420",
		"block {callee} list=no-answer scope=carrier-out", "price cost 4930!:0", "price cost 4930:5/1/1",
	} {
		all = append(all, matrixRule{name: setting, rule: calls.RuleCarrierPolicy, needs: routeChoice, setUp: setting, effect: viaSecond})
	}
	for _, setting := range []string{"set account carrier locked=true", "set account carrier expiry=2020-01-01"} {
		all = append(all, matrixRule{name: setting, rule: calls.RuleCarrierPolicy, needs: routeChoice, setUp: setting, effect: viaSecond, lastResort: true})
	}
	return append(all, matrixRule{
		name: "attestation", rule: calls.RuleLookups, needs: toCarrier, setUp: lookup + " signs=true\nset account {payer} attestation=A",
		answer: directory.LookupAnswer{Identity: "signature"}, effect: func(o *callOutcome, p *callPath) { o.attest = cmp.Or(p.attest, "A") },
	})
}

func priceRules() []matrixRule {
	const sold = newPrice | toCarrier
	return []matrixRule{
		{name: "locked rate", rule: calls.RuleLockedRates, needs: routeChoice, setUp: "price std 4930!:0"},
		{name: "locked rate and subscription", rule: calls.RuleLockedRates, needs: routeChoice, setUp: clubRates + "price std 4930!:0"},
		{name: "locked rate and steered rate", rule: calls.RuleLockedRates, needs: routeChoice, setUp: "price std 9949:0.60/1/1\nprice std 4930!:0"},
		{name: "locked rate and device's table", rule: calls.RuleLockedRates, needs: routeChoice | ownDevice,
			setUp: "set {device} rate_table=wholesale\nprice std 4930!:0"},
		{name: "reseller's locked rate", rule: calls.RuleLockedRates, needs: routeChoice, setUp: "price wholesale 4930!:0"},
		{name: "no money", rule: calls.RuleFunds, needs: newPrice, setUp: "price std 4930:6000/60/60"},
		{name: "reseller has no money", rule: calls.RuleFunds, needs: newPrice, setUp: "price wholesale 4930:6000/60/60"},
		{name: "longer prefix", rule: calls.RulePrice, needs: newPrice, setUp: "price std 4930:0.90/1/1", effect: fee("0.90")},
		{name: "device's table", rule: calls.RulePrice, needs: newPrice | ownDevice, setUp: "set {device} rate_table=wholesale", effect: fee("0.30")},
		{name: "subscription", rule: calls.RulePrice, needs: sold, setUp: clubRates, effect: fee("0.48")},
		{name: "package", rule: calls.RulePackages, needs: newPrice, setUp: minutes, effect: fee("0.00")},
		{name: "package for another country", needs: newPrice, setUp: "package p time=10m prefixes=994\nbuy {payer} p", effect: unchanged},
		{name: "package and surcharge", rule: calls.RulePrice, kinds: calls.KindSurcharged, needs: newPrice,
			setUp: minutes + "price std 49~UK^:0.24 origins=44", effect: fee("0.84")},
		{name: "package and higher origin price", rule: calls.RulePrice, kinds: calls.KindSurcharged, needs: newPrice,
			setUp: minutes + "price std 49~UK:0.84/1/1 origins=44", effect: fee("0.84")},
		{name: "package and equal origin price", rule: calls.RulePackages, needs: newPrice,
			setUp: minutes + "price std 49~UK:0.60/1/1 origins=44", effect: fee("0.00")},
		{name: "tax", rule: calls.RulePrice, needs: newPrice, setUp: "set account {payer} taxes=50:994,10:49",
			effect: func(o *callOutcome, _ *callPath) { o.tax = "0.06" }},
		{name: "reseller's tax", rule: calls.RulePrice, needs: newPrice, setUp: "set account north taxes=50:994,10:49",
			effect: func(o *callOutcome, _ *callPath) { o.resellerTax = "0.03" }},
		{name: "on-net tax", rule: calls.RulePrice, needs: toPhone | ownDevice, setUp: "set account {payer} taxes=50,10:net",
			effect: func(o *callOutcome, _ *callPath) { o.tax = "0.06" }},
		{name: "carrier's tax", needs: toCarrier, setUp: "set account carrier taxes=50:994,25:4930",
			effect: func(o *callOutcome, _ *callPath) { o.costTax = "0.03" }},
	}
}
