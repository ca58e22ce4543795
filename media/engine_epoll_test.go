//go:build linux && (amd64 || arm64)

package media

import (
	"errors"
	"net/netip"
	"testing"
	"time"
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

// An address encoded for sendto decodes to the same address as a result of recvfrom.
func TestSocketAddresses(t *testing.T) {
	for _, text := range []string{"198.51.100.1:4000", "[2001:db8::1]:65535", "127.0.0.1:258"} {
		want := netip.MustParseAddrPort(text)
		addr, size := destination(want)
		l := epollLoop{src: addr}
		if got := l.source(); got != want || size < 16 {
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
