package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/sounds"
	"tandem/fsm/table"
)

// TestOrdersAtRandom mixes third-party call control commands with answers, call ends and restarts. The customer has an
// reseller, tax, a package and little money. The ledger is checked after each command.
func TestOrdersAtRandom(t *testing.T) {
	transferred := 0
	for seed := range uint64(10) {
		p, rng := newStory(t), rand.New(rand.NewPCG(seed, 0))
		p.setUp()
		for _, line := range []string{
			"node n1 at=203.0.113.1",
			"set account north type=customer currency=USD is_reseller=true rate_table=cost", "topup north 10",
			"set account acme reseller=north taxes=20", "topup acme 30", "package p time=100s", "buy acme p",
		} {
			if out := p.run(line); !strings.HasPrefix(out, "ok") {
				t.Fatalf("%s: %s", line, out)
			}
		}
		live := func() []calls.Call { return p.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0) }
		answered := map[core.CallID]int{}
		for step := 0; step < 150 || len(live()) > 0; step++ {
			p.now = p.now.Add(time.Duration(rng.IntN(2000)) * time.Millisecond)
			p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: anyOrder(rng, live(), step >= 150)})
			if step%50 == 49 {
				p.run("node n1 at=203.0.113.1")
				p.state = copyOf(t, p.state)
			}
			for _, c := range live() {
				if c.Answered != 0 {
					answered[c.ID] = 0
				}
				k := c.Controlled()
				peer, _ := p.state.Calls.Call(k.Peer)
				if back := peer.Controlled(); k.Peer != (core.CallID{}) && k.PartnerLost == 0 && back.Peer != c.ID && back.Pending != c.ID {
					t.Fatalf("seed %d, step %d: a party is left alone, and pays: %+v", seed, step, k)
				}
			}
		}
		for _, r := range p.cdrs {
			if answered[r.Call]++; r.Reason == core.EndTransferred {
				transferred++
			}
		}
		for id, n := range answered {
			if n != 1 {
				t.Errorf("seed %d: call %x has %d CDRs", seed, id, n)
			}
		}
	}
	if transferred < 5 {
		t.Errorf("only %d callers were transferred", transferred)
	}
}

func anyOrder(rng *rand.Rand, live []calls.Call, ending bool) core.Body {
	to := calls.Dial{Account: "acme", Callee: "4930123"}
	if len(live) < 4 && !ending {
		if rng.IntN(2) == 0 {
			return &calls.Originate{First: to, Second: to}
		}
		return &calls.StartCall{Call: call(fmt.Sprint(rng.Uint64())), MappingGateway: "acme-in", Callee: to.Callee, ServiceAddr: "203.0.113.1"}
	}
	c := &live[rng.IntN(len(live))]
	switch n := rng.IntN(5); {
	case n == 0 || ending:
		return &calls.EndCall{Call: c.ID, Epoch: c.Epoch, How: calls.EndFact, Reason: core.EndNormal}
	case c.Answered == 0:
		return &calls.AnswerCall{Call: c.ID, Epoch: c.Epoch}
	case n <= 2:
		return &calls.ExtendCall{Call: c.ID, Epoch: c.Epoch, QuotaSeq: c.QuotaSeq + 1}
	}
	return &calls.TransferCall{Call: c.ID, Keep: core.Party(rng.IntN(3)), To: to, Blind: rng.IntN(2) == 0}
}

// order applies a command and checks that it has the expected result.
func (p *story) order(want string, b core.Body) {
	p.t.Helper()
	if got := p.apply(core.Command{Body: b}); !strings.HasPrefix(got, want) {
		p.t.Fatalf("%s: %s, want %s", b.Kind(), got, want)
	}
}

// answerPlaced answers the call that a third-party call control command has placed.
func (p *story) answerPlaced() calls.Call {
	for _, c := range p.state.Calls.List(calls.CallFilter{}, core.CallID{}, table.MaxPage) {
		if c.Controlled().Vacant == calls.LegA {
			p.order("ok", &calls.AnswerCall{Call: c.ID, Epoch: c.Epoch})
			return c
		}
	}
	p.t.Fatal("no call was placed")
	return calls.Call{}
}

func TestByeBeforeTransferAmends(t *testing.T) {
	p := funded(t)
	p.must("start c1\nanswer c1\n+3m")
	p.order("ok", &calls.TransferCall{Call: call("c1"), To: calls.Dial{Callee: "4930"}, Blind: true})
	p.must("end c1 by=caller age=2m")
	if len(p.cdrs) != 2 || p.cdrs[1].Duration != time.Minute {
		t.Errorf("the call is not amended to a minute: %+v", p.cdrs)
	}
}

func TestTransferThatCannotPayReleasesNobody(t *testing.T) {
	p := funded(t)
	p.must("account poor table=std\ntopup poor 1\nstart c1\nanswer c1")
	p.order("ok", &calls.TransferCall{Call: call("c1"), To: calls.Dial{Account: "poor", Callee: "4930"}})
	p.must("+1s\nprice std 4930:5/60/60\n+1s")
	p.answerPlaced()
	if c, _ := p.state.Calls.Call(call("c1")); c.Controlled().Vacant != 0 {
		t.Error("the callee was released for a call that ends at once")
	}
}

func TestTestCallsArePaidAndShort(t *testing.T) {
	p := funded(t)
	p.must("phone 49301 account=acme\nphone 49302 account=acme\nset routing-gateway carrier-out allow_loss=true")
	p.must("node n1 at=10.0.0.1")
	p.order("ok", &calls.Originate{
		First:    calls.Dial{Account: "acme", MappingGateway: "phone:49301", Caller: "49301", Callee: "49302", Gateway: "carrier-out"},
		Playback: calls.Playback{Sound: sounds.Tone, HangUp: true},
	})
	c := p.answerPlaced()
	if c.Reserved == 0 {
		t.Error("a call through a carrier is free")
	}
	p.order("conflict", &calls.Play{Call: c.ID})
}
