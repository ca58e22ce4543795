package sip_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"tandem/sip"
)

// poor is a listener that temporarily runs out of file descriptors.
type poor struct {
	*listener
	failures int
}

func (p *poor) Accept() (net.Conn, error) {
	if p.failures > 0 {
		p.failures--
		return nil, errors.New("too many open files")
	}
	return p.listener.Accept()
}

// Running out of file descriptors must not stop the endpoint, because it has calls.
func TestTCPAcceptSurvivesWantOfFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		b := n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			c.Listener = &poor{c.Listener.(*listener), 500}
		})
		pause(10 * time.Second)
		answers := lines(dialTCP(t, n, "192.0.2.9", b))
		b.request = func(req *sip.Request, tx *sip.ServerTx) { tx.Respond(req.Response(200, "t")) }
		nc := dialTCP(t, n, "192.0.2.8", b)
		again := lines(nc)
		if _, err := nc.Write(tcpMessage(options, "1 OPTIONS")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if len(answers) != 0 || len(again) != 1 {
			t.Errorf("%d and %d answers", len(answers), len(again))
		}
		if got := b.Stats().AcceptErrors.Load(); got != 500 {
			t.Errorf("%d errors counted", got)
		}
	})
}

// Sources that the gate rejects get no connection, since connections are limited.
func TestTCPGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		friend := netip.MustParseAddr("192.0.2.9")
		b := n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			c.Gate = func(src netip.AddrPort, _ []byte) bool { return src.Addr() == friend }
		})
		dialTCP(t, n, "192.0.2.8", b)
		dialTCP(t, n, "192.0.2.9", b)
		synctest.Wait()
		if conns, dropped := b.Stats().Conns.Load(), b.Stats().DroppedGate.Load(); conns != 1 || dropped != 1 {
			t.Errorf("%d connections, %d dropped", conns, dropped)
		}
	})
}

// A handshake costs an unknown source ten messages of its budget. It costs a known peer nothing.
func TestConnectionsCostBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		trunk := netip.MustParseAddr("192.0.2.8")
		b := n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			c.Known = func(src netip.Addr) bool { return src == trunk }
		})
		for range 30 {
			dialTCP(t, n, "192.0.2.9", b)
			dialTCP(t, n, trunk.String(), b)
		}
		synctest.Wait()
		const unknowns = sip.DefaultSourceBudget / 10
		if conns, dropped := b.Stats().Conns.Load(), b.Stats().DroppedSource.Load(); conns != 30+unknowns || dropped != 30-unknowns {
			t.Errorf("%d connections, %d dropped", conns, dropped)
		}
	})
}

// A peer that trickles bytes is disconnected, both during its first message and during later messages.
func TestTCPSlowloris(t *testing.T) {
	for _, first := range []string{"", "one message before"} {
		t.Run(first, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				b := n.start(t, "192.0.2.2:5060")
				nc := dialTCP(t, n, "192.0.2.9", b)
				if first != "" {
					if _, err := nc.Write(tcpMessage(options, "1 OPTIONS")); err != nil {
						t.Fatal(err)
					}
					pause(time.Minute)
					if b.Stats().Conns.Load() != 1 {
						t.Fatal("an idle connection was cut")
					}
				}
				for _, c := range tcpMessage(options, "2 OPTIONS")[:8] {
					if _, err := nc.Write([]byte{c}); err != nil {
						break
					}
					pause(time.Second)
				}
				if got := b.Stats().Conns.Load(); got != 0 {
					t.Errorf("%d connections after 8 s and 8 bytes", got)
				}
			})
		})
	}
}

// Trunks can connect however many unknown sources are connected, because some connection slots are reserved.
func TestUnknownSourcesLeaveConnectionsToTrunks(t *testing.T) {
	const all, ofUnknown, ofHost = 4096, 3072, 64
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		b := n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			c.Known = func(src netip.Addr) bool { return src.As4()[0] == 192 }
			c.Budget, c.MaxConns = sip.Budget{Source: 1 << 20, Unknown: 1 << 20}, all-ofUnknown
		})
		connect := func(network string, hosts int) int64 {
			for i := range hosts {
				for range ofHost {
					dialTCP(t, n, fmt.Sprint(network, i+10), b)
				}
			}
			synctest.Wait()
			return b.Stats().Conns.Load()
		}
		if got := connect("198.51.100.", ofUnknown/ofHost+2); got != ofUnknown {
			t.Errorf("unknown sources have %d connections, want %d", got, ofUnknown)
		}
		if got := connect("192.0.2.", (all-ofUnknown)/ofHost+2); got != all {
			t.Errorf("%d connections with those of trunks, want %d", got, all)
		}
		if got := b.Stats().DroppedFull.Load(); got != 4*ofHost {
			t.Errorf("%d refusals are counted, want %d", got, 4*ofHost)
		}
	})
}
