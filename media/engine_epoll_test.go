//go:build linux && (amd64 || arm64)

package media

import (
	"bytes"
	"errors"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// An idle loop that has blocked is woken by packets, by new sessions and by Close.
func TestEpollBlocksAndWakes(t *testing.T) {
	r := loopback(t, PortRange{27100, 27199}, asIs)
	doze := func() { time.Sleep(20 * tick) } // uses real time, because the loop waits in the kernel
	first, a, b := realCall(t, r)
	exchange(t, first, A, a, b, 5)
	doze()
	exchange(t, first, A, a, b, 5)
	doze()
	second, c, d := realCall(t, r)
	exchange(t, second, B, d, c, 5)
	doze()
	if err := second.Close(); err != nil {
		t.Error(err)
	}
	exchange(t, first, B, b, a, 5)
	doze()
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}

// An address encoded for sendto decodes to the same address as a result of recvmmsg.
func TestSocketAddresses(t *testing.T) {
	for _, text := range []string{"198.51.100.1:4000", "[2001:db8::1]:65535", "127.0.0.1:258"} {
		want := netip.MustParseAddrPort(text)
		addr, size := destination(want)
		if got := source(&addr); got != want || size < 16 {
			t.Errorf("%s read back as %s (%d bytes)", want, got, size)
		}
	}
}

// A stream that is not RTP can carry empty datagrams.
func TestEpollRelaysEmptyDatagram(t *testing.T) {
	s, a, b := realCall(t, loopback(t, PortRange{27200, 27299}, asIs))
	for side, addr := range []netip.AddrPort{addrOf(a), addrOf(b)} {
		if err := s.SetRemote(Side(side), Remote{RTP: addr, Signalling: addr.Addr(), Opaque: true}); err != nil {
			t.Fatal(err)
		}
	}
	_, err := a.WriteToUDPAddrPort(nil, s.Local(A))
	if err = errors.Join(err, b.SetReadDeadline(time.Now().Add(20*time.Second))); err != nil {
		t.Fatal(err)
	}
	if n, err := b.Read(make([]byte, 10)); n != 0 || err != nil {
		t.Errorf("read %d bytes: %v", n, err)
	}
}

// epoll reports a socket only once, however many packets are waiting in it. All are relayed, in order.
func TestEpollRelaysBursts(t *testing.T) {
	s, a, b := realCall(t, loopback(t, PortRange{27300, 27399}, asIs))
	got := make([]byte, maxPacket)
	for n := range uint16(4 * maxBurst) {
		s.locked(func() { // stops the loop at the first packet
			for seq := range n {
				if _, err := a.WriteToUDPAddrPort(rtpPacket(1, seq, 0), s.Local(A)); err != nil {
					t.Error(err)
				}
			}
		})
		for seq := range n {
			err := b.SetReadDeadline(time.Now().Add(20 * time.Second))
			if size, failed := b.Read(got); err != nil || failed != nil || !bytes.Equal(got[:size], rtpPacket(1, seq, 0)) {
				t.Fatalf("packet %d of %d: %x, %v, %v", seq, n, got[:size], err, failed)
			}
		}
	}
}

// The ports of a closed session can be bound at once, even while the loop is serving another session.
func TestEpollClosesWhileServing(t *testing.T) {
	r := loopback(t, PortRange{27400, 27499}, asIs)
	busy, a, _ := realCall(t, r)
	busy.locked(func() {
		if _, err := a.WriteToUDPAddrPort(rtpPacket(1, 1, 1), busy.Local(A)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * tick) // lets the loop reach the lock
		for range maxLoops {
			s, err := r.Open(SessionConfig{})
			if err == nil {
				err = s.Close()
			}
			if err == nil {
				_, err = r.Replace(SessionConfig{}, s)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestEpollDoesNotAllocate(t *testing.T) {
	s, a, b := realCall(t, loopback(t, PortRange{27500, 27599}, asIs))
	packet, to := rtpPacket(1, 1, 1), s.Local(A)
	if err := b.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	allocs := testing.AllocsPerRun(200, func() {
		_, err := a.WriteToUDPAddrPort(packet, to)
		if _, failed := b.Read(packet); err != nil || failed != nil {
			t.Fatal(err, failed)
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations for each packet", allocs)
	}
}

// testPacer returns a pacer whose epoll instance has no sockets.
func testPacer(t *testing.T, now func() time.Duration, poll func() int) *pacer {
	epoll, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(epoll) })
	p, err := newPacer(int32(epoll), now, poll)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// After its last packet, a loop looks for packets once more at the end of a tick, and once before it waits.
func TestPacerRestsWhenIdle(t *testing.T) {
	var polls atomic.Int32
	p := testPacer(t, func() time.Duration { return time.Hour }, func() int { return max(0, 4-2*int(polls.Add(1))) })
	var running sync.WaitGroup
	running.Go(func() {
		for open := true; open; {
			_, _, open = p.next()
		}
	})
	for polls.Load() < 3 {
		time.Sleep(tick)
	}
	time.Sleep(30 * tick)
	err := p.close()
	if running.Wait(); err != nil || polls.Load() != 3 {
		t.Errorf("%d polls, %v", polls.Load(), err)
	}
}

// The pacer stops relying on the runtime's poller when goroutines occupy all processors.
func TestPacerNoticesBusyRuntime(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	start := time.Now()
	p := testPacer(t, func() time.Duration { return time.Since(start) }, func() int { return 2 })
	var done atomic.Bool
	var spinning sync.WaitGroup
	spinning.Go(func() {
		for !done.Load() {
			runtime.Gosched()
		}
	})
	for i := 0; i < 1000 && p.busyUntil == 0; i++ {
		p.next()
	}
	done.Store(true)
	spinning.Wait()
	if err := p.close(); err != nil || p.busyUntil == 0 {
		t.Errorf("busy until %v, %v", p.busyUntil, err)
	}
}

// Real sockets serve a second session, unless a packet is waiting in one of them. Packets for neither session are discarded.
func TestEpollLinkIsReused(t *testing.T) {
	r := loopback(t, PortRange{27600, 27699}, asIs)
	s, a, b := realCall(t, r)
	l := s.linkOf(A).(*epollLink)
	send := func() {
		if _, err := a.WriteToUDPAddrPort(rtpPacket(1, 1, 1)[:100], s.Local(A)); err != nil {
			t.Fatal(err)
		}
	}
	l.vacate()
	l.loop.mu.Lock() // keeps the loop from reading
	send()
	if _, err := unix.Poll([]unix.PollFd{{Fd: l.fds[0], Events: unix.POLLIN}}, 20000); err == nil && l.occupy(s) {
		t.Error("the link is reused with a packet in it")
	}
	l.loop.mu.Unlock()
	for l.lastDiscard() == 0 {
		time.Sleep(tick)
	}
	if !l.occupy(s) || l.closeIfVacant() != nil {
		t.Fatal("the link cannot be reused")
	}
	exchange(t, s, A, a, b, 1)
	if l.vacate(); l.closeIfVacant() != nil || l.occupy(s) {
		t.Error("a closed link is reused")
	}
}
