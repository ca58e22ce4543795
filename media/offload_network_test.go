//go:build e2e

package media

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	ebpflink "github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"tandem/media/kernel"
)

const (
	roleEnv  = "TANDEM_TEST_ROLE" // tells a child process of a test what to do
	voiceTOS = 0xb8
	lease    = 800 * time.Millisecond
)

// child returns a command that runs the current test again in the given role.
func child(t *testing.T, role string, attr *syscall.SysProcAttr) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", "-test.run", "^"+t.Name()+"$", "-test.timeout", "2m")
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), roleEnv+"="+role), attr
	return cmd
}

// inNamespace reruns the test in a private network namespace. It returns true in the process that is inside.
func inNamespace(t *testing.T) bool {
	if os.Getenv(roleEnv) != "" {
		run(t, "ip link set lo up")
		return true
	}
	if out, err := child(t, "inside", &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return false
}

// run runs commands in the network namespace of the calling thread.
func run(t *testing.T, commands ...string) {
	t.Helper()
	for _, command := range commands {
		words := strings.Fields(command)
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", command, err, out)
		}
	}
}

// neighbour simulates a host that is connected to the given interface of this host. It runs the commands on that host,
// and returns a socket there.
func neighbour(t *testing.T, device, ip string, commands ...string) (conn *net.UDPConn) {
	runtime.LockOSThread() // keeps this thread in the test's namespace
	defer runtime.UnlockOSThread()
	home := unix.Gettid()
	var setup sync.WaitGroup
	setup.Go(func() {
		runtime.LockOSThread() // the thread is not used again
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			t.Error(err)
			return
		}
		run(t, fmt.Sprintf("ip link add eth0 up type veth peer name %s netns %d", device, home), "ip link set lo up")
		run(t, commands...)
		if strings.HasPrefix(device, "a") { // these hosts send complete checksums, and the others leave them to the interface
			withoutChecksumOffload(t, "eth0")
		}
		conn = party(t, ip)
	})
	if setup.Wait(); t.Failed() {
		t.FailNow()
	}
	run(t, "ip link set "+device+" up")
	return conn
}

// party opens a socket that reports the type of service of the packets that it receives.
func party(t *testing.T, ip string) *net.UDPConn {
	addr := netip.MustParseAddr(ip)
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: addr.AsSlice()})
	if err != nil {
		t.Error(err)
		return nil
	}
	t.Cleanup(func() { conn.Close() })
	level, option := unix.IPPROTO_IP, unix.IP_RECVTOS
	if addr.Is6() {
		level, option = unix.IPPROTO_IPV6, unix.IPV6_RECVTCLASS
	}
	raw, _ := conn.SyscallConn()
	if failed := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, 1) }); failed != nil || err != nil {
		t.Error(failed, err)
	}
	return conn
}

// kernelRelay starts a relay that uses the kernel, like a node with a lease.
func kernelRelay(t testing.TB, ip string) *Relay {
	k, err := kernel.Open(voiceTOS)
	if err != nil {
		t.Fatalf("%+v", err)
	}
	r, err := New(Config{IP: netip.MustParseAddr(ip), Kernel: k, Listen: func(addr netip.AddrPort) (net.PacketConn, error) {
		return net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = k.Run(ctx, func() time.Duration { return lease }) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
		if err := errors.Join(r.Close(), k.Close()); err != nil {
			t.Error(err)
		}
	})
	return r
}

// wire is a call between real sockets. The relay's own sockets do not set the type of service in these tests, so it
// shows which packets the kernel has forwarded.
type wire struct {
	t       *testing.T
	parties [2]*net.UDPConn
	relay   [2]netip.AddrPort
	seq     [2]uint16
}

// connect opens a session between two addresses, and returns the relay's addresses for them.
func connect(t testing.TB, r *Relay, a, b netip.AddrPort) [2]netip.AddrPort {
	s, err := r.Open(SessionConfig{})
	if err == nil {
		err = errors.Join(s.SetRemote(A, at(a.String())), s.SetRemote(B, at(b.String())))
	}
	if err != nil {
		t.Fatal(err)
	}
	return [2]netip.AddrPort{s.Local(A), s.Local(B)}
}

// The ways that a packet can take.
const viaNothing, viaUserSpace, viaKernel = "nothing", "user space", "the kernel"

// send sends a packet from a side, and returns what has relayed it.
func (w *wire) send(side Side) string {
	w.seq[side]++
	packet, to := rtpPacket(1, w.seq[side], uint32(w.seq[side])*160), w.parties[side.Other()]
	_, err := w.parties[side].WriteToUDPAddrPort(packet, w.relay[side])
	if err = errors.Join(err, to.SetReadDeadline(time.Now().Add(200*time.Millisecond))); err != nil {
		w.t.Fatal(err)
	}
	for b, control := make([]byte, maxPacket), make([]byte, 64); ; {
		n, _, _, from, err := to.ReadMsgUDPAddrPort(b, control)
		switch {
		case err != nil:
			return viaNothing
		case from != w.relay[side.Other()]:
			w.t.Fatalf("packet from %s, want %s", from, w.relay[side.Other()])
		case !bytes.Equal(b[:n], packet): // an earlier packet that was late
		case control[unix.CmsgLen(0)] == voiceTOS:
			return viaKernel
		default:
			return viaUserSpace
		}
	}
}

// await talks until three packets in a row take the given way in both directions.
func (w *wire) await(way string) {
	w.t.Helper()
	for good, end := 0, time.Now().Add(20*time.Second); good < 3; time.Sleep(5 * time.Millisecond) {
		a, b := w.send(A), w.send(B)
		if good++; a != way || b != way {
			good = 0
		}
		if time.Now().After(end) {
			w.t.Fatalf("packets are relayed by %s and %s, want %s", a, b, way)
		}
	}
}

func newWire(t *testing.T, r *Relay, a, b *net.UDPConn) *wire {
	return &wire{t: t, parties: [2]*net.UDPConn{a, b}, relay: connect(t, r, addrOf(a), addrOf(b))}
}

// Several nodes can use the kernel on one loopback interface.
func TestKernelOnLoopback(t *testing.T) {
	if !inNamespace(t) {
		return
	}
	run(t, "ip addr add fd00::1/128 dev lo nodad", "ip addr add fd00::2/128 dev lo nodad", "ip addr add fd00::3/128 dev lo nodad")
	var calls []*wire
	for _, ips := range [][3]string{{"127.0.0.11", "127.0.0.2", "127.0.0.3"}, {"127.0.0.12", "127.0.0.2", "127.0.0.2"}, {"fd00::1", "fd00::2", "fd00::3"}} {
		calls = append(calls, newWire(t, kernelRelay(t, ips[0]), party(t, ips[1]), party(t, ips[2])))
	}
	for range 2 {
		for _, w := range calls {
			w.await(viaKernel)
		}
	}
}

// The kernel relays between two interfaces and through a router, and follows changes of the routes.
func TestKernelOnEthernet(t *testing.T) {
	if !inNamespace(t) {
		return
	}
	a4 := neighbour(t, "a4", "10.0.1.2", "ip addr add 10.0.1.2/24 dev eth0")
	b4 := neighbour(t, "b4", "10.9.9.9", "ip addr add 10.0.2.2/24 dev eth0", "ip addr add 10.9.9.9/32 dev lo", "ip route add default via 10.0.2.1 onlink dev eth0")
	a6 := neighbour(t, "a6", "fd01::2", "ip addr add fd01::2/64 dev eth0 nodad")
	b6 := neighbour(t, "b6", "fd09::9", "ip addr add fd02::2/64 dev eth0 nodad", "ip addr add fd09::9/128 dev lo nodad", "ip route add default via fd02::1 onlink dev eth0")
	run(t, "ip addr add 10.0.1.1/24 dev a4", "ip addr add 10.0.2.1/24 dev b4", "ip route add 10.9.9.9 via 10.0.2.2",
		"ip addr add fd01::1/64 dev a6 nodad", "ip addr add fd02::1/64 dev b6 nodad", "ip route add fd09::9 via fd02::2")
	v4, v6 := newWire(t, kernelRelay(t, "10.0.1.1"), a4, b4), newWire(t, kernelRelay(t, "fd01::1"), a6, b6)
	v4.await(viaKernel)
	v6.await(viaKernel)

	// The receiver trusts checksums on a veth interface. Make the kernel complete and verify them, as on a real network.
	for _, device := range []string{"a4", "b4", "a6", "b6"} {
		withoutChecksumOffload(t, device)
	}
	v4.await(viaKernel)
	v6.await(viaKernel)

	run(t, "ip xfrm policy add dst 10.9.9.9 proto tcp dir out action block")
	v4.await(viaUserSpace)
	run(t, "ip xfrm policy flush")
	v4.await(viaKernel)
}

// The kernel stops forwarding for a frozen process when its lease ends, and nothing remains after the process has died.
// The process has only the capabilities that the systemd unit grants for the relay.
func TestKernelStopsWithProcess(t *testing.T) {
	if role := os.Getenv(roleEnv); strings.HasPrefix(role, "relay") {
		peers := strings.Fields(role)
		local := connect(t, kernelRelay(t, "127.0.0.11"), netip.MustParseAddrPort(peers[1]), netip.MustParseAddrPort(peers[2]))
		fmt.Println(local[A], local[B])
		time.Sleep(time.Minute)
		return
	}
	if !inNamespace(t) {
		return
	}
	w := &wire{t: t, parties: [2]*net.UDPConn{party(t, "127.0.0.2"), party(t, "127.0.0.3")}}
	relay := child(t, fmt.Sprint("relay ", addrOf(w.parties[A]), " ", addrOf(w.parties[B])), unprivileged(unix.CAP_BPF, unix.CAP_NET_ADMIN))
	out, err := relay.StdoutPipe()
	if err = errors.Join(err, relay.Start()); err != nil {
		t.Fatal(err)
	}
	kill := sync.OnceFunc(func() { _, _ = relay.Process.Kill(), relay.Wait() })
	defer kill()
	line, _ := bufio.NewReader(out).ReadString('\n')
	for side := range w.relay {
		if w.relay[side], err = netip.ParseAddrPort(strings.Fields(line + " -")[side]); err != nil {
			t.Fatalf("the relay process says %q", line)
		}
	}
	w.await(viaKernel)

	var status syscall.WaitStatus
	err = relay.Process.Signal(syscall.SIGSTOP)
	if _, failed := syscall.Wait4(relay.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	time.Sleep(lease)
	if a, b := w.send(A), w.send(B); a != viaNothing || b != viaNothing {
		t.Errorf("after the lease of the frozen process, packets are relayed by %s and %s", a, b)
	}
	if err := relay.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	w.await(viaKernel)

	for _, want := range []int{1, 0} {
		attached, err := ebpflink.QueryPrograms(ebpflink.QueryOptions{Target: 1, Attach: ebpf.AttachTCXIngress})
		if err != nil || len(attached.Programs) != want {
			t.Errorf("attached programs: %+v, %v; want %d", attached, err, want)
		}
		kill()
	}
}

// Opening the kernel relay says which capabilities are missing.
func TestKernelNeedsCapabilities(t *testing.T) {
	if os.Getenv(roleEnv) != "" {
		if _, err := kernel.Open(0); !errors.Is(err, kernel.ErrCapability) {
			t.Error(err)
		}
		return
	}
	for _, held := range [][]uintptr{{}, {unix.CAP_BPF}, {unix.CAP_NET_ADMIN}} {
		if out, err := child(t, "open", unprivileged(held...)).CombinedOutput(); err != nil {
			t.Errorf("with the capabilities %v: %v\n%s", held, err, out)
		}
	}
}

// unprivileged runs a process as the user nobody, with the given capabilities.
func unprivileged(capabilities ...uintptr) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}, AmbientCaps: capabilities}
}

// withoutChecksumOffload makes the kernel compute the checksums of the packets that an interface sends.
func withoutChecksumOffload(t *testing.T, device string) {
	setting := struct{ command, on uint32 }{command: unix.ETHTOOL_STXCSUM}
	request := struct {
		name [unix.IFNAMSIZ]byte
		data unsafe.Pointer
		_    [16]byte
	}{data: unsafe.Pointer(&setting)}
	copy(request.name[:], device)
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		t.Error(err)
		return
	}
	defer unix.Close(fd)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); errno != 0 {
		t.Error(errno)
	}
}
