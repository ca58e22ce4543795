//go:build e2e

package e2e_test

import (
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"
)

// The network of these tests: an office behind a NAT calls a carrier.
const (
	officePublic  = "10.0.0.40"
	carrierHostIP = "10.0.0.51"
)

// nodeFault is a fault that takes a node out of service for a while.
type nodeFault struct {
	name string
	do   func(node int)
	undo func(node int)
	away time.Duration // how long the fault lasts
}

// strikes lists the faults that a cluster must survive in any kind of network.
func (s *installed) strikes() []nodeFault {
	send := func(i int, signal syscall.Signal) {
		if err := s.procs[i].cmd.Process.Signal(signal); err != nil {
			s.t.Error(err)
		}
	}
	return []nodeFault{
		{"kill", func(i int) { s.kill(i, false) }, s.start, 2 * time.Second},
		{"kill with the watchdog", func(i int) { s.kill(i, true) }, s.start, 3 * time.Second},
		{"restart", func(i int) { s.procs[i].signal(syscall.SIGTERM, 40*time.Second) }, s.start, 0},
		{"freeze", func(i int) { send(i, syscall.SIGSTOP) }, func(i int) { send(i, syscall.SIGCONT) }, 3 * time.Second},
		{"cut off", func(i int) { s.hosts[i].plug(false) }, func(i int) { s.hosts[i].plug(true) }, 3 * time.Second},
	}
}

// TestAddressesMove stops and restarts nodes in every possible way, in a cluster with floating service addresses. No
// call may be affected.
func TestAddressesMove(t *testing.T) {
	e := newEthernet(t)
	office := e.office("office", officePublic)
	s := e.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
	s.callDuringFaults(office, true, s.strikes()[1:], 3*time.Second)
}

// TestAddressesStay is like TestAddressesMove, but the nodes have only their hosts' addresses. The office's router
// forwards incoming calls, as it would for a SIP trunk.
func TestAddressesStay(t *testing.T) {
	e := newEthernet(t)
	office := e.office("office", officePublic, "5060")
	s := e.install()
	s.callDuringFaults(office, false, s.strikes()[:3], 5*time.Second)
}

// callDuringFaults places calls from an office while faults are injected into the nodes, and checks the voice that both
// sides received. The full-length run kills and restarts each node twice. Customers keep calling the same address if it
// can move, and otherwise call other nodes.
func (s *installed) callDuringFaults(office *host, moves bool, all []nodeFault, gap time.Duration) {
	s.t.Helper()
	f := s.call(voicePlan{
		customer: office, from: netip.MustParseAddrPort("192.168.1.10:5060"), seenAs: officePublic,
		carrier: s.host("carrier", carrierHostIP), cps: length(5.0, 20.0), talk: length(6*time.Second, 10*time.Second),
	})
	if full() {
		two := s.strikes()[:2]
		all = slices.Concat(two, two, two)
	}
	time.Sleep(length(2*time.Second, 20*time.Second))
	for n, strike := range all {
		victim := n % 3
		began := time.Now()
		if !moves {
			f.ends = append(f.ends, end{s.sip[victim], began})
			f.skip(victim, true)
		}
		strike.do(victim)
		time.Sleep(length(strike.away, 3*strike.away))
		strike.undo(victim)
		s.serving()
		f.skip(victim, false)
		s.t.Logf("%s of %s took %v", strike.name, s.Name(victim), round(time.Since(began)))
		time.Sleep(length(0, 10*time.Second))
	}
	f.finish(gap)
}
