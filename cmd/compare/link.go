package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// onLink returns an address of the link's network, which RFC 2544 reserves for benchmarks.
func onLink(last byte) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, 0, last}) }

// The last bytes of the addresses on the link. The customer and the carrier are at its near end, and the others at its far end.
const (
	linkCustomer, linkCarrier = 26, 28
	linkNode                  = 21 // the first of three
	linkDirect                = 29 // a carrier that is called without a switch
	linkRelay, linkProxy      = 32, 33
)

// link is a veth pair that leads from this process's network namespace to a new one, in which the switches run. Packets
// on it take the path of an Ethernet interface through the kernel, which those on loopback do not.
type link struct {
	work chan func() // runs on a thread in the far namespace
}

// openLink creates the link. The caller must close it.
func openLink() (*link, error) {
	near, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer near.Close()
	l := &link{work: make(chan func())}
	go func() {
		// The thread is never unlocked, so it exits with the goroutine and no other code runs in its namespace.
		runtime.LockOSThread()
		for do := range l.work {
			do()
		}
	}()
	err = l.far(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace: %w", err)
		}
		return configure(fmt.Sprintf("link set lo up\nlink add far type veth peer name near netns /proc/%d/fd/%d\n", os.Getpid(), near.Fd()),
			"far", linkNode, linkNode+1, linkNode+2, linkDirect, linkRelay, linkProxy)
	})
	if err == nil {
		err = configure("", "near", linkCustomer, linkCarrier)
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// configure runs commands of the program ip, and then brings an interface up with the given addresses.
func configure(commands, device string, addrs ...byte) error {
	for _, last := range addrs {
		commands += fmt.Sprintf("address add %s/24 dev %s\n", onLink(last), device)
	}
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(commands + "link set " + device + " up\n")
	if out, err := ip.CombinedOutput(); err != nil {
		return errors.Join(fmt.Errorf("configure the interface %s: %s", device, out), err)
	}
	return nil
}

// far runs a function at the far end. Sockets that it opens and programs that it starts stay there, but its goroutines do not.
func (l *link) far(do func() error) error {
	done := make(chan error)
	l.work <- func() { done <- do() }
	return <-done
}

// close lets the far namespace end, which also removes the link.
func (l *link) close() { close(l.work) }
