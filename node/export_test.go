package node

import (
	"context"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"

	"tandem/fsm"
)

// Seal encrypts a gateway's password as the API does.
func (n *Node) Seal(gateway, password string) string { return n.vault.Seal(gateway, password) }

// CatchUp waits until the log entry at index has taken effect on the node.
func (n *Node) CatchUp(ctx context.Context, index uint64) error {
	if err := n.cluster.WaitApplied(ctx, index); err != nil {
		return err
	}
	return n.reconciled(ctx)
}

// Test clusters use ports below the kernel's ephemeral range. A test cluster needs the same port on all its addresses,
// and connections of the previous test cluster may still occupy ephemeral ports.
const firstPort, ports = 28_000, 2_000

var triedPorts atomic.Int32

// FreePort returns a port that nobody listens on. Each call returns a different port.
func FreePort(t *testing.T, ip string) uint16 {
	t.Helper()
	for range ports {
		port := firstPort + (100*os.Getpid()+int(triedPorts.Add(1)))%ports // avoid the ports of concurrent test processes
		if l, err := net.Listen("tcp", net.JoinHostPort(ip, strconv.Itoa(port))); err == nil && l.Close() == nil {
			return uint16(port)
		}
	}
	t.Fatalf("no port is free on %s", ip)
	return 0
}

// Update calls fn with the node's state, which fn may damage.
func (n *Node) Update(fn func(*fsm.State)) { n.replica.Update(fn) }

// Panics returns the number of panics that the node has contained.
func (n *Node) Panics() uint64 { return n.panics.total.Load() }
