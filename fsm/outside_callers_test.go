package fsm_test

import (
	"testing"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
)

// A call that an outside caller can cause must trip a fraud rule without stopping the payer's own calls.
func TestOutsideCallersCannotBlockThePayer(t *testing.T) {
	const outside = calls.KindDID | calls.KindOnNetDID | calls.KindForward | calls.KindMenu | calls.KindBoundNumber | calls.KindCallback
	for _, path := range callPaths() {
		if path.kinds&outside == 0 {
			continue
		}
		for _, action := range []string{"block", "block-account"} {
			t.Run(path.name+"/"+action, func(t *testing.T) {
				x := newCell(t, &path, "plain", directory.LookupAnswer{})
				x.do("start live callee=4940111111\nanswer live\nprice std 4930:6/60/60\nset fraud-rule f min_price=0.5 max_spend=5 action=" + action)
				if x.call(false).admitted || !x.state.Fraud.Suspected("acme") {
					t.Fatalf("the rule has not stopped the call: %s", x.result)
				}
				x.state = copyOf(t, x.state)
				x.must("start own callee=4940222222\nset DID 4989333 account=acme forward=4940333333\nstart in mapping_gateway=carrier-in callee=4989333")
				x.hears(x.run("start out after=in"), "fraud rule")
				if _, live := x.state.Calls.Call(call("live")); !live {
					t.Error("the payer's own call was ended")
				}
			})
		}
	}
}

func TestForwardingStaysLimited(t *testing.T) {
	for name, c := range map[string]struct{ rule, before, last string }{
		"attempts":             {"max_attempts=1", "start a mapping_gateway=carrier-in callee=4989111\nstart b after=a", "tick"},
		"concurrent calls":     {"max_parallel=1", "start a mapping_gateway=carrier-in callee=4989111\nstart b after=a", "tick"},
		"payer's own incident": {"max_attempts=1", "start a", "start b"},
		"new destination":      {"learn=60", "start a\nend a\n+2m", "tick"},
	} {
		t.Run(name, func(t *testing.T) {
			setUp := "set DID 4989111 account=acme forward={callee}\nset fraud-rule f prefixes=49 " + c.rule + "\n" + c.before
			x := newCell(t, &callPath{setUp: setUp}, "plain", directory.LookupAnswer{})
			x.run(c.last)
			x.must("start in mapping_gateway=carrier-in callee=4989111")
			x.hears(x.run("start out after=in"), "fraud rule")
		})
	}
}

// A forged caller number must be blocked only at the number that the forger has called.
func TestForgedCallerIsBlockedAtOneNumber(t *testing.T) {
	const (
		dids       = "set DID 4989111 account=acme forward={callee}\nset DID 4989222 account=other forward={callee}\n"
		attempts   = "param SS_BLACK_LIST_CALLER_MALICIOUS_CALL_LIMIT 2\n"
		concurrent = "param SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT 2\n"
	)
	for name, c := range map[string]struct{ setUp, callee string }{
		"attempts":         {attempts, "4989111"},
		"concurrent calls": {concurrent, "4989111"},
		"across accounts":  {attempts + "param CENTRAL_CROSS_ACCOUNT 1", "4989111"},
		"unknown number":   {attempts, "4989999"},
		"access number":    {attempts + "set mapping-gateway carrier-in account=other", "800"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCell(t, &callPath{setUp: dids + c.setUp}, "plain", directory.LookupAnswer{})
			x.run("start a mapping_gateway=carrier-in callee=" + c.callee)
			x.state = copyOf(t, x.state)
			x.hears(x.run("start b mapping_gateway=carrier-in callee="+c.callee), "caller-")
			if c.callee != "4989999" {
				x.hears(x.run("start c mapping_gateway=carrier-in callee="+c.callee), "caller-blocked")
			}
			x.must("start d mapping_gateway=carrier-in callee=4989222\nstart own")
		})
	}
}
