//go:build e2e

package repair

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"tandem/node/failover/watchdog"
)

// partEnv selects what the test binary does: "test" in a network namespace, "owner" or "watchdog".
const partEnv = "TANDEM_TEST_REPAIR"

func TestMain(m *testing.M) {
	switch os.Getenv(partEnv) {
	case "owner":
		owner(os.Args[1], os.Args[2], os.Args[3])
	case "watchdog":
		copies := Hold(must(watchdog.Shared()))
		cfg := watchdog.Config{PID: os.Getppid(), Status: os.Stdin, Voice: noPeers{}, Close: copies.Release}
		cfg.Release = func(_ context.Context, ips []string) error { return netlink.AddrDel(onLoopback(ips[0])) }
		if err := watchdog.Watch(context.Background(), cfg); err != nil {
			panic(err)
		}
	default:
		os.Exit(m.Run())
	}
}

type noPeers struct{}

func (noPeers) ConnectPeers(context.Context, []string) error   { return nil }
func (noPeers) Exited(context.Context, uint64, []string) error { return nil }

func part(name string, args ...string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), partEnv+"="+name)
	return cmd
}

// inside reruns the test in a network namespace of its own, and returns true there.
func inside(t *testing.T) bool {
	t.Helper()
	if os.Getenv(partEnv) != "" {
		check(t, netlink.LinkSetUp(must(netlink.LinkByName("lo"))), Available())
		return true
	}
	cmd := part("test", "-test.run", "^"+t.Name()+"$", "-test.v", "-test.timeout", "2m")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
	return false
}

// onLoopback returns the arguments for adding an address to the loopback interface, or removing it.
func onLoopback(ip string) (netlink.Link, *netlink.Addr) {
	return must(netlink.LinkByName("lo")), &netlink.Addr{IPNet: netlink.NewIPNet(net.ParseIP(ip)), Flags: unix.IFA_F_NODAD}
}

// moving is a connection whose local address can be removed from the host.
type moving struct {
	*Conn
	peer  net.Conn
	ip    string
	saved []byte
}

func newMoving(t *testing.T, ip, peer string) *moving {
	t.Helper()
	check(t, netlink.AddrAdd(onLoopback(ip)), netlink.AddrAdd(onLoopback(peer)))
	m := &moving{ip: ip}
	m.Conn, m.peer = connect(t, new(Manager), listen(t, netip.MustParseAddr(ip)), netip.MustParseAddr(peer))
	m.saved = must(m.Save())
	return m
}

// leave abandons the connection and removes its address. It returns when the old socket has gone.
func (m *moving) leave(t *testing.T) {
	t.Helper()
	check(t, m.Abandon(), netlink.AddrDel(onLoopback(m.ip)))
	for control(m.tcp, func(int) error { return nil }) == nil {
		time.Sleep(time.Millisecond)
	}
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// TestOneDescriptionServesManyTakeovers moves a connection three times. Each time, the peer sends a message while
// the connection is being restored, and that message must arrive.
func TestOneDescriptionServesManyTakeovers(t *testing.T) {
	if !inside(t) {
		return
	}
	for _, prefix := range []string{"192.0.2.", "2001:db8::"} {
		m := newMoving(t, prefix+"20", prefix+"1")
		talk(t, m, m.peer, "saved")
		check(t, m.Keep())
		for range 3 {
			for range 20 {
				talk(t, m, m.peer, strings.Repeat("long", 4000))
			}
			must(m.Write(message("ack"))) // the peer would repeat its last message otherwise
			expect(t, m.peer, message("ack"))
			m.leave(t)
			m.Conn = must(new(Manager).Restore(m.saved))
			check(t, m.SetDeadline(time.Now().Add(firstRetry)))
			if _, err := m.Write(message("early")); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a write without the address returned %v", err)
			}
			check(t, m.SetDeadline(time.Time{}), netlink.AddrAdd(onLoopback(m.ip)))
			must(m.peer.Write(message("in flight")))
			expect(t, m, message("in flight"))
			if again := must(m.Save()); !bytes.Equal(again, m.saved) {
				t.Errorf("the description changed from %x to %x", m.saved, again)
			}
		}
		must(m.Write(message("bye")))
		check(t, m.Close())
		if rest, err := io.ReadAll(m.peer); !bytes.Equal(rest, message("bye")) || err != nil {
			t.Errorf("the peer read %q, %v", rest, err)
		}
	}
}

// TestAddressStaysInASlowMove leaves the address on the host of a dead owner, as a hook may do. The host must not reset the
// connection, and must let a new process restore it.
func TestAddressStaysInASlowMove(t *testing.T) {
	if !inside(t) {
		return
	}
	m := newMoving(t, "192.0.2.20", "192.0.2.1")
	copies := Hold(must(net.ListenUnixgram("unixgram", &net.UnixAddr{Name: "@copies"})))
	copies.SlowMove = true
	check(t, control(m.tcp, func(fd int) (err error) {
		copies.fds[1], err = unix.Dup(fd)
		return err
	}), m.tcp.Close(), copies.from.SetReadDeadline(time.Now()))
	released := make(chan error, 1)
	go func() { released <- copies.Release() }()
	time.Sleep(shortLinger + slowPoll)
	check(t, m.peer.SetDeadline(time.Now().Add(restoreTimeout/2)))
	must(m.peer.Write(message("during the move")))
	m.Conn = must(new(Manager).Restore(m.saved))
	check(t, m.SetDeadline(time.Now().Add(restoreTimeout/2)))
	must(m.Write(message("restored")))
	expect(t, m.peer, message("restored"))
	check(t, <-released)
}

// TestConnectionEndsDuringRestore uses a loopback address, so each restoration must wait for the old socket to go.
func TestConnectionEndsDuringRestore(t *testing.T) {
	if !inside(t) {
		return
	}
	l := listen(t, loopback)
	abandoned := func() (saved []byte, peer *net.TCPConn) {
		c, p := connect(t, new(Manager), l, loopback)
		saved = must(c.Save())
		check(t, c.Abandon())
		return saved, p.(*net.TCPConn)
	}
	read := func(c net.Conn, want error) {
		t.Helper()
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("read returned %v, want %v", err, want)
		}
	}
	saved, peer := abandoned()
	check(t, peer.SetLinger(0), peer.Close())
	read(must(new(Manager).Restore(saved)), unix.ECONNRESET)

	saved, peer = abandoned()
	c := must(new(Manager).Restore(saved))
	talk(t, c, peer, "hello")
	check(t, peer.Close())
	read(c, io.EOF)

	saved, peer = abandoned()
	check(t, must(new(Manager).Restore(saved)).Abandon())
	check(t, must(new(Manager).Restore(saved)).Close())
	read(peer, io.EOF)
}

func TestThousandsOfRestores(t *testing.T) {
	if !inside(t) {
		return
	}
	const count = 3000 // each needs up to four descriptors in this process
	var old, next Manager
	l, peers, saved := listen(t, loopback), [count]net.Conn{}, [count][]byte{}
	for i := range count {
		var c *Conn
		c, peers[i] = connect(t, &old, l, loopback)
		saved[i] = must(c.Save())
		talk(t, c, peers[i], "before")
		check(t, c.Abandon())
	}
	began, restored := time.Now(), [count]*Conn{}
	for i := range count {
		restored[i] = must(next.Restore(saved[i]))
	}
	t.Log("Restore returned for all connections after", time.Since(began))
	for i, c := range restored {
		talk(t, c, peers[i], "after")
		check(t, c.Close())
	}
	t.Log("all connections worked after", time.Since(began))
	if len(next.probers) != 0 || len(next.kept) != 0 {
		t.Errorf("%d raw sockets and %d kept sockets remain", len(next.probers), len(next.kept))
	}
}

// owner restores a connection, takes its address and then writes the mark without pause. It has a watchdog, like a
// node.
func owner(saved, ip, mark string) {
	var k Manager
	cfg := watchdog.KeepConfig{
		Command: func() *exec.Cmd {
			cmd := part("watchdog")
			cmd.Stderr = os.Stderr
			return cmd
		},
		Share:  k.Share,
		Status: func() watchdog.Status { return watchdog.Status{Took: []string{ip}} },
	}
	go func() { panic(watchdog.Keep(context.Background(), cfg)) }()
	c := must(k.Restore(must(hex.DecodeString(saved))))
	if err := netlink.AddrAdd(onLoopback(ip)); err != nil {
		panic(err)
	}
	go func() { must(io.Copy(io.Discard, c)) }()
	for {
		must(c.Write([]byte(mark)))
	}
}

// TestKillsOfBusyOwners kills processes that spend most of their time writing, and so outside repair mode.
// The peers are sending at each kill, so they would also notice a moment without a socket.
func TestKillsOfBusyOwners(t *testing.T) {
	if !inside(t) {
		return
	}
	const connections, kills = 5, 10
	var all sync.WaitGroup
	for i := range connections {
		m := newMoving(t, fmt.Sprint("192.0.2.", 100+i), fmt.Sprint("192.0.2.", 1+i))
		m.leave(t)
		all.Go(func() {
			for round := range kills + 1 {
				if err := m.serveAndDie('a' + byte(round)); err != nil {
					t.Errorf("after %d kills: %v", round, err)
					return
				}
			}
		})
	}
	all.Wait()
}

// serveAndDie starts an owner, and kills it when some of its marks have arrived.
// It returns when the owner's watchdog has exited too.
func (m *moving) serveAndDie(mark byte) (err error) {
	cmd, peer := part("owner", hex.EncodeToString(m.saved), m.ip, string(mark)), m.peer
	var log bytes.Buffer
	cmd.Stderr = &log // the watchdog inherits the pipe, so Wait waits for it
	if err := cmd.Start(); err != nil {
		return err
	}
	defer func() {
		_, _ = cmd.Process.Kill(), cmd.Wait() // Wait reports the kill
		if log.Len() > 0 {
			err = errors.Join(err, errors.New(log.String()))
		}
	}()
	const marks = 2000
	b := make([]byte, 4096)
	for count := 0; count < marks; {
		n, err := peer.Read(b)
		if err == nil {
			_, err = peer.Write(message("more"))
		}
		if err != nil {
			return err
		}
		count += bytes.Count(b[:n], []byte{mark})
	}
	return nil
}
