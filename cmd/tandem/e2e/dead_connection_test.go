//go:build e2e

package e2e_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/failover/listener"
)

// TestDeadConnectionBehindNAT checks that the new owner of an address resets a connection that was lost in a power cut.
// Otherwise the phone would write its next REGISTER to that connection, and wait for a timeout.
func TestDeadConnectionBehindNAT(t *testing.T) {
	e := newEthernet(t)
	node, office := e.host("node", "10.0.0.21"), e.office("office", "10.0.0.40")
	service := netip.AddrPortFrom(node.ip, 5060)
	var network listener.SystemNetwork
	var port net.Listener
	succeeds(t, node.do(func() (err error) {
		port, err = network.Listen(service)
		return err
	}))
	defer port.Close()
	phone, err := office.dial(t.Context(), "tcp", service.String())
	succeeds(t, err)
	defer phone.Close()
	lost, err := port.Accept()
	succeeds(t, err)
	raw, err := lost.(*net.TCPConn).SyscallConn()
	succeeds(t, err)
	// In repair mode, a socket closes without sending anything.
	succeeds(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_REPAIR, 1) }))
	succeeds(t, errors.Join(err, lost.Close()))

	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if node.do(func() error {
		_, err := network.DialFromPort(ctx, service, lost.RemoteAddr().String())
		return err
	}) == nil {
		t.Fatal("the NAT has accepted a connection")
	}
	succeeds(t, phone.SetReadDeadline(time.Now().Add(10*time.Second)))
	if _, err := phone.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the phone's connection: %v, want a reset", err)
	}
}
