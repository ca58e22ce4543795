//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/lab/load"
	"tandem/node/client"
)

// TestMoreNodes runs a cluster with non-voters in three zones: five nodes with three voters, or at full length nine
// nodes with five voters. The full-length run also measures the costs that the manual page "capacity" lists.
func TestMoreNodes(t *testing.T) {
	t.Run("failures", moreNodesFail)
	for _, size := range length(nil, []int{3, 5, 9}) {
		t.Run(fmt.Sprint("cost of ", size), func(t *testing.T) { moreNodesCost(t, size) })
	}
}

// installInZones starts a cluster with floating addresses. The first third of the nodes is in zone a, and so on.
func installInZones(t *testing.T, size int) *installed {
	e := newEthernet(t)
	e.nodes = size
	var args []string
	for i := range size {
		args = append(args, fmt.Sprintf("--service=n%d=10.0.0.%d", i+1, 21+i), fmt.Sprintf("--zone=n%d=%c", i+1, 'a'+3*i/size))
	}
	return e.install(args...)
}

// roles waits until the given number of nodes vote, all of them up, and the condition holds for the status. It returns
// the indexes of the voters, with the leader first, and of the non-voters that are up.
func (s *installed) roles(want int, holds func(client.Status) bool) (voters, others []int) {
	s.t.Helper()
	within(s.t, time.Minute, fmt.Sprint(want, " voters are up"), func() (bool, string) {
		st, _, err := s.api.Status(s.t.Context())
		nodes, err2 := s.api.Cluster().Nodes(s.t.Context())
		voters, others = nil, nil
		down := 0
		for i, n := range nodes.Items {
			switch {
			case n.Voter && !n.Up:
				down++
			case n.Node == st.Leader:
				voters = slices.Insert(voters, 0, i)
			case n.Voter:
				voters = append(voters, i)
			case n.Up:
				others = append(others, i)
			}
		}
		return st.Voters == want && len(voters) == want && down == 0 && holds(st), fmt.Sprint(voters, others, st.Zones, err, err2)
	})
	return voters, others
}

// moreNodesFail kills a non-voter and a voter during calls, and kills the leader when the voter has been replaced.
func moreNodesFail(t *testing.T) {
	want := length(3, 5)
	s := installInZones(t, length(5, 9))
	s.tandem("param", "set", "CLUSTER_VOTERS", strconv.Itoa(want))
	s.tandem("param", "set", "CLUSTER_VOTER_TIMEOUT", "5")
	spread := func(st client.Status) bool {
		return !slices.ContainsFunc(st.Zones, func(z client.Zone) bool { return 2*z.Voters > want })
	}
	voters, others := s.roles(want, spread)
	status := s.tandem("status")
	if t.Log(status); !strings.Contains(status, fmt.Sprintf("%d of %[1]d non-voters up", len(others))) {
		t.Error("the status does not count the non-voters")
	}
	if line := fmt.Sprintf(`tandem_member_up{member=%q,role="non-voter",zone=`, s.Name(others[0])); !strings.Contains(s.metrics(others[1]), line) {
		t.Errorf("no metric %s", line)
	}
	f := s.call(voicePlan{
		customer: s.host("customer", officePublic), from: netip.MustParseAddrPort(officePublic + ":5060"), seenAs: officePublic,
		carrier: s.host("carrier", carrierHostIP), cps: length(5.0, 9.0), talk: length(3*time.Second, 6*time.Second),
	})
	time.Sleep(time.Second)
	s.kill(voters[1], false)
	time.Sleep(2 * time.Second)
	s.kill(others[0], true)
	time.Sleep(2 * time.Second)
	s.start(others[0])
	now, _ := s.roles(want, func(client.Status) bool { return true })
	t.Logf("the voters %v have become %v", voters, now)
	s.kill(now[0], false)
	time.Sleep(time.Second)
	s.start(now[0])
	s.start(voters[1])
	if full() {
		s.serving()
		voters, _ = s.roles(want, spread)
		zone := s.hosts[voters[0]/3*3:][:3]
		for _, in := range []bool{false, true} { // cut off the leader's zone
			for _, h := range zone {
				h.plug(in)
			}
			time.Sleep(4 * time.Second)
		}
		s.serving()
	}
	f.finish(length(3*time.Second, 4*time.Second))
}

// moreNodesCost logs the CPU time of an idle cluster, and the CPU time and traffic for each call. All calls go to one
// follower, so the figures of the other nodes are the cost of replication.
func moreNodesCost(t *testing.T, size int) {
	const cps, calls = 200, 1200
	s := installInZones(t, size)
	if err := business(officePublic, carrierHostIP).Apply(t.Context(), s.api, objects.Options{}); err != nil {
		t.Fatal(err)
	}
	voters, others := s.roles(min(size, 5), func(client.Status) bool { return true })
	measure := func(work func()) (cpu []time.Duration, sent []int64) {
		for i := range size {
			c, b := s.usage(i)
			cpu, sent = append(cpu, -c), append(sent, -b)
		}
		work()
		for i := range size {
			c, b := s.usage(i)
			cpu[i], sent[i] = cpu[i]+c, sent[i]+b
		}
		return cpu, sent
	}
	carrier, err := load.NewCarrier(load.CarrierConfig{Listen: s.host("carrier", carrierHostIP).listen, Addr: netip.MustParseAddrPort(carrierHostIP + ":5060")})
	succeeds(t, err)
	callers, err := load.NewCallers(load.CallersConfig{
		Listen: s.host("customer", officePublic).listen, Addr: netip.MustParseAddrPort(officePublic + ":5060"), Targets: s.sip[voters[1]:][:1],
		CPS: cps, Calls: calls, Talk: 100 * time.Millisecond, Callee: func(n int) string { return fmt.Sprintf("1%07d", n) },
	})
	succeeds(t, err)
	ctx, stop := context.WithCancel(t.Context())
	carried := make(chan error)
	go func() { carried <- carrier.Run(ctx) }()
	const rest = 3
	idle, _ := measure(func() { time.Sleep(rest * time.Second) })
	var report load.Report
	cpu, sent := measure(func() { report, err = callers.Run(ctx) })
	stop()
	if succeeds(t, <-carried); err != nil || report.Answered != calls {
		t.Errorf("%v: %+v", err, report)
	}
	roles := []string{"leader", "owner of the calls", "other voter", "non-voter"}
	for r, i := range slices.Concat(voters[:3], others[:min(len(others), 1)]) {
		t.Logf("%d nodes, %s: idle %.3f cores; per call %v of CPU and %d bytes sent",
			size, roles[r], idle[i].Seconds()/rest, (cpu[i] / calls).Round(10*time.Microsecond), sent[i]/calls)
	}
}

// usage returns the CPU time of a node's process, and the bytes that its host has sent.
func (s *installed) usage(i int) (cpu time.Duration, sent int64) {
	s.t.Helper()
	field := func(file, after string, n int) int64 {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", s.procs[i].cmd.Process.Pid, file))
		succeeds(s.t, err)
		_, rest, _ := strings.Cut(string(text), after)
		number, err := strconv.ParseInt(strings.Fields(rest)[n], 10, 64)
		succeeds(s.t, err)
		return number
	}
	const tick = 10 * time.Millisecond // the unit of utime and stime in proc(5)
	return time.Duration(field("stat", ") ", 11)+field("stat", ") ", 12)) * tick, field("net/dev", "eth0:", 8)
}
