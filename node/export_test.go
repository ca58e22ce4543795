package node

import (
	"net"
	"sync"
	"testing"
)

// Seal seals a gateway's password as the API does.
func (n *Node) Seal(gateway, password string) string { return n.vault.Seal(gateway, password) }

// givenPorts are those that FreePort has returned.
var givenPorts sync.Map

// FreePort returns a port that nobody listens on, and never the same one twice, as the kernel may.
func FreePort(t *testing.T, ip string) uint16 {
	t.Helper()
	l, err := net.Listen("tcp", ip+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := uint16(l.Addr().(*net.TCPAddr).Port)
	if _, given := givenPorts.LoadOrStore(port, true); given {
		return FreePort(t, ip)
	}
	return port
}
