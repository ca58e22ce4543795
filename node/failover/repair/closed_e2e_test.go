//go:build e2e

package repair

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"

	"github.com/vishvananda/netlink"
)

// TestRestoreReplacesAClosedSocket restores a connection while the kernel still has the socket of an earlier, closed
// connection with the same addresses and ports.
func TestRestoreReplacesAClosedSocket(t *testing.T) {
	if !inside(t) {
		return
	}
	for _, prefix := range []string{"192.0.2.", "2001:db8::"} {
		ours, theirs := netip.MustParseAddr(prefix+"20"), netip.MustParseAddr(prefix+"1")
		check(t, netlink.AddrAdd(onLoopback(ours.String())), netlink.AddrAdd(onLoopback(theirs.String())))
		for _, state := range []string{"TIME_WAIT", "FIN_WAIT1", "FIN_WAIT2", "LAST_ACK"} {
			for i := range 4 {
				timestamps, outgoing := i&1, i&2 != 0
				t.Run(fmt.Sprintf("%s,%s,timestamps=%d,outgoing=%t", ours, state, timestamps, outgoing), func(t *testing.T) {
					check(t, os.WriteFile("/proc/sys/net/ipv4/tcp_timestamps", fmt.Append(nil, timestamps), 0))
					from, to := theirs, ours
					if outgoing {
						from, to = ours, theirs
					}
					c, dialled := connect(t, new(Manager), listen(t, to), from)
					peer := new(Manager).Wrap(dialled.(*net.TCPConn))
					if outgoing {
						c, peer = peer, c
					}
					saved := must(c.Save())
					closeInto(t, state, c, peer)
					r := must(new(Manager).begin(must(decode(saved))))
					defer r.placeholder.Close()
					defer r.manager.leave(r.prober, r.learner)
					if !r.placed {
						t.Error("the closed socket blocks the restoration")
					}
				})
			}
		}
	}
}

// closeInto closes c so that its socket remains in the given TCP state. The peer's socket disappears silently.
func closeInto(t *testing.T, state string, c, peer *Conn) {
	t.Helper()
	switch state {
	case "LAST_ACK":
		check(t, peer.tcp.CloseWrite())
		must(io.ReadAll(c))
		fallthrough
	case "FIN_WAIT1":
		check(t, control(peer.tcp, dropAll), c.Close())
	default:
		check(t, c.tcp.CloseWrite())
		must(io.ReadAll(peer))
		must(peer.Write(message("ack"))) // acknowledges the FIN without delay
		expect(t, c, message("ack"))
		if state == "TIME_WAIT" {
			check(t, peer.tcp.CloseWrite())
			must(io.ReadAll(c))
		}
		check(t, c.Close())
	}
	check(t, control(peer.tcp, mute), peer.tcp.Close())
}
