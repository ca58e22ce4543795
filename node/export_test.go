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

// Seal seals a gateway's password as the API does.
func (n *Node) Seal(gateway, password string) string { return n.vault.Seal(gateway, password) }

// CatchUp returns when the node acts on the entry at index.
func (n *Node) CatchUp(ctx context.Context, index uint64) error {
	if err := n.cluster.WaitApplied(ctx, index); err != nil {
		return err
	}
	return n.reconciled(ctx)
}

// The ports of labs lie below those that the kernel gives to whoever dials: a lab takes the same
// port on all its addresses, and the connections of the lab before it linger there.
const firstPort, ports = 28_000, 2_000

var triedPorts atomic.Int32

// FreePort returns a port that nobody listens on, another one each time.
func FreePort(t *testing.T, ip string) uint16 {
	t.Helper()
	for range ports {
		port := firstPort + (100*os.Getpid()+int(triedPorts.Add(1)))%ports // apart from a test beside this one
		if l, err := net.Listen("tcp", net.JoinHostPort(ip, strconv.Itoa(port))); err == nil && l.Close() == nil {
			return uint16(port)
		}
	}
	t.Fatalf("no port is free on %s", ip)
	return 0
}

// Update calls fn with the node's state, which fn may damage.
func (n *Node) Update(fn func(*fsm.State)) { n.replica.Update(fn) }
