package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"tandem/chaos/sim"
)

// shared is a service address that every host may bind, like a loopback address.
var shared = netip.MustParseAddr("10.0.9.1")

// TestSharedAddress checks that the newest socket at a shared address gets the datagrams. A frozen process keeps its
// socket, so the address becomes free only when the process dies.
func TestSharedAddress(t *testing.T) {
	bubble(t, sim.Config{Shared: netip.MustParsePrefix("10.0.9.0/24")}, func(t *testing.T, n *sim.Net, a, b *sim.Process) {
		phone := socket(t, n.Host("c", addrC).Start(), addrC)
		first := socket(t, a, shared)
		say(t, phone, shared, "one")
		if got := heard(t, first); !slices.Equal(got, []string{"one"}) {
			t.Errorf("the first owner heard %q", got)
		}
		a.FreezeFor(10 * time.Second)
		first.Close() // takes effect only when the process resumes
		if b.Free(at(shared, 5060)) {
			t.Error("the address of a frozen process is free")
		}
		second := socket(t, b, shared)
		say(t, phone, shared, "two")
		say(t, second, addrC, "from the second owner")
		if got := heard(t, second); !slices.Equal(got, []string{"two"}) {
			t.Errorf("the second owner heard %q", got)
		}
		if got := heard(t, phone); len(got) != 1 {
			t.Errorf("the phone heard %q", got)
		}
		b.Kill()
		if b.Free(at(shared, 5060)) {
			t.Error("the address is free although the frozen process has it")
		}
		time.Sleep(11 * time.Second)
		if !b.Free(at(shared, 5060)) {
			t.Error("everybody is gone and the address is not free")
		}
	})
}

// TestSharedStream checks that a stream to a shared address reaches the host that listens there, and that no other host
// can listen there meanwhile.
func TestSharedStream(t *testing.T) {
	bubble(t, sim.Config{Shared: netip.MustParsePrefix("10.0.9.0/24")}, func(t *testing.T, n *sim.Net, a, b *sim.Process) {
		phone := n.Host("c", addrC).Start()
		if _, err := phone.Dial(t.Context(), at(shared, 5060)); err == nil {
			t.Error("connected to nobody")
		}
		l, err := a.Listen(at(shared, 5060))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.Listen(at(shared, 5060)); err == nil {
			t.Error("two hosts listen at one address")
		}
		go echo(l)
		c, err := phone.Dial(t.Context(), at(shared, 5060))
		if err != nil {
			t.Fatal(err)
		}
		c.Write([]byte("hello"))
		buf := make([]byte, 5)
		if k, err := c.Read(buf); err != nil || string(buf[:k]) != "hello" {
			t.Errorf("%q, %v", buf[:k], err)
		}
		a.Kill()
		if _, err := c.Read(buf); err == nil {
			t.Error("the stream of a dead process is still open")
		}
		if _, err := b.Listen(at(shared, 5060)); err != nil {
			t.Errorf("the address of a dead process: %v", err)
		}
	})
}

// TestAddressOnTheKernel checks that an address expires unless it is renewed, that nothing can be sent from an expired
// address, and that packets go to the host that announces the address.
func TestAddressOnTheKernel(t *testing.T) {
	bubble(t, sim.Config{}, func(t *testing.T, n *sim.Net, a, b *sim.Process) {
		phone := socket(t, n.Host("c", addrC).Start(), addrC)
		first, second := socket(t, a, vip), socket(t, b, vip)
		a.AddAddress(vip, time.Second)
		a.Announce(vip)
		say(t, phone, vip, "one")
		if got := heard(t, first); !slices.Equal(got, []string{"one"}) {
			t.Errorf("the first owner heard %q", got)
		}
		a.FreezeFor(5 * time.Second)
		a.AddAddress(vip, time.Second)
		b.AddAddress(vip, 0)
		say(t, phone, vip, "lost: nobody has announced it")
		if got := heard(t, second); got != nil {
			t.Errorf("without an announcement the second owner heard %q", got)
		}
		b.Announce(vip)
		say(t, phone, vip, "two")
		if got := heard(t, second); !slices.Equal(got, []string{"two"}) {
			t.Errorf("the second owner heard %q", got)
		}
		time.Sleep(7 * time.Second)
		say(t, first, addrC, "from an address that has expired")
		if got := heard(t, phone); got != nil {
			t.Errorf("the phone heard %q", got)
		}
	})
}

// TestBootClock checks that the boot clock runs at its own rate, and keeps running across program restarts and
// suspension. A frozen program must read the time at which it will resume.
func TestBootClock(t *testing.T) {
	bubble(t, sim.Config{}, func(t *testing.T, n *sim.Net, a, b *sim.Process) {
		a.Host().SetBootRate(1.1)
		time.Sleep(10 * time.Second)
		if got := a.SinceBoot(); got != 11*time.Second {
			t.Errorf("10 %% fast for 10 s: %v", got)
		}
		a.Kill()
		if got := a.Host().Start().SinceBoot(); got != 11*time.Second {
			t.Errorf("in the next incarnation: %v", got)
		}
		b.FreezeFor(5 * time.Second)
		time.Sleep(time.Second)
		if got := b.SinceBoot(); got != 15*time.Second {
			t.Errorf("frozen from 10 s to 15 s, it reads %v", got)
		}
		time.Sleep(5 * time.Second)
		if got := b.SinceBoot(); got != 16*time.Second {
			t.Errorf("awake again: %v", got)
		}
		b.Host().Suspend(time.Minute)
		pa, pb := socket(t, a.Host().Start(), addrA), time.Now()
		say(t, pa, addrB, "to a sleeper")
		time.Sleep(2 * time.Minute)
		if got := b.SinceBoot(); got != 16*time.Second+time.Since(pb) {
			t.Errorf("after a sleep: %v", got)
		}
		b.Host().Restart()
		if got := b.Host().SinceBoot(); got != 0 {
			t.Errorf("after a boot: %v", got)
		}
	})
}
