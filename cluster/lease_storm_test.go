package cluster_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"tandem/chaos/sim"
)

// TestLeaseStorm injects random faults. An incarnation that was declared dead must never hold a lease, and all nodes
// must hold a lease again after the faults have ended.
func TestLeaseStorm(t *testing.T) {
	long := 90 * time.Second
	if testing.Short() {
		long = 30 * time.Second
	}
	for seed := range uint64(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			leases(t, 3+2*int(seed%2), func(t *testing.T, l *leaseLab) {
				rng := rand.New(rand.NewPCG(seed, 5))
				for _, n := range l.nodes {
					n.host.SetBootRate(1 + (rng.Float64()-0.5)*0.0004)
				}
				l.others.Go(func() { l.watch() })
				for until := time.Now().Add(long); time.Now().Before(until); {
					l.injectFault(l.nodes[rng.IntN(len(l.nodes))], rng)
				}
				l.net.Heal()
				l.await("all have leases again", time.Minute, func() bool { return l.holders() == len(l.nodes) })
				t.Logf("%d deaths", l.deaths())
				if l.deaths() < int(long/(10*time.Second)) {
					t.Error("too little happened")
				}
			})
		})
	}
}

// watch checks that no dead incarnation holds a lease, until the test's script ends.
func (l *leaseLab) watch() {
	for {
		select {
		case <-l.stop:
			return
		case <-time.After(20 * time.Millisecond):
		}
		l.mu.Lock()
		found := l.found
		l.mu.Unlock()
		for _, d := range found {
			for _, n := range l.nodes {
				c := n.cluster()
				if c != nil && n.id == d.Node && c.Incarnation() == d.Incarnation && c.Lease() {
					l.t.Errorf("%s has a lease again for incarnation %d, which was declared dead", n.id, d.Incarnation)
				}
			}
		}
	}
}

// injectFault injects a random fault into a node. It either undoes the fault or leaves that to a later call.
func (l *leaseLab) injectFault(n *labNode, rng *rand.Rand) {
	upTo := func(most int) time.Duration { return time.Duration(rng.IntN(most)) * time.Millisecond }
	switch rng.IntN(7) {
	case 0:
		l.isolate(n)
		time.Sleep(upTo(4000))
		l.net.Heal()
	case 1: // cut one direction to some of the nodes
		for _, o := range l.nodes {
			if o != n && rng.IntN(2) == 0 {
				l.net.EditLink(n.host, o.host, func(k *sim.Link) { k.Cut = true })
			}
		}
		time.Sleep(upTo(4000))
		l.net.Heal()
	case 2:
		for _, o := range l.nodes {
			if o != n {
				l.net.EditLink(o.host, n.host, func(k *sim.Link) { k.Loss = 0.3 })
			}
		}
		time.Sleep(upTo(3000))
		l.net.EditLinks(func(k *sim.Link) { k.Loss = 0 })
	case 3:
		pause := upTo(3000)
		n.hang(true)
		n.incarnationID.FreezeFor(pause)
		time.Sleep(pause)
		n.hang(false)
	case 4:
		l.kill(n)
		time.Sleep(upTo(3000))
		l.begin(n)
	case 5:
		l.exit(n)
		time.Sleep(upTo(500))
		l.begin(n)
	case 6: // all at once, so no node observes the silence
		for _, o := range l.nodes {
			o.incarnationID.FreezeFor(2 * time.Second)
		}
		time.Sleep(2 * time.Second)
	}
	time.Sleep(upTo(3000))
}

// TestAllPause checks that a node that was paused does not count its own pause as the silence of other nodes.
func TestAllPause(t *testing.T) {
	leases(t, 3, func(t *testing.T, l *leaseLab) {
		for _, n := range l.nodes {
			n.incarnationID.FreezeFor(5 * time.Second)
		}
		time.Sleep(5 * time.Second)
		if l.holders() != 0 {
			t.Errorf("%d leases after five seconds", l.holders())
		}
		l.await("all have leases again", 5*time.Second, func() bool { return l.holders() == 3 })
		time.Sleep(3 * time.Second)
		if l.deaths() > 0 {
			t.Errorf("%d deaths", l.deaths())
		}
	})
}

// TestTwoOfFive makes two of five nodes vanish at once. The other three must declare both dead. When a third node
// vanishes, no node may hold a lease and nothing may be committed.
func TestTwoOfFive(t *testing.T) {
	leases(t, 5, func(t *testing.T, l *leaseLab) {
		start := time.Now()
		for _, n := range l.nodes[:2] {
			l.kill(n)
		}
		for _, n := range l.nodes[:2] {
			if took := l.dead(n, start); took > 3*time.Second {
				t.Errorf("%s was replaced after %v", n.id, took)
			}
		}
		if l.holders() != 3 {
			t.Errorf("%d of three have leases", l.holders())
		}
		l.kill(l.nodes[2])
		time.Sleep(time.Second)
		if l.holders() != 0 {
			t.Errorf("%d of two have leases", l.holders())
		}
		time.Sleep(10 * time.Second)
		if l.deaths() != 2 {
			t.Errorf("%d deaths", l.deaths())
		}
		l.begin(l.nodes[2])
		l.await("three have leases again", 10*time.Second, func() bool { return l.holders() == 3 })
	})
}
