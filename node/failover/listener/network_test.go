package listener

import (
	"net/netip"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// service returns the type of service with which a socket sends.
func service(t *testing.T, conn any, inet6 bool) (got int) {
	t.Helper()
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if err := raw.Control(func(fd uintptr) { got = serviceOf(t, int(fd), inet6) }); err != nil {
		t.Fatal(err)
	}
	return got
}

func serviceOf(t *testing.T, fd int, inet6 bool) int {
	t.Helper()
	level, option := unix.IPPROTO_IP, unix.IP_TOS
	if inet6 {
		level, option = unix.IPPROTO_IPV6, unix.IPV6_TCLASS
	}
	got, err := unix.GetsockoptInt(fd, level, option)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// TestTypeOfService checks that outgoing signalling and voice packets get their own type of service, over UDP and over
// inbound and outbound connections.
func TestTypeOfService(t *testing.T) {
	const signalling, voice = 0x68, 0xb8
	system := SystemNetwork{Signalling: signalling, Voice: voice}
	for _, inet6 := range []bool{false, true} {
		at := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), 0)
		if inet6 {
			at = netip.AddrPortFrom(netip.IPv6Loopback(), 0)
		}
		fd, err := system.Open(at)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(fd) //nolint:errcheck // it has sent nothing
		packets, err := system.ListenPacket(at)
		if err != nil {
			t.Fatal(err)
		}
		defer packets.Close()
		if v, s := serviceOf(t, fd, inet6), service(t, packets, inet6); v != voice || s != signalling {
			t.Errorf("at %s voice is marked %#x, signalling %#x", at, v, s)
		}
	}
	port, err := system.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	ours, err := system.Dial(t.Context(), netip.MustParseAddr("127.0.0.1"), "tcp", port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close()
	theirs, err := port.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	if a, b := service(t, ours, false), service(t, theirs, false); a != signalling || b != signalling {
		t.Errorf("a connection that we opened is marked %#x, one that a peer did %#x", a, b)
	}
}
