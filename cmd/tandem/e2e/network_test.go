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
	officePublic = "10.0.0.40"
	carrierIP    = "10.0.0.51"
)

// strike is something that ends what a node serves, for a while.
type strike struct {
	name string
	do   func(node int)
	undo func(node int)
	away time.Duration // in between
}

// strikes are what a cluster has to bear whatever its network.
func (s *installed) strikes() []strike {
	send := func(i int, signal syscall.Signal) {
		if err := s.procs[i].cmd.Process.Signal(signal); err != nil {
			s.t.Error(err)
		}
	}
	return []strike{
		{"kill", func(i int) { s.kill(i, false) }, s.start, 2 * time.Second},
		{"kill with the watchdog", func(i int) { s.kill(i, true) }, s.start, 3 * time.Second},
		{"restart", func(i int) { s.procs[i].signal(syscall.SIGTERM, 40*time.Second) }, s.start, 0},
		{"freeze", func(i int) { send(i, syscall.SIGSTOP) }, func(i int) { send(i, syscall.SIGCONT) }, 3 * time.Second},
		{"cut off", func(i int) { s.hosts[i].plug(false) }, func(i int) { s.hosts[i].plug(true) }, 3 * time.Second},
	}
}

// TestAddressesMove: nodes whose calls have addresses of their own end in every way and come
// back, and no call notices.
func TestAddressesMove(t *testing.T) {
	e := newEthernet(t)
	office := e.office("office", officePublic)
	s := e.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
	s.bear(office, true, s.strikes()[1:], 3*time.Second)
}

// TestAddressesStay: the same where nodes have nothing but the addresses of their hosts. The
// office lets calls in, as one does that has a trunk.
func TestAddressesStay(t *testing.T) {
	e := newEthernet(t)
	office := e.office("office", officePublic, "5060")
	s := e.install()
	s.bear(office, false, s.strikes()[:3], 5*time.Second)
}

// bear lets an office call all the time while nodes are struck, and holds both sides to what
// they heard. In full length each node is killed and restarted twice. Customers go on calling
// an address that moves, and call other nodes when it cannot.
func (s *installed) bear(office *host, moves bool, all []strike, gap time.Duration) {
	s.t.Helper()
	f := s.call(voicePlan{
		customer: office, from: netip.MustParseAddrPort("192.168.1.10:5060"), seenAs: officePublic,
		carrier: s.host("carrier", carrierIP), cps: length(5.0, 20.0), talk: length(6*time.Second, 10*time.Second),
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
