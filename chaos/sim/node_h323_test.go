package sim_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/chaos"
	"tandem/fsm"
	"tandem/node/open"
)

// TestEachMomentOfH323 takes the owner of a call away after each H.323 message of that call. Every call that the caller
// saw proceed must be answered, have voice, and end on both sides when one side hangs up. The checkers also require one
// CDR with the right charge, and no orphan leg. With -v, the test prints the moments.
func TestEachMomentOfH323(t *testing.T) {
	stories := [][2]style{
		{fastStart, slowStart}, {slowStart, fastStart}, {bySIP, fastStart}, {bySIP, slowStart}, {bySIP, separateH245},
		{fastStart, bySIP}, {slowStart, bySIP}, {separateH245, bySIP}, {reconnecting, bySIP},
	}
	for _, story := range sweep(stories) {
		for _, kind := range sweep([]chaos.Kind{chaos.Kill, chaos.Power, chaos.Drain}) {
			t.Run(fmt.Sprintf("%v to %v/%v", story[0], story[1], kind), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { eachMomentOfH323(t, story[0], story[1], kind) })
			})
		}
	}
}

// TestH323InCloud repeats three cases of TestEachMomentOfH323 with an address that needs seconds to move. The flag -move
// does the same for all cases.
func TestH323InCloud(t *testing.T) {
	for _, c := range sweep([]struct {
		from, to style
		kind     chaos.Kind
	}{{bySIP, fastStart, chaos.Power}, {bySIP, fastStart, chaos.Kill}, {slowStart, bySIP, chaos.Drain}}) {
		t.Run(fmt.Sprint(c.kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { eachMomentOfH323(t, c.from, c.to, c.kind, moveKinds["cloud"]) })
		})
	}
}

// TestH323OutlastsDelayedMove delays or fails the move of an address, or freezes its owner, just after an H.323 caller
// has been connected. The call must continue.
func TestH323OutlastsDelayedMove(t *testing.T) {
	brokenTarget := func(host, request string) (time.Duration, error) {
		if host == "n2" && request == "add" {
			return time.Second, errors.New("the credentials have expired")
		}
		return addTakes(cloudMove)(host, request)
	}
	for _, c := range sweep([]struct {
		name, faults string
		api          cloudAPI
	}{
		{"broken failover target", "1s power n1 for 30s", brokenTarget},
		{"broken drain target", "1s drain n1 for 30s", brokenTarget},
		{"slow cloud", "1s power n1 for 30s", addTakes(9800 * time.Millisecond)},
		{"frozen during H.245", "0s pause n1 for 12s", addTakes(cloudMove)},
	}) {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var begun atomic.Bool
				k := newDay(t, 1, wires[0].link, inCloud(func(host, request string) (time.Duration, error) {
					if begun.Load() {
						return c.api(host, request)
					}
					return 0, nil
				})).openTrunks()
				var fault sync.WaitGroup
				call := &trunkCall{from: slowStart, to: bySIP, longer: 20 * time.Second, observe: func(_ bool, what string) {
					if strings.HasPrefix(what, "Connect") {
						begun.Store(true)
						fault.Go(func() { k.injectSchedule(schedule(t, c.faults)) })
					}
				}}
				k.place(call, k.home("n1"))
				fault.Wait()
				if k.close(); call.lost() != "nothing" {
					t.Errorf("lost %s\ncaller  %+v\ncallees %+v", call.lost(), call.caller, call.callees)
				}
			})
		})
	}
}

func eachMomentOfH323(t *testing.T, from, to style, kind chaos.Kind, tune ...func(*open.Options)) {
	k := newDay(t, 1, wires[0].link, tune...).openTrunks()
	k.limits.Cuts = from == separateH245 // see trunkCall.lost
	// The sides take turns to hang up. The last messages depend on the side, so each side must get past its last message.
	for moment, missed := 1, 0; missed < 2; moment++ {
		c := &trunkCall{from: from, to: to, calleeHangsUp: moment%2 == 0}
		if k.injectAfter(c, moment, kind); c.struck == 0 {
			missed++
		} else if c.caller.ended < c.struck+trunkTalk/2 && c.caller.answered != 0 { // the moment belongs to the hang-up
			c = &trunkCall{from: from, to: to, calleeHangsUp: !c.calleeHangsUp}
			k.injectAfter(c, moment, kind)
		}
	}
	k.close()
	for _, c := range k.calls {
		lost := c.lost()
		if t.Logf("%s  %-70s lost: %s", c.number, c.name, lost); !slices.Contains(unavoidableLosses, lost) {
			t.Errorf("%s: struck at %v\ncaller  %+v\ncallees %+v", c.name, c.struck, c.caller, c.callees)
		}
	}
}

// TestHangUpDuringHandOver drains the owner of a call at many moments just before a party hangs up. Whichever
// node commits the end, the other party must be released.
func TestHangUpDuringHandOver(t *testing.T) {
	for _, story := range sweep([][2]style{{fastStart, slowStart}, {bySIP, fastStart}, {fastStart, bySIP}}) {
		t.Run(fmt.Sprintf("%v to %v", story[0], story[1]), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { hangUpDuringHandOver(t, story[0], story[1]) })
		})
	}
}

func hangUpDuringHandOver(t *testing.T, from, to style) {
	k := newDay(t, 1, wires[0].link).openTrunks()
	for step := range 12 {
		lead := time.Duration(step) * 400 * time.Microsecond
		victim := k.nodes[step%len(k.nodes)]
		k.awaitHome(victim)
		c := &trunkCall{from: from, to: to, calleeHangsUp: from == bySIP, name: fmt.Sprintf("drained %v before the hang-up", lead)}
		var fault sync.WaitGroup
		c.observe = func(sent bool, what string) {
			if strings.HasPrefix(what, "Connect") && sent == c.calleeHangsUp {
				fault.Go(func() {
					time.Sleep(trunkTalk - lead)
					c.struck = k.now()
					k.injectIntoOwner(victim, chaos.Drain)
				})
			}
		}
		k.place(c, victim.home)
		fault.Wait()
	}
	k.close()
	for _, c := range k.calls {
		if lost := c.lost(); lost != "nothing" || c.struck == 0 {
			t.Errorf("%s: lost %s, struck at %v\ncaller  %+v\ncallees %+v", c.name, lost, c.struck, c.caller, c.callees)
		}
	}
}

// TestHangUpDuringSlowMove lets an H.323 caller hang up while a cloud still sends its packets to the former owner. The
// charge must stop at once.
func TestHangUpDuringSlowMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newDay(t, 1, wires[0].link, moveKinds["cloud"]).openTrunks()
		k.awaitHome(k.nodes[0])
		time.AfterFunc(trunkTalk-500*time.Millisecond, func() { k.drain("n1", true) })
		k.place(&trunkCall{from: fastStart, to: bySIP}, k.nodes[0].home)
		k.close()
		if talk := k.recorder.History().Finals[0].CDRs[0].Relayed(); (talk - trunkTalk).Abs() > 100*time.Millisecond {
			t.Errorf("the call is charged for %v, want %v", talk, trunkTalk)
		}
	})
}

// unavoidableLosses lists the results of trunkCall.lost that cannot be avoided.
var unavoidableLosses = []string{"nothing", "the attempt", "the H.245 connection"}

// lost says what the parties of a call have lost through its fault.
func (c *trunkCall) lost() string {
	callee, hangUp, struck := c.talker(), c.hangUp(), c.struck
	switch {
	case c.caller.answered == 0 && c.from != bySIP && (c.caller.proceeding == 0 || c.caller.proceeding > struck) && c.caller.ended != 0:
		return "the attempt" // unlike an INVITE, a Setup is never retransmitted
	case c.caller.answered == 0:
		return "the answer"
	case c.lostH245() && min(c.caller.ended, callee.ended) != 0 && max(c.caller.ended, callee.ended) < struck+2*recovery+c.moving:
		return "the H.245 connection" // see RULES.md, rule 24
	case hangUp == 0 || min(c.caller.ended, callee.ended) < hangUp:
		return "the call"
	case max(c.caller.ended, callee.ended) > hangUp+2*recovery+c.moving:
		return "the hang-up"
	case c.from != bySIP && c.caller.heard < hangUp-time.Second, c.to != bySIP && callee.heard < hangUp-time.Second:
		return "the voice"
	}
	return "nothing"
}

// lostH245 reports whether the fault came while the caller was opening its H.245 connection, so that it got no voice.
func (c *trunkCall) lostH245() bool {
	return c.from == separateH245 && (c.struck-c.talker().answered).Abs() < 10*time.Millisecond && c.caller.heard < c.struck+recovery
}

// injectAfter places a call and injects a fault into its owner after the nth H.323 message. There is no fault if the
// call has fewer messages. The nodes take turns, so that the owner is sometimes the leader.
func (k *trunks) injectAfter(c *trunkCall, n int, kind chaos.Kind) {
	victim := k.nodes[len(k.calls)%len(k.nodes)]
	k.awaitHome(victim)
	if kind != chaos.Drain {
		c.moving = time.Duration(k.moveTime.Load())
	}
	var seen atomic.Int32
	var fault sync.WaitGroup
	fault.Add(1)
	c.name = "no fault"
	c.observe = func(sent bool, what string) {
		if int(seen.Add(1)) != n {
			return
		}
		c.name = fmt.Sprintf("message %d, the node sent %.40s", n, what)
		var delay time.Duration
		if sent { // the node reads the message, but has no time to commit anything
			c.name, delay = fmt.Sprintf("message %d, the node got %.40s", n, what), k.wire.Delay+k.wire.Jitter
		}
		time.AfterFunc(delay, func() {
			defer fault.Done()
			c.struck = k.now()
			k.injectIntoOwner(victim, kind)
		})
	}
	k.place(c, victim.home)
	time.Sleep(100 * time.Millisecond) // the callee gets its last messages
	if int(seen.Swap(int32(n))) >= n { // the swap also prevents a later fault
		fault.Wait()
	}
}

// injectIntoOwner injects a fault, and undoes it when the other nodes have had time to take over.
func (k *trunks) injectIntoOwner(victim *softswitch, kind chaos.Kind) {
	k.injectSchedule(chaos.Schedule{{Kind: kind, Groups: [][]string{{victim.Host.Name()}}, For: recovery}})
}

// awaitHome waits until no call is live, all nodes serve, and the node has its own address.
func (k *trunks) awaitHome(s *softswitch) {
	k.settle()
	for home := false; !home; time.Sleep(100 * time.Millisecond) {
		s.running().View(func(state *fsm.State) {
			a, _ := state.Members.Address(s.home.String())
			home = string(a.Owner) == s.Host.Name()
		})
	}
}

// TestH323Swarm places calls of all styles through all addresses during random faults.
func TestH323Swarm(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		const length, every = 20 * time.Second, 700 * time.Millisecond
		k := newDay(t, seed, wires[seed%uint64(len(wires))].link).openTrunks()
		faults := without(t, chaos.Plan(seed, chaos.PlanConfig{
			Nodes: []string{"n1", "n2", "n3"}, Length: length, Quiet: 5 * time.Second, Longest: 4 * time.Second,
		}))
		var all sync.WaitGroup
		all.Go(func() { k.injectSchedule(faults) })
		for i := range int(length / every) {
			n := i + int(seed)
			c := &trunkCall{from: style(n % 3), to: style(n / 3 % 3), calleeHangsUp: n%2 == 0, name: fmt.Sprint("call ", i)}
			all.Go(func() { k.place(c, services[n/2%3]) })
			time.Sleep(every)
		}
		all.Wait()
		if answered := len(slices.DeleteFunc(slices.Clone(k.calls), func(c *trunkCall) bool { return c.caller.answered == 0 })); answered < len(k.calls)/2 {
			t.Errorf("only %d of %d calls were answered", answered, len(k.calls))
		}
		if k.close(); t.Failed() {
			t.Logf("repeat with: go test ./chaos/sim -run TestH323Swarm -from %d -seeds 1\nthe schedule:\n%v", seed, faults)
			k.keep(faults)
		}
	})
}
