package health

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// gateways responds to health checks as the test specifies.
type gateways struct {
	mu     sync.Mutex
	status map[netip.AddrPort]int
	asked  map[netip.AddrPort][]time.Time
}

func (g *gateways) probe(p Peer, done func(int)) {
	g.mu.Lock()
	g.asked[p.Addr] = append(g.asked[p.Addr], time.Now())
	status := g.status[p.Addr]
	g.mu.Unlock()
	wait := 10 * time.Millisecond
	if status == 408 {
		wait = 4 * time.Second
	}
	time.AfterFunc(wait, func() { done(status) })
}

func (g *gateways) say(addr netip.AddrPort, status int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.status[addr] = status
}

func startChecker(t *testing.T) (*gateways, *Checker) {
	t.Helper()
	g := &gateways{status: map[netip.AddrPort]int{}, asked: map[netip.AddrPort][]time.Time{}}
	c, err := New(Config{Probe: g.probe})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute) // the last answers
	})
	return g, c
}

func addr(text string) netip.AddrPort { return netip.MustParseAddrPort(text) }

// TestOutAndBack checks that an address is down after three failed checks in a row, and up again after any response
// other than 408 and 503. A gateway is down when all its addresses are down.
func TestOutAndBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, c := startChecker(t)
		one, two := addr("192.0.2.1:5060"), addr("192.0.2.2:5060")
		g.say(one, 408)
		g.say(two, 404)
		c.Set("gw", "udp", []netip.AddrPort{one, two})
		time.Sleep(90 * time.Second)
		if !c.PeerDown(one, "udp") || c.PeerDown(two, "udp") || c.Down("gw") {
			t.Error("one of two addresses is silent, and not just that is out")
		}
		g.say(two, 503)
		time.Sleep(90 * time.Second)
		if !c.Down("gw") {
			t.Error("both addresses are out, the gateway is not")
		}
		g.say(two, 501)
		time.Sleep(20 * time.Second)
		if c.Down("gw") {
			t.Error("an address is back, the gateway is not")
		}
		if n := c.Stats().Falls.Load(); n != 2 {
			t.Errorf("%d addresses fell, not 2", n)
		}
	})
}

// TestPauses checks that an address is checked once per period, and never twice within 10 s.
func TestPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, c := startChecker(t)
		a := addr("192.0.2.1:5060")
		g.say(a, 200)
		c.Configure(time.Second, 3)
		c.Set("a", "udp", []netip.AddrPort{a})
		c.Set("b", "udp", []netip.AddrPort{a, a})
		time.Sleep(10 * time.Minute)
		g.mu.Lock()
		defer g.mu.Unlock()
		times := g.asked[a]
		if len(times) < 45 || len(times) > 60 {
			t.Errorf("asked %d times in ten minutes", len(times))
		}
		for i := 1; i < len(times); i++ {
			if d := times[i].Sub(times[i-1]); d < minPeriod {
				t.Errorf("asked again after %s", d)
			}
		}
	})
}

// TestChangedGateways checks that an address keeps its state while a gateway has it, and that it is checked only so long.
func TestChangedGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, c := startChecker(t)
		silent, alive := addr("192.0.2.1:5060"), addr("192.0.2.9:5080")
		g.say(silent, 408)
		g.say(alive, 200)
		down := func(when string, want ...string) {
			t.Helper()
			if got := c.AllDown(); !slices.Equal(got, want) {
				t.Errorf("%s: %q are down, want %q", when, got, want)
			}
		}
		c.Set("a", "udp", []netip.AddrPort{silent, silent})
		time.Sleep(2 * time.Minute)
		c.Set("b", "udp", []netip.AddrPort{silent})
		down("with a second gateway at the address", "a", "b")
		c.Set("a", "udp", []netip.AddrPort{silent, alive})
		down("with a second address", "b")
		c.Configure(0, 3)
		time.Sleep(2 * time.Minute)
		down("without checks")
		c.Configure(30*time.Second, 3)
		time.Sleep(2 * time.Minute)
		down("with checks again", "b")
		c.Set("a", "udp", nil)
		c.Set("b", "udp", nil)
		time.Sleep(time.Minute)
		checks := c.Stats().Checks.Load()
		time.Sleep(time.Hour)
		if down("without gateways"); c.PeerDown(silent, "udp") || c.Stats().Checks.Load() != checks {
			t.Error("an address of no gateway is still checked")
		}
	})
}

// TestWaitingAddress checks that an address beyond the limit is checked as soon as there is room for it.
func TestWaitingAddress(t *testing.T) {
	c, err := New(Config{Probe: func(Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	at := func(port int) netip.AddrPort {
		return netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(port))
	}
	for i := range maxAddresses + 1 {
		c.Set(at(i).String(), "udp", []netip.AddrPort{at(i)})
	}
	later := time.Now().Add(time.Hour)
	if n := len(c.due(later)); n != maxAddresses {
		t.Errorf("%d addresses are checked", n)
	}
	c.Set(at(0).String(), "udp", nil)
	if due := c.due(later); len(due) != 1 || due[0].Addr != at(maxAddresses) {
		t.Errorf("%d addresses take the free place", len(due))
	}
}
