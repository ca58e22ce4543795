package fsm_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tandem/billing"
)

// TestSpendingLimitBoundsTheLoss places concurrent calls that never hang up, with random prices at each level. No
// account may pay more than the spending limit, and the calls must use most of that limit.
func TestSpendingLimitBoundsTheLoss(t *testing.T) {
	const limit = 25 * billing.Unit
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 1))
		pick := func(of ...string) string { return of[random.IntN(len(of))] }
		p, steps := newStory(t), pick("/1/1", "/6/6", "/30/6")
		prices := []string{pick("3", "5"), pick("0", "0.01", "4"), pick("0", "0.01", "4")}
		random.Shuffle(len(prices), func(i, j int) { prices[i], prices[j] = prices[j], prices[i] })
		p.must(fmt.Sprintf(`
			setup
			table retail
			price retail 49900:%s
			price std 49900:%s
			price cost 49900:%s
			set routing-gateway carrier-out allow_loss=true
			set account north type=customer currency=USD is_reseller=true rate_table=std allow_debt=true
			set account acme reseller=north rate_table=retail allow_debt=true
			set account blue type=customer currency=USD reseller=north rate_table=retail allow_debt=true
			mapping_gateway blue-in account=blue addr=192.0.2.12
			set fraud-rule premium prefixes=49900 max_spend=25 action=%s`,
			prices[0]+steps, prices[1]+steps, prices[2]+steps, pick("block", "limit", "block-account")))
		if random.IntN(2) == 0 {
			p.must("package minutes price=0 time=100m\nbuy acme minutes")
		}
		talkUntilCut(p, random, func() string { return pick("192.0.2.10:5060", "192.0.2.12:5060") })
		var fees, resold, cost billing.Amount
		for _, r := range p.cdrs {
			if r.Answered != 0 {
				fees, resold, cost = fees+r.Fee, resold+r.Resellers[0].Fee, cost+r.Cost
			}
		}
		if most := max(fees, resold, cost); most > limit || most < limit*3/4 {
			t.Errorf("seed %d: the customers paid %s, the reseller %s and the operator %s; the limit is %s", seed, fees, resold, cost, limit)
		}
	}
}

// talkUntilCut starts calls for ten minutes and extends each of them as its owner would, until its grant ends.
func talkUntilCut(p *story, random *rand.Rand, source func() string) {
	names := map[string]bool{}
	for second := range int(20 * time.Minute / time.Second) {
		if name := fmt.Sprint("c", second); second < 600 && random.IntN(4) == 0 && p.state.Counts().Calls < 10 {
			p.run(fmt.Sprintf("start %s callee=499001 from=%s", name, source()))
			p.run("answer " + name)
			names[name] = true
		}
		for _, name := range slices.Sorted(maps.Keys(names)) {
			switch c, live := p.state.Calls.Call(call(name)); {
			case !live:
				delete(names, name)
			case p.now.Sub(c.Answered) >= c.Granted:
				p.run("end " + name + " how=decision reason=credit by=server")
			case !c.LastGrant && p.now.Sub(c.Answered) >= c.Granted-8*time.Second:
				p.run("extend " + name)
			}
		}
		if len(names) == 0 && second >= 600 {
			return
		}
		p.run("+1s")
	}
}
