package sim_test

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/failover/listener"
	"tandem/node/open"
)

// busy simulates the network of a loaded machine. Opening a socket takes a moment, and packets queue up in the open
// sockets meanwhile.
type busy struct {
	listener.Network
	opening func(netip.AddrPort) time.Duration
}

// ListenPacket implements listener.Network.
func (b busy) ListenPacket(addr netip.AddrPort) (net.PacketConn, error) {
	conn, err := b.Network.ListenPacket(addr)
	time.Sleep(b.opening(addr))
	return conn, err
}

// opens sets the time that it takes to open each socket.
func opens(d time.Duration) func(*open.Options) {
	return func(o *open.Options) { o.Network = busy{o.Network, func(netip.AddrPort) time.Duration { return d }} }
}

// drain starts or cancels the drain of a node.
func (x *exchange) drain(name core.NodeID, on bool) {
	x.t.Helper()
	x.do(&members.SetDrain{Node: name, On: on, By: "ann"})
}

// TestAnswerWhileAddressMoves lets callees answer while the new owner of the address is still opening its calls. The
// new owner used to hang up on them, and then sent 503 to the callers when its own INVITE got no response.
func TestAnswerWhileAddressMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDay(t, 1, wires[0].link, opens(3*time.Millisecond))
		d.provision(100 * billing.Unit)
		const ring = 150 * time.Millisecond
		d.carrier = load.CarrierConfig{Ring: ring}
		d.errands = []backgroundTask{func(context.Context) {
			time.Sleep(time.Second)
			d.drain("n1", true)
		}}
		d.run(nil, load.CallersConfig{Targets: []netip.AddrPort{at(services[0], 5060)}, CPS: 25, Calls: 50, Talk: 300 * time.Millisecond})
		for _, o := range d.outcomes {
			if o.Status != 200 || o.Setup > ring+600*time.Millisecond {
				t.Errorf("a call at %v got %d after %v: want 200, and at most one retransmission", d.began(o), o.Status, o.Setup)
			}
		}
	})
}

// TestAddressBackAtOnce moves an address away from a node and back again, before the busy node has noticed the first
// move. This used to leave the address without a listener.
func TestAddressBackAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDay(t, 1, wires[0].link, func(o *open.Options) {
			o.Network = busy{o.Network, func(addr netip.AddrPort) time.Duration {
				if o.Cluster.ID == "n1" && addr == at(services[2], 5060) {
					return 2 * time.Second
				}
				return 0
			}}
		})
		d.provision(100 * billing.Unit)
		owned := func(i int, by core.NodeID) {
			t.Helper()
			for range 1000 {
				var a members.Address
				d.nodes[1].running().View(func(s *fsm.State) { a, _ = s.Members.Address(services[i].String()) })
				if a.Owner == by {
					return
				}
				time.Sleep(time.Millisecond)
			}
			t.Errorf("%s does not get %v", by, services[i])
		}
		d.errands = []backgroundTask{func(context.Context) {
			time.Sleep(7 * time.Second) // no call is live, and the addresses return to their home nodes
			d.drain("n3", true)
			owned(2, "n1") // n1 is now busy opening this address
			d.drain("n1", true)
			owned(0, "n2")
			d.drain("n1", false)
			owned(0, "n1")
			d.drain("n3", false)
		}}
		d.carrier = load.CarrierConfig{Ring: 100 * time.Millisecond}
		d.run(nil, load.CallersConfig{Targets: []netip.AddrPort{at(services[0], 5060)}, CPS: 0.5, Calls: 8, Talk: 100 * time.Millisecond})
		if got := d.reports[0].Answered; got != 8 {
			t.Errorf("%d of 8 calls were answered", got)
		}
	})
}

// echoes counts how often a customer's phones send the same request.
type echoes struct {
	mu   sync.Mutex // guards said
	said map[string]int
}

// listen opens sockets whose datagrams are counted.
func (e *echoes) listen(open load.Listen) load.Listen {
	return func(addr netip.AddrPort) (net.PacketConn, error) {
		conn, err := open(addr)
		return echoing{conn, e}, err
	}
}

type echoing struct {
	net.PacketConn
	echoes *echoes
}

// WriteTo implements net.PacketConn.
func (c echoing) WriteTo(b []byte, to net.Addr) (int, error) {
	line, _, _ := bytes.Cut(b, []byte("\r\n"))
	if bytes.HasSuffix(line, []byte(" SIP/2.0")) && !bytes.HasPrefix(line, []byte("ACK ")) {
		c.echoes.mu.Lock()
		c.echoes.said[string(b)]++
		c.echoes.mu.Unlock()
	}
	return c.PacketConn.WriteTo(b, to)
}

// TestMovesAtEachMoment moves an address away and back, once per second. Meanwhile callers place, cancel, change and
// end calls, and callees answer. These events shift by half a millisecond each second relative to the moves. All calls
// must succeed. No request may be sent more than twice over UDP, and each is sent only once over a connection.
func TestMovesAtEachMoment(t *testing.T) {
	for _, transport := range []string{"", "tcp"} {
		t.Run(cmp.Or(transport, "udp"), func(t *testing.T) { sweepMoves(t, transport) })
	}
}

func sweepMoves(t *testing.T, transport string) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link, opens(time.Millisecond))
		d.transport, d.sendOnce = transport, true
		d.evening = func() {
			if got := d.nodes[0].running().Failover().Stats().Backlog; got.Passed == 0 || got.Expired+got.Full > 0 {
				t.Errorf("want messages that fell into a move, and none lost: %+v", got)
			}
		}
		d.provision(100 * billing.Unit)
		d.limits.Refusals = []int{487} // sent to callers that have cancelled
		const moves, every, step = 100, time.Second, 500 * time.Microsecond
		d.carrier = load.CarrierConfig{Ring: 2*every - 10*time.Millisecond}
		d.heard = &echoes{said: map[string]int{}}
		d.errands = []backgroundTask{func(context.Context) {
			time.Sleep(every + 15*time.Millisecond) // calls start before the first move and end after the last move
			for i := range moves {
				next := time.Now().Add(every)
				d.drain("n1", i%2 == 0)
				time.Sleep(time.Until(next))
			}
		}}
		each := load.CallersConfig{
			Targets: []netip.AddrPort{at(services[0], 5060)}, CPS: float64(time.Second) / float64(every+step), Calls: moves,
		}
		ended, canceled, changed := each, each, each
		ended.Talk, canceled.Ringing = every, every
		changed.Talk, changed.Change = 7*every/2, every
		d.run(nil, ended, canceled, changed)
		for _, o := range d.outcomes {
			if o.Status != 200 && o.Status != 487 || o.Refused > 0 || o.ByeLost || o.Cut {
				t.Errorf("a call at %v went wrong: %+v", d.began(o), o.Outcome)
			}
		}
		for text, times := range d.heard.said {
			if times > 2 {
				t.Errorf("said %d times:\n%s", times, text)
			}
		}
	})
}

// speaking is a network that counts the SIP messages that a node sends.
type speaking struct {
	listener.Network
	echoes *echoes
}

// ListenPacket implements listener.Network.
func (s speaking) ListenPacket(addr netip.AddrPort) (net.PacketConn, error) {
	conn, err := s.Network.ListenPacket(addr)
	if err != nil || addr.Port() != 5060 {
		return conn, err
	}
	return echoing{conn, s.echoes}, nil
}

// TestOldEndsStayAnnounced checks that moving an address does not repeat the BYEs of calls that ended earlier. Only
// calls that ended a moment ago move with the address, because the live former owner has sent the BYEs of all others.
func TestOldEndsStayAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		said := &echoes{said: map[string]int{}}
		d := newDay(t, 1, wires[0].link, func(o *open.Options) { o.Network = speaking{o.Network, said} })
		d.provision(100 * billing.Unit)
		const calls = 20
		d.errands = []backgroundTask{func(context.Context) {
			time.Sleep(10 * time.Second)
			d.drain("n1", true)
			time.Sleep(2 * time.Second)
		}}
		d.evening = func() {
			byes := 0
			said.mu.Lock()
			defer said.mu.Unlock()
			for text := range said.said {
				if strings.HasPrefix(text, "BYE ") {
					byes++
				}
			}
			if byes != calls {
				t.Errorf("%d calls were ended with %d BYEs", calls, byes)
			}
		}
		d.carrier = load.CarrierConfig{Ring: 100 * time.Millisecond}
		d.run(nil, load.CallersConfig{Targets: []netip.AddrPort{at(services[0], 5060)}, CPS: 10, Calls: calls, Talk: time.Second})
	})
}
