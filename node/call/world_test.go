package call

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/stream/streamtest"
	"tandem/sip"
	"tandem/sip/h323"
)

// The addresses that these tests use.
const (
	callerAddr = "10.1.0.1:5060"
	nodeAddr   = "10.0.0.1:5060"
	gwOneAddr  = "10.2.0.1:5060"
	gwTwoAddr  = "10.2.0.2:5060"
)

// world is a node between a caller and two gateways.
type world struct {
	t      *testing.T
	net    *network
	tcp    *streams
	ledger *books
	node   *node
	caller *phone
	one    *phone
	two    *phone
	ports  media.PortRange // port range of the relay
	budget *media.Budget
	public map[string]bool // addresses with unencrypted signalling; all others count as using TLS

	agent, receiver streamtest.Server // a voice agent, and a receiver of copies
}

// node is call control with its endpoint and relay, until it is killed.
type node struct {
	control  *Control
	relay    *media.Relay
	h323     *h323.Adapter
	stop     func() // kills the node
	shutDown func() // lets the node write to its outbox before it stops
}

// newWorld creates a world. It must be called inside a synctest bubble.
func newWorld(t *testing.T, funds string, change ...func(*Config)) *world {
	t.Helper()
	w := newEmptyWorld(t, funds)
	w.caller = w.phone(callerAddr)
	w.one, w.two = w.phone(gwOneAddr), w.phone(gwTwoAddr)
	w.open(change...)
	return w
}

// newEmptyWorld creates a world that has no phones and no running node.
func newEmptyWorld(t *testing.T, funds string) *world {
	t.Helper()
	w := &world{t: t, net: newNetwork(), ledger: newLedger(t), ports: media.PortRange{First: 20000, Last: 20999}, public: map[string]bool{}}
	w.tcp = &streams{listeners: map[netip.AddrPort]*streamListener{}, ends: map[string]*streamEnd{}}
	w.budget = &media.Budget{Limit: time.Second}
	w.ledger.setUp(t, funds, "10.1.0.0/16", map[string]string{"gw1": gwOneAddr, "gw2": gwTwoAddr})
	return w
}

// open runs the first node. When the test ends, it stops the node that is running then.
func (w *world) open(change ...func(*Config)) {
	w.t.Helper()
	w.start(change...)
	w.t.Cleanup(func() {
		w.node.stop()
		w.agent.Close()
		w.receiver.Close()
		w.mute("")
		time.Sleep(2 * time.Minute) // let pending transactions end
	})
}

// start runs the node.
func (w *world) start(change ...func(*Config)) {
	w.t.Helper()
	w.startAt(nodeAddr, change...)
}

// startAt runs the node at another service address.
func (w *world) startAt(at string, change ...func(*Config)) {
	w.t.Helper()
	cfg := withFake(Config{
		Node: "n1", Key: []byte("0123456789abcdef"), Proposer: w.ledger, Outbox: w.ledger, Records: w.ledger, Shards: 2, Dial: w.dialServer,
	})
	fakeOf(&cfg).params, fakeOf(&cfg).sender = w.ledger.params, w.ledger.sender
	fakeOf(&cfg).emergency, fakeOf(&cfg).anyPassList = w.ledger.emergency, w.ledger.anyPassList
	fakeOf(&cfg).encrypted = func(p sip.Peer) bool { return !w.public[p.Addr.String()] }
	for _, f := range change {
		f(&cfg)
	}
	control, err := New(cfg)
	w.check(err)
	addr := netip.MustParseAddrPort(at)
	relay, err := media.New(media.Config{
		IP: addr.Addr(), Listen: w.net.listen, Ports: w.ports, Budget: w.budget,
		Rand: func(int) int { return 0 }, // a new call prefers the ports that a former owner used, so that conflicts show
	})
	w.check(err)
	adapter, err := h323.New(h323.Config{Local: nodePort, Network: w.tcp, Options: w.tcp.optionsOf, ServedFor: cfg.Host.ServedFor})
	w.check(err)
	listener, err := control.Listener(ListenerConfig{IP: addr.Addr(), Relay: relay, H323: adapter})
	w.check(err)
	w.ledger.mu.Lock()
	w.ledger.applied = func(out fsm.Applied) { dispatch(control, out) }
	w.ledger.mu.Unlock()
	conn, err := w.net.listen(addr)
	w.check(err)
	endpoint, err := sip.New(sip.Config{
		Packet: conn, Handler: listener, Shards: 2, Supported: Extensions(), NoTrying: true, StrictCancel: true, H323: adapter.Inject,
	})
	w.check(err)
	listener.Serve(endpoint)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { w.noError(control.Run(ctx)) })
	wg.Go(func() { w.noError(endpoint.Run(ctx)) })
	port := w.tcp.listen(nodePort)
	wg.Go(func() { w.noError(adapter.Run(ctx, endpoint)) })
	wg.Go(func() { adapter.Serve(port) })
	shutDown := sync.OnceFunc(func() {
		port.Close()
		cancel()
		wg.Wait()
		w.noError(relay.Close())
	})
	w.node = &node{control: control, relay: relay, h323: adapter, shutDown: shutDown, stop: func() {
		defer w.ledger.failDisk(w.ledger.failDisk(errDisk))
		defer w.ledger.killed.Store(false)
		w.ledger.killed.Store(true)
		shutDown()
	}}
}

// dispatch passes the events of the state machine to call control, as a node does.
func dispatch(c *Control, out fsm.Applied) {
	for _, ev := range out.Events {
		switch ev.Kind {
		case core.EventCallEnded:
			c.Ended(ev.Call, ev.Reason)
		case core.EventGrantShortened:
			c.Shortened(ev.Call)
		case core.EventCallControlled:
			c.Controlled(ev.Call)
		case core.EventAccountFunded:
			c.Funded(ev.ID)
		}
	}
}

// adoptAll starts the node's next incarnation and adopts the node's calls.
func (w *world) adoptAll() {
	w.t.Helper()
	w.ledger.mu.Lock()
	m, _ := w.ledger.state.Members.Member("n1")
	w.ledger.mu.Unlock()
	w.ledger.must(w.t, &members.NodeUp{Node: "n1", Incarnation: m.Incarnation + 1, Level: fsm.Level, Addresses: m.Addresses})
	w.node.control.AdoptAll(w.t.Context(), slices.Values(w.ledger.live()), logTime())
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) noError(err error) {
	if err != nil {
		w.t.Error(err)
	}
}

func (w *world) stat(c Counter) uint64 { return w.node.control.Stats().Get(c) }

// over fails the test if anything is left of a call.
func (w *world) over() {
	w.t.Helper()
	pause(40 * time.Second)
	if n := w.node.control.Live(); n != 0 {
		w.t.Errorf("%d calls are left in the node", n)
	}
	if n := len(w.ledger.live()); n != 0 {
		w.t.Errorf("%d calls are left in the state", n)
	}
	if n := w.node.relay.Totals().Sessions; n != 0 {
		w.t.Errorf("%d media sessions are left", n)
	}
	if held := w.ledger.account(w.t, "c1").Balance.Reserved; held != 0 {
		w.t.Errorf("%s is still held", held)
	}
	w.counted()
}

// counted fails the test unless each call of this node has one result.
func (w *world) counted() {
	w.t.Helper()
	if w.stat(Adoptions)+w.stat(Orphaned) > 0 {
		return // those calls were counted by an earlier incarnation
	}
	results := uint64(0)
	for _, c := range []Counter{
		Answered, Canceled, Failed, Rejected, NoAnswerCalls, Unanswerable,
		RefusedState, RefusedPending, RefusedLate, RefusedBusy, RefusedServing, RefusedMessage,
	} {
		results += w.stat(c)
	}
	if received := w.stat(Received); results != received {
		w.t.Errorf("%d calls were received, and %d results counted", received, results)
	}
}

// pause lets virtual time pass and waits until all is quiet.
func pause(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// settle waits long enough for a few commits.
func settle() { pause(20 * time.Millisecond) }

// endByOperator ends the only live call with the command that the API sends.
func (w *world) endByOperator() {
	w.t.Helper()
	rec := w.ledger.live()[0]
	w.ledger.must(w.t, &calls.EndCall{
		Call: rec.ID, Epoch: rec.Epoch, How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer,
	})
}

// connect brings a call up through the first gateway.
func (w *world) connect() {
	w.t.Helper()
	w.caller.call("4420")
	settle()
	w.one.says(180, false)
	settle()
	w.one.says(200, true)
	settle()
	w.caller.want(100, 180, 200)
}

func contains(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Errorf("%q does not contain %q", text, part)
	}
}

type netAddrPort = netip.AddrPort

func hasPrefix(raw []byte, text string) bool { return strings.HasPrefix(string(raw), text) }

// copyOf returns a function that sends a response from a phone without using its transaction, as a fork behind a
// gateway would.
func (w *world) copyOf(res *sip.Response, from *phone) func() {
	w.t.Helper()
	var via string
	req, _ := from.last(sip.INVITE)
	via = "SIP/2.0/UDP " + nodeAddr + ";branch=" + req.Branch
	raw := fmt.Sprintf("SIP/2.0 %d OK\r\nVia: %s\r\nFrom: %s\r\nTo: %s\r\nCall-ID: %s\r\nCSeq: %d INVITE\r\nContact: %s\r\nContent-Length: 0\r\n\r\n",
		res.Status, via, res.From, res.To, res.CallID, res.CSeq, res.Headers.Get("Contact"))
	w.net.mu.Lock()
	conn := w.net.conns[from.addr]
	w.net.mu.Unlock()
	return func() {
		if _, err := conn.WriteTo([]byte(raw), net.UDPAddrFromAddrPort(netip.MustParseAddrPort(nodeAddr))); err != nil {
			w.t.Error(err)
		}
	}
}

// lose decides which datagrams get lost.
func (w *world) lose(lost func(from, to netip.AddrPort, raw []byte) bool) {
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	w.net.lost = lost
}

// loseOnce drops the first datagram to an address that begins with the given text.
func (w *world) loseOnce(address, text string) {
	lost := false
	w.lose(func(_, to netip.AddrPort, raw []byte) bool {
		first := !lost && to.String() == address && hasPrefix(raw, text)
		lost = lost || first
		return first
	})
}

// mute drops everything that an address sends. An empty address turns this off.
func (w *world) mute(address string) {
	w.lose(func(from, _ netip.AddrPort, _ []byte) bool { return from.String() == address })
}

// talk sends RTP between the two legs until the returned function is called.
func (w *world) talk() (stop func()) {
	w.t.Helper()
	answer, err := sdp.Parse(w.caller.final().Body)
	w.check(err)
	offer, _ := w.one.last(sip.INVITE)
	offered, err := sdp.Parse(offer.Body)
	w.check(err)
	done, stopped := make(chan struct{}), make(chan struct{})
	conns := map[*net.UDPAddr]net.PacketConn{}
	for from, to := range map[string]sdp.Description{"10.1.0.1:40000": answer, "10.2.0.1:40000": offered} {
		conn, err := w.net.listen(netip.MustParseAddrPort(from))
		w.check(err)
		audio, err := to.Audio()
		w.check(err)
		conns[net.UDPAddrFromAddrPort(audio.RTP)] = conn
	}
	go func() {
		defer close(stopped)
		for n := uint16(0); ; n++ {
			packet := append([]byte{0x80, 8, byte(n >> 8), byte(n), 0, 0, 0, 0, 0, 0, 0, 7}, make([]byte, 160)...)
			for to, conn := range conns {
				_, _ = conn.WriteTo(packet, to) // the node may be down
			}
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	return sync.OnceFunc(func() {
		close(done)
		<-stopped
		for _, conn := range conns {
			w.noError(conn.Close())
		}
	})
}

func isRTP(raw []byte) bool { return len(raw) > 0 && raw[0] == 0x80 }

func netipAddr(text string) netip.AddrPort { return netip.MustParseAddrPort(text) }

func udpAddr(a netip.AddrPort) *net.UDPAddr { return net.UDPAddrFromAddrPort(a) }
