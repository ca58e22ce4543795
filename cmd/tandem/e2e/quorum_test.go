//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	faults "tandem/chaos/live"
	"tandem/cmd/tandem/lab/load"
	"tandem/node/client"
)

// back is the time within which the cluster must accept new calls again and take over the calls of a silent node.
const back = 3 * time.Second

// Nodes stop responding without dying: they are frozen, isolated, or reach only some of the other nodes. No call may be
// lost or charged wrongly, new calls must soon be accepted again, and a node that returns must not serve outdated data.
// The same holds for two full nodes and a witness.
func TestSilentNodes(t *testing.T) {
	cuts := []string{
		"partition n1|n2,n3", "partition n2|n1,n3", "partition n3|n1,n2",
		"partition n1,n3|n2,n3", "partition n1,n2|n3,n2", "partition n2,n1|n3,n1",
		"cut n1>n2", "cut n2>n1", "cut n2>n3", "cut n3>n2", "cut n3>n1", "cut n1>n3",
	}
	var long []string
	for _, cut := range cuts {
		long = append(long, cut+" for 10s")
	}
	for _, who := range []string{chaos.Leader, chaos.Follower} {
		for _, d := range []string{"500ms", "2s", "10s", "60s"} {
			long = append(long, "pause "+who+" for "+d)
		}
	}
	short := []string{"pause leader for 2s", "partition n2|n1,n3 for 4s", "partition n1,n3|n2,n3 for 4s"}
	for _, witnesses := range length([]int{1}, []int{0, 1}) {
		t.Run(fmt.Sprintf("%d witnesses", witnesses), func(t *testing.T) {
			s := newHeld(t, holding{voice: length(20, 60), cps: 20, witnesses: witnesses})
			for _, fault := range length(short, long) {
				s.silence(fault)
			}
			s.finish()
		})
	}
}

// Two full nodes and a witness survive the same kills as three full ones.
func TestSurviveWithWitness(t *testing.T) {
	s := newHeld(t, holding{voice: length(20, 250), silent: length(0, 750), cps: length(20.0, 40.0), witnesses: 1})
	s.killOwners(length(1, 20), false, length(goals{longest: 2 * time.Second}, goals{300 * time.Millisecond, 600 * time.Millisecond, time.Second}))
	s.finish()
}

// silence injects one fault while short calls are placed, and queries the nodes when the fault ends.
func (s *held) silence(text string) {
	s.t.Helper()
	s.quiet()
	s.gaps()
	plan, err := chaos.ParseSchedule("0s " + text)
	if err != nil {
		s.t.Fatal(err)
	}
	before, _, err := s.api.Account(s.t.Context(), till)
	if err != nil {
		s.t.Fatal(err)
	}
	incarnations := s.incarnations()
	paid := s.pay()
	end := s.short(10, nil)
	time.Sleep(time.Second)
	driver := faults.New(faults.Config{Nodes: s.c.Victims(), Leader: func(ctx context.Context) string {
		i, err := s.c.AwaitLeader(ctx)
		if err != nil {
			return ""
		}
		return s.c.Name(i)
	}})
	begun := time.Now()
	if _, err := driver.Run(s.t.Context(), plan); err != nil {
		s.t.Fatal(err)
	}
	over := time.Now()
	s.reads(before.Balance + billing.Amount(paid())*billing.Unit)
	time.Sleep(back)
	s.quiet()
	for _, alone := range plan[0].Groups {
		if now := s.incarnations(); plan[0].Kind == chaos.Partition && len(alone) == 1 && now[alone[0]] == incarnations[alone[0]] {
			s.t.Errorf("%s: %s was not cut off", text, alone[0])
		}
	}
	outcomes := end()
	var slowest time.Duration
	for _, o := range outcomes {
		struck := o.Finished.After(begun) && o.Start.Before(begun.Add(back)) // includes calls that were still being set up
		healing := o.Start.After(over) && o.Start.Before(over.Add(back))
		failed := !o.Answered() && !struck && !healing
		if failed || o.Cut || o.ByeLost {
			s.t.Errorf("%s: a call %v after it began: %+v", text, round(o.Start.Sub(begun)), o)
		}
		slowest = max(slowest, o.Setup)
	}
	if up := s.established(); up != s.calls() {
		s.t.Errorf("%s: %d of %d calls are up", text, up, s.calls())
	}
	refused := slices.DeleteFunc(slices.Clone(outcomes), load.Outcome.Answered)
	var gaps []time.Duration
	for _, g := range s.gaps() {
		gaps = append(gaps, g...)
	}
	_, _, longest := percentiles(gaps)
	s.t.Logf("%s: %d short calls, %d not answered, slowest set-up %v; voice away for at most %v",
		text, len(outcomes), len(refused), round(slowest), round(longest))
}

// incarnations are the incarnations of all nodes.
func (s *held) incarnations() map[string]uint64 {
	s.t.Helper()
	members, err := s.api.Cluster().Members(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	all := map[string]uint64{}
	for _, m := range members.Items {
		all[m.Node] = m.Incarnation
	}
	return all
}

// pay makes payments of 1 to an account without calls. The returned function stops the payments and returns how many
// were acknowledged.
func (s *held) pay() func() int {
	ctx, cancel := context.WithCancel(s.t.Context())
	paid := 0
	var paying sync.WaitGroup
	paying.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			wait, stop := context.WithTimeout(ctx, time.Second)
			if _, err := s.api.TopUp(wait, till, client.Payment{Amount: billing.Unit}, ""); err == nil {
				paid++
			}
			stop()
		}
	})
	return func() int {
		cancel()
		paying.Wait()
		return paid
	}
}

// reads asks every node for the balance. No node may report less than the acknowledged payments.
func (s *held) reads(paid billing.Amount) {
	s.t.Helper()
	for i := range s.c.Nodes() {
		ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
		a, _, err := s.c.Client(i).Account(ctx, till)
		cancel()
		if err != nil || a.Balance < paid {
			s.t.Errorf("%s reads a balance of %s, paid were %s: %v", s.c.Name(i), a.Balance, paid, err)
		}
	}
}

// Two of five nodes are lost, and then a third. The remaining nodes reject new calls at once and grant no quotas, while
// their calls continue on the money already reserved. When one node returns, service resumes.
func TestQuorumLost(t *testing.T) {
	s := newHeld(t, holding{voice: length(20, 100), cps: 20, nodes: 5})
	alive := func(target netip.AddrPort) bool {
		for i := range s.c.Nodes() {
			if s.c.SIP(i) == target {
				return s.c.Running(i)
			}
		}
		return false
	}
	gone := func(target netip.AddrPort) bool { return !alive(target) }
	var dead []int
	for range 2 {
		leader, err := s.c.AwaitLeader(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s.kill(leader, false)
		dead = append(dead, leader)
		within(t, 10*time.Second, "another node has its calls", func() (bool, string) {
			now, err := s.node(s.c.Name(leader))
			return err == nil && !now.Up && now.Calls == 0, fmt.Sprintf("%+v %v", now, err)
		})
	}
	end := s.short(10, gone)
	time.Sleep(2 * time.Second)
	for _, o := range end() {
		if !o.Answered() || o.Cut || o.ByeLost {
			t.Errorf("with three nodes of five: %+v", o)
		}
	}
	third := (dead[1] + 1) % s.c.Nodes()
	for !s.c.Running(third) {
		third = (third + 1) % s.c.Nodes()
	}
	s.kill(third, false)
	lost := time.Now()
	time.Sleep(time.Second)
	left := slices.DeleteFunc([]int{0, 1, 2, 3, 4}, func(i int) bool { return !s.c.Running(i) })
	held := s.held(left[0])
	s.gaps()
	end = s.short(10, gone)
	time.Sleep(length(3*time.Second, 10*time.Second))
	outcomes := end()
	for _, o := range outcomes {
		if o.Status != 503 || o.Later == "" || full() && o.Finished.Sub(o.Start) > time.Second {
			t.Errorf("without a majority, %v after its loss, answered after %v: %+v", round(o.Start.Sub(lost)), round(o.Finished.Sub(o.Start)), o)
		}
	}
	gaps := s.gaps()
	for _, i := range left {
		_, _, longest := percentiles(gaps[s.c.IP(i)])
		measured(t, "the longest silence at "+s.c.Name(i), longest, 500*time.Millisecond)
	}
	if now := s.held(left[0]); now != held {
		t.Errorf("granted without a majority: %s, before %s", now, held)
	}
	t.Logf("without a majority: %d calls refused at once", len(outcomes))

	begun := time.Now()
	if err := s.c.Run(third); err != nil {
		t.Fatal(err)
	}
	if err := s.c.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Logf("all that run take calls %v after the third one's start", round(time.Since(begun)))
	for _, i := range dead {
		if err := s.c.Run(i); err != nil {
			t.Fatal(err)
		}
	}
	s.quiet()
	if up := s.established(); up != s.calls() {
		t.Errorf("%d of %d calls are up", up, s.calls())
	}
	churned := s.churn(10)
	time.Sleep(2 * time.Second)
	churned()
	s.finish()
}

// held returns the money that is reserved for calls, according to one replica.
func (s *held) held(node int) string {
	s.t.Helper()
	sums, err := s.c.Replica(node).Cluster().LedgerSums(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	var all []string
	for _, sum := range sums.Items {
		all = append(all, fmt.Sprint(sum.Reserved, sum.Currency))
	}
	return strings.Join(all, " ")
}
