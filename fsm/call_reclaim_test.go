package fsm_test

import (
	"fmt"
	"testing"
	"time"
)

// A hundred calls begin at once on an account with a balance of 4.00, and talk until the first call is cut off. This
// must happen only when the money is used up, however much the early calls had reserved.
func TestCallsDoNotStarveEachOther(t *testing.T) {
	for rate, lasts := range map[string]time.Duration{
		"0.06/1/1": 40 * time.Second, "0.21/1/1": 11 * time.Second, "0.06/6/6": 36 * time.Second, "0.013/60/60": 3 * time.Minute,
	} {
		p := newStory(t)
		p.setUp()
		for _, line := range []string{"import std version=2 49:" + rate, "activate std version=2 rows=1", "topup acme 4", "set routing-gateway carrier-out allow_loss=true"} {
			p.run(line)
		}
		const calls, notice = 100, 2 * time.Second
		for i := range calls {
			p.run(fmt.Sprintf("start c%d callee=49%03[1]d", i))
			p.run(fmt.Sprintf("answer c%d", i))
		}
		began, asked := p.now, 0
		for cut := false; !cut; p.now = p.now.Add(100 * time.Millisecond) {
			for i := range calls {
				g, _ := p.state.Calls.Grant(call(fmt.Sprint("c", i)))
				if cut = cut || p.now >= g.Until; !g.Last && p.now >= g.Next {
					asked++
					p.run(fmt.Sprintf("extend c%d", i))
				}
			}
		}
		if talked := p.now.Sub(began); talked < lasts-notice || asked > 40*calls {
			t.Errorf("%s: the first call is cut after %v of %v; %d extensions", rate, talked, lasts, asked)
		}
		t.Log(rate, p.now.Sub(began), asked)
	}
}
