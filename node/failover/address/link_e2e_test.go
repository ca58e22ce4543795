//go:build e2e

package address_test

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"tandem/node/failover/address"
	"tandem/node/host/hosttest"
)

// insideEnv is set in the process that runs in a network namespace of its own.
const insideEnv = "TANDEM_TEST_NETNS"

// inside reruns the test in a network namespace. The namespace has a switch with two interfaces, host0 and host1, which
// simulate two hosts on one network.
func inside(t *testing.T) (runs bool) {
	t.Helper()
	if os.Getenv(insideEnv) == "" {
		cmd := exec.Command("/proc/self/exe", "-test.run", "^"+t.Name()+"$", "-test.v")
		cmd.Env = append(os.Environ(), insideEnv+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return false
	}
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "switch"}}
	add(t, bridge)
	for _, name := range []string{"host0", "host1"} {
		veth := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name}, PeerName: name + "p"}
		add(t, veth)
		port, err := netlink.LinkByName(name + "p")
		if err == nil {
			err = errors.Join(netlink.LinkSetMaster(port, bridge), netlink.LinkSetUp(port))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	// One kernel stands for two hosts, so each interface must answer only for its own addresses.
	if err := os.WriteFile("/proc/sys/net/ipv4/conf/all/arp_ignore", []byte("1"), 0); err != nil {
		t.Fatal(err)
	}
	return true
}

func add(t *testing.T, link netlink.Link) {
	t.Helper()
	if err := errors.Join(netlink.LinkAdd(link), netlink.LinkSetUp(link)); err != nil {
		t.Fatal(err)
	}
}

// has says whether an interface has an address.
func has(t *testing.T, name string, ip netip.Addr) bool {
	t.Helper()
	link, err := netlink.LinkByName(name)
	if err != nil {
		t.Fatal(err)
	}
	addrs, err := netlink.AddrList(link, netlink.FAMILY_ALL)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range addrs {
		if a.IP.Equal(ip.AsSlice()) {
			return true
		}
	}
	return false
}

// host is one of the two simulated hosts.
type host struct {
	address.Mover
	leased atomic.Bool
	alarms atomic.Int32
}

func newHost(t *testing.T, name string) *host {
	t.Helper()
	h := &host{}
	h.leased.Store(true)
	m, err := address.New(address.Config{
		Own:    map[netip.Addr]address.Way{service: {Interface: name}, service6: {Interface: name}},
		Leased: h.leased.Load, Alarm: func(netip.Addr, string) { h.alarms.Add(1) },
	})(address.Netlink)
	if err != nil {
		t.Fatal(err)
	}
	h.Mover = m
	return h
}

// hold keeps an address until stop is called. The function stop returns the result of Keep.
func (h *host) hold(ip netip.Addr) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	said := make(chan error, 1)
	go func() { said <- h.Keep(ctx, address.Claim{IP: ip}) }()
	return func() error {
		cancel()
		return <-said
	}
}

var service, service6 = netip.MustParseAddr("192.0.2.20"), netip.MustParseAddr("2001:db8::20")

// TestAddressIsTakenWhenNobodyAnswers checks that an owner that renews its address keeps it. When the owner stops
// renewing, its own kernel removes the address.
func TestAddressIsTakenWhenNobodyAnswers(t *testing.T) {
	if !inside(t) {
		return
	}
	ctx := context.Background()
	a, b := newHost(t, "host0"), newHost(t, "host1")
	if err := a.Add(ctx, address.Claim{IP: service}); err != nil {
		t.Fatal(err)
	}
	stop := a.hold(service)
	time.Sleep(1500 * time.Millisecond) // longer than the kernel's lease
	if !has(t, "host0", service) {
		t.Fatal("the address is not kept")
	}
	if err := b.Add(ctx, address.Claim{IP: service}); !errors.Is(err, address.ErrConflict) || b.alarms.Load() != 1 {
		t.Fatalf("taken from an owner who lives: %v, %d alarms", err, b.alarms.Load())
	}
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for b.Add(ctx, address.Claim{IP: service}) != nil {
		if time.Since(began) > 3*time.Second {
			t.Fatal("the kernel does not let go")
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Logf("taken %v after the last renewal", time.Since(began))
	if has(t, "host0", service) || !has(t, "host1", service) {
		t.Error("the address is not where it belongs")
	}
}

// TestAddressIsHandedOver checks that the former owner keeps the address until it sees the new owner's announcement.
func TestAddressIsHandedOver(t *testing.T) {
	if !inside(t) {
		return
	}
	ctx := context.Background()
	a, b := newHost(t, "host0"), newHost(t, "host1")
	if err := a.Add(ctx, address.Claim{IP: service}); err != nil {
		t.Fatal(err)
	}
	if err := a.hold(service)(); err != nil {
		t.Fatal(err)
	}
	let := make(chan error, 1)
	began := time.Now()
	go func() {
		a.Yield(ctx, service)
		let <- a.Remove(ctx, service)
	}()
	time.Sleep(50 * time.Millisecond)
	if !has(t, "host0", service) {
		t.Error("let go before anybody else has it")
	}
	if err := b.Add(ctx, address.Claim{IP: service, Handed: true}); err != nil {
		t.Fatal(err)
	}
	defer b.hold(service)()
	if err := <-let; err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took > 300*time.Millisecond {
		t.Errorf("let go after %v: the announcement was not heard", took)
	}
	if has(t, "host0", service) || !has(t, "host1", service) {
		t.Error("the address is not where it belongs")
	}
}

// TestLoserLetsGo checks how a node reacts to another host's claim. It removes the address if its lease is in doubt,
// and defends the address otherwise.
func TestLoserLetsGo(t *testing.T) {
	if !inside(t) {
		return
	}
	ctx := context.Background()
	a, b := newHost(t, "host0"), newHost(t, "host1")
	if err := a.Add(ctx, address.Claim{IP: service}); err != nil {
		t.Fatal(err)
	}
	held := make(chan error, 1)
	go func() { held <- a.Keep(ctx, address.Claim{IP: service}) }()
	time.Sleep(100 * time.Millisecond)
	if err := b.Add(ctx, address.Claim{IP: service, Handed: true}); err != nil {
		t.Fatal(err)
	}
	stop := b.hold(service)
	time.Sleep(200 * time.Millisecond)
	if a.alarms.Load() == 0 {
		t.Error("a conflict is not told")
	}
	a.leased.Store(false)
	select {
	case err := <-held:
		if !errors.Is(err, address.ErrConflict) {
			t.Errorf("let go: %v", err)
		}
	case <-time.After(3 * time.Second):
		t.Fatal("the loser does not let go")
	}
	if err := stop(); err != nil && !errors.Is(err, address.ErrConflict) {
		t.Error(err)
	}
	if has(t, "host0", service) {
		t.Error("the loser still has it")
	}
}

// TestOwnAddressStays checks that the host's own addresses are neither taken nor removed.
func TestOwnAddressStays(t *testing.T) {
	if !inside(t) {
		return
	}
	own := &netlink.Addr{IPNet: netlink.NewIPNet(service.AsSlice())} // a /32, as clouds give it
	dev, err := netlink.LinkByName("host0")
	if err == nil {
		err = netlink.AddrAdd(dev, own)
	}
	if err != nil {
		t.Fatal(err)
	}
	h, ctx := newHost(t, "host0"), context.Background()
	if err := h.Add(ctx, address.Claim{IP: service, Handed: true}); !errors.Is(err, address.ErrOwn) {
		t.Errorf("taken: %v", err)
	}
	h.Yield(ctx, service)
	if err := h.Remove(ctx, service); err != nil {
		t.Error(err)
	}
	time.Sleep(1500 * time.Millisecond) // longer than the lifetime of a movable address
	if here, err := address.Here(service); err != nil || !here || !has(t, "host0", service) {
		t.Errorf("the host has lost its address: %v", err)
	}
}

// TestAddressIsKeptWithoutALease checks that a node without a lease keeps its address, that it gives way to the rightful
// owner at once and without an alarm, and that it never takes the address back.
func TestAddressIsKeptWithoutALease(t *testing.T) {
	if !inside(t) {
		return
	}
	ctx := context.Background()
	for _, ip := range []netip.Addr{service, service6} {
		a, b := newHost(t, "host0"), newHost(t, "host1")
		if err := a.Add(ctx, address.Claim{IP: ip}); err != nil {
			t.Fatal(err)
		}
		a.leased.Store(false)
		held := make(chan error, 1)
		go func() { held <- a.Keep(ctx, address.Claim{IP: ip}) }()
		time.Sleep(2500 * time.Millisecond) // longer than the announcements and the kernel's lifetime of the address
		if !has(t, "host0", ip) {
			t.Fatalf("%s is not kept without a lease", ip)
		}
		if err := b.Add(ctx, address.Claim{IP: ip}); err != nil || b.alarms.Load() != 0 {
			t.Fatalf("takeover of %s: %v, %d alarms", ip, err, b.alarms.Load())
		}
		if err := <-held; !errors.Is(err, address.ErrConflict) || has(t, "host0", ip) {
			t.Fatalf("%s was not given up: %v", ip, err)
		}
		if err := errors.Join(b.Remove(ctx, ip), a.Add(ctx, address.Claim{IP: ip})); !errors.Is(err, address.ErrNoLease) {
			t.Errorf("%s was retaken without a lease: %v", ip, err)
		}
	}
}

func TestAddressIsKeptWithoutDescriptors(t *testing.T) {
	if !inside(t) {
		return
	}
	// Keep asks for the lease before each step, and so paces this test.
	steps := make(chan struct{})
	m, err := address.New(address.Config{
		Own: map[netip.Addr]address.Way{service: {Interface: "host0"}},
		Leased: func() bool {
			select {
			case steps <- struct{}{}:
			default:
			}
			return true
		},
	})(address.Netlink)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- m.Keep(ctx, address.Claim{IP: service}) }()
	step := func() {
		select {
		case <-steps:
		case err := <-ended:
			t.Fatalf("the address is no longer kept: %v", err)
		}
	}
	step()
	release := hosttest.NoDescriptors(t)
	for began := time.Now(); time.Since(began) < 3*time.Second; { // several lifetimes of the address
		step()
	}
	if release(); !has(t, "host0", service) {
		t.Error("the address has expired")
	}
	if cancel(); <-ended != nil {
		t.Error("Keep has failed")
	}
}
