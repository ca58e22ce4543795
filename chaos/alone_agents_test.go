package chaos_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// TestRandomAgents is like TestAloneSwarm, with many calls to a voice agent among the random commands. These calls are copied,
// and most of them are joined to another call.
func TestRandomAgents(t *testing.T) {
	var counts totals
	var agents, copies, joined int
	for seed := *from; seed < *from+cmp.Or(*seeds, 3); seed++ {
		a := newAlone(seed, &counts)
		for n := range 200 {
			if a.step(); n%8 == 0 && a.agentStep(n) {
				joined++
			}
		}
		if found := a.finish(); len(found) > 0 {
			t.Fatalf("repeat with: go test ./chaos -run TestRandomAgents -from %d -seeds 1\n%s", seed, strings.Join(found[:min(len(found), 5)], "\n"))
		}
		copies += len(a.state.Access.Trail(0, 100, func(c *access.Audited) bool { return c.Action == core.KindListen && c.By.Name == "recorder" }))
		for _, r := range a.final.CDRs {
			if r.Answered != 0 && r.ProtocolB == directory.WebSocket {
				agents++
			}
		}
	}
	if t.Logf("%d CDRs of voice agents, %d copies, %d joined calls", agents, copies, joined); min(agents, copies, joined) == 0 {
		t.Error("the stories lack one of these")
	}
}

// agentStep lets a phone call a voice agent. The phone may then join the agent to a second call, which may be at another node or
// go to an agent too. It reports whether the calls were joined.
func (a *alone) agentStep(n int) bool {
	agent := &directory.RoutingGateway{ID: "bot", Account: "telco", Prefixes: []string{"4932"}, AllowLoss: true, Stream: directory.Stream{URL: "wss://10.0.2.4"}}
	agent.Profile.Recording.CopyTo = "recorder"
	a.do(&fsm.Put{Record: agent})
	call := func(prefix string) core.CallID {
		node := a.serving()
		id := a.ring(node, &calls.StartCall{Phone: "4410001", Callee: fmt.Sprintf("%s8%06d", prefix, n)})
		a.from(node, &calls.AnswerCall{Call: id, Epoch: 1, AwaitsACK: a.rng.IntN(2) == 0})
		return id
	}
	first := call("4932")
	if a.rng.IntN(4) == 0 {
		return false
	}
	second := call(oneOf(a, "4420", "4420", "4420", "4932"))
	if a.rng.IntN(3) > 0 {
		first, second = second, first
	}
	return a.do(&calls.ReferCall{Call: first, Epoch: 1, By: calls.LegA, CSeq: 2, Replaces: second, Replaced: calls.LegA}).Code == core.OK
}
