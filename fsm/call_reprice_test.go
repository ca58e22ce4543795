package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// Each case changes something while a call is ringing. At the start of the call, a minute costs the customer 0.60, the
// reseller 0.30 and us 0.06. The call lasts for a minute, or until it is cut off.
func TestPriceAtAnswer(t *testing.T) {
	deck := func(table, row, from string) string {
		return fmt.Sprintf("import %s version=2 %s\nactivate %[1]s version=2 rows=1 %[3]s\n", table, row, from)
	}
	for name, c := range map[string]struct{ ringing, age, want string }{
		"nothing":                {"tick", "0s", "0.60 0.30 0.06"},
		"scheduled":              {deck("retail", "49:1.20/1/1", "from=5s") + "+5s", "0s", "1.20 0.30 0.06"},
		"still to come":          {deck("retail", "49:1.20/1/1", "from=5s") + "+4999ms", "0s", "0.60 0.30 0.06"},
		"answer committed late":  {deck("retail", "49:1.20/1/1", "from=5s") + "+6s\ntick", "2s", "0.60 0.30 0.06"},
		"version promoted late":  {deck("retail", "49:1.20/1/1", "from=5s") + "+8s\ntick", "2s", "1.20 0.30 0.06"},
		"single price":           {"price retail 491:0.90/1/1", "0s", "0.90 0.30 0.06"},
		"single price, too late": {"price retail 491:0.90/1/1\n+5s\nprice retail 491:3/1/1", "2s", "0.90 0.30 0.06"},
		"reseller and carrier":   {deck("trade", "49:0.40/60/60", "") + deck("buy", "491:0.12/1/1", ""), "0s", "0.60 0.40 0.12"},
		"code closed":            {deck("retail", "44:1/1/1", ""), "0s", "0.60 0.30 0.06"},
		"money for ten seconds":  {deck("retail", "49:60/1/1", ""), "0s", "10.00 0.05 0.01"},
		"customer cannot pay":    {deck("retail", "49:11/60/60", "") + "param BILLING_WAIVER_BUDGET 11", "0s", "0.00 0.00 0.001"},
		"reseller cannot pay":    {deck("trade", "49:11/60/60", "") + "param BILLING_WAIVER_BUDGET 11", "0s", "0.00 0.00 0.001"},
		"no waiver budget left":  {deck("retail", "49:11/60/60", ""), "0s", "0.00 0.005 0.001"},
	} {
		t.Run(name, func(t *testing.T) {
			p := shadowed(t, rand.New(rand.NewPCG(1, 1)))
			for table, price := range map[string]string{"retail": "0.60", "trade": "0.30", "buy": "0.06"} {
				p.must(fmt.Sprintf("table %s\nimport %[1]s 49:%s/1/1\nactivate %[1]s", table, price))
			}
			p.must(`
				set account north type=customer currency=USD is_reseller=true rate_table=trade
				set account acme reseller=north rate_table=retail
				set account carrier rate_table=buy
				topup north 10
				topup acme 10
				start c1`)
			p.must(c.ringing)
			p.must("answer c1 age=" + c.age)
			live, _ := p.state.Calls.Call(call("c1"))
			p.now = live.Answered.Add(min(live.Granted, time.Minute))
			p.must("end c1")
			if r := p.cdrs[0]; fmt.Sprint(r.Fee, r.Resellers[0].Fee, r.Cost) != c.want {
				t.Errorf("charged %s %s %s for %s, want %s", r.Fee, r.Resellers[0].Fee, r.Cost, r.Duration, c.want)
			}
		})
	}
}
