// Package sim simulates whole clusters inside one testing/synctest bubble. It provides machines, an IP network and
// disks, all in memory and in virtual time, and can inject every fault of package chaos.
//
// It owns the [Net] with its [Host]s, links and packet trace, the [Process]es that run on the hosts, their [Disk]s, and
// the [World] to which a schedule of faults is applied. The fate of a packet is derived from the seed, the flow and the
// packet's number in its flow, never from a shared generator, so it does not depend on goroutine scheduling. If the
// tests are built with the patched Go runtime from chaos/sim/exact, a seed gives the same run packet by packet. The
// package never opens a real socket or file, since either would stop the bubble's clock. It knows nothing of calls, and
// only tests import it.
//
//	synctest.Test(t, func(t *testing.T) {
//		n := sim.New(sim.Config{Seed: 7})
//		defer n.Close()
//		a := n.Host("a", netip.MustParseAddr("10.0.0.1"))
//		incarnation := a.Start() // has ListenPacket, Listen and Dial: give it to the product
//		...
//		incarnation.Kill()
//	})
//
// Everything blocks on conditions and channels that were made inside the bubble, so a goroutine that waits for the
// network is durably blocked and the clock advances. One goroutine delivers all packets from one heap. Every delay is
// at least a microsecond, so all packets sent at one virtual instant are in the heap before any of them is delivered.
// Their order depends only on the packets themselves.
//
// Three things can only be approximated. Goroutines cannot be killed, so a dead node's goroutines keep running until
// they notice, with their sockets closed and their disk writes dropped. A frozen node's timers cannot be stopped, so
// [Process.Freeze] holds back what the node sends and blocks its reads. A bubble has only one clock, so only the wall
// clock and the boot clock, which a program reads from its host, can be wrong.
package sim

import (
	"cmp"
	"container/heap"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Config configures a Net. Zero fields take the documented defaults.
type Config struct {
	Seed    uint64
	Default Link          // for hosts without their own link; zero: 200 µs delay and up to 100 µs jitter
	RTO     time.Duration // initial retransmission timeout, doubled each time; zero: 200 ms
	GiveUp  time.Duration // a stream breaks if a segment is unacknowledged for this long; zero: 15 min
	Queue   int           // maximum datagrams queued in a socket; zero: 1,024
	Shared  netip.Prefix  // addresses that every host may bind (see address.go); zero: none
	Shared6 netip.Prefix  // like Shared, for IPv6
	Window  int           // bytes in flight or unread per direction of a stream; zero: 256 KiB
	// Tap is called for each datagram or segment that leaves a host, with its true sender, whatever the source address
	// is. It must not call the Net or keep the payload.
	Tap   func(host string, src, dst netip.AddrPort, payload []byte)
	Trace func(Event) // called for each packet, one at a time and in order; must not call the Net
}

func (c Config) withDefaults() Config {
	if c.Default == (Link{}) {
		c.Default = Link{Delay: 200 * time.Microsecond, Jitter: 100 * time.Microsecond}
	}
	c.RTO = cmp.Or(c.RTO, 200*time.Millisecond)
	c.GiveUp = cmp.Or(c.GiveUp, 15*time.Minute)
	c.Queue = cmp.Or(c.Queue, 1024)
	c.Window = cmp.Or(c.Window, 256<<10)
	return c
}

// Net is the simulated network: the hosts, the links between them and the packets in transit.
type Net struct {
	cfg  Config
	wake chan struct{} // capacity 1; signals that a new event is now the earliest
	done chan struct{} // closed when run has returned

	mu      sync.Mutex // guards the fields below, and all fields of every Host, socket and Conn
	hosts   map[string]*Host
	order   []*Host                          // hosts in order of creation
	routes  map[netip.Addr]*Host             // the host to which each address is routed
	routing map[netip.Addr]Routing           // see [Net.Route]
	bound   map[netip.AddrPort][]*PacketConn // sockets at shared addresses, the newest last
	links   map[[2]*Host]Link
	muted   map[pair]muted // streams that were abandoned
	events  eventHeap
	flows   map[flow]uint64 // number of packets in each flow so far
	source  *rand.PCG       // source of the generator rand
	rand    *rand.Rand      // see dice
	stats   Stats
	closed  bool
}

// Stats counts the UDP datagrams and TCP packets in the simulated network.
type Stats struct {
	Delivered int // delivered to a socket
	Lost      int // dropped by packet loss or a cut link, or for lack of a receiver
	Overflow  int // dropped because a socket's queue was full
}

// New creates a network and starts delivering packets. It must be called inside the synctest bubble, and Close must be
// called before the bubble ends.
func New(cfg Config) *Net {
	n := &Net{
		cfg:     cfg.withDefaults(),
		wake:    make(chan struct{}, 1),
		done:    make(chan struct{}),
		hosts:   map[string]*Host{},
		routes:  map[netip.Addr]*Host{},
		routing: map[netip.Addr]Routing{},
		bound:   map[netip.AddrPort][]*PacketConn{},
		links:   map[[2]*Host]Link{},
		muted:   map[pair]muted{},
		flows:   map[flow]uint64{},
		source:  &rand.PCG{},
	}
	n.rand = rand.New(n.source)
	go n.run()
	return n
}

// Close takes every host down and waits for delivery to end.
func (n *Net) Close() {
	n.mu.Lock()
	n.closed = true
	for _, h := range n.hosts {
		h.down()
	}
	n.mu.Unlock()
	n.wakeUp()
	<-n.done
}

// Stats returns the counters so far.
func (n *Net) Stats() Stats {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stats
}

// run delivers the packets that are due, and sleeps until the next event.
func (n *Net) run() {
	defer close(n.done)
	const idle = time.Hour
	timer := time.NewTimer(idle)
	defer timer.Stop()
	for {
		wait, open := n.deliverDue(idle)
		if !open {
			return
		}
		timer.Reset(wait)
		select {
		case <-n.wake:
		case <-timer.C:
		}
	}
}

// deliverDue runs all simulated network events that are due, and returns how long to wait before calling it again. The
// second result is false if the network has been closed.
func (n *Net) deliverDue(idle time.Duration) (wait time.Duration, open bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for !n.closed {
		if len(n.events) == 0 {
			return idle, true
		}
		if wait = time.Until(n.events[0].at); wait > 0 {
			return min(wait, idle), true
		}
		heap.Pop(&n.events).(*event).fire()
	}
	return 0, false
}

func (n *Net) wakeUp() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// flow identifies a series of packets. The random faults of each flow are independent of all other flows.
type flow struct {
	kind     byte // one of the flow constants, such as flowDatagram
	src, dst netip.AddrPort
}

// The kinds of flow in the simulated network. A flow is a series of packets whose random faults are independent of
// other flows.
const (
	flowDatagram = 'd'
	flowSegment  = 's'
	flowControl  = 'c'
	flowTimer    = 't' // retransmission timers, which are not packets
)

// event is a scheduled action. It runs with Net.mu held.
type event struct {
	at     time.Time
	flow   flow
	number uint64 // position of the event in its flow
	fire   func()
}

// post schedules a callback to run at the given simulated time, as the next event of the packet flow f.
func (n *Net) post(at time.Time, f flow, fire func()) {
	e := &event{at, f, n.next(f), fire}
	heap.Push(&n.events, e)
	if n.events[0] == e {
		n.wakeUp()
	}
}

// next returns the number of the next packet in a flow.
func (n *Net) next(f flow) uint64 {
	n.flows[f]++
	return n.flows[f]
}

// eventHeap orders events by time, and simultaneous events by their flow and number.
type eventHeap []*event

func (h eventHeap) Len() int      { return len(h) }
func (h eventHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h eventHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	return cmp.Or(
		a.at.Compare(b.at),
		a.flow.dst.Compare(b.flow.dst),
		a.flow.src.Compare(b.flow.src),
		cmp.Compare(a.flow.kind, b.flow.kind),
		cmp.Compare(a.number, b.number),
	) < 0
}

// Push implements heap.Interface.
func (h *eventHeap) Push(x any) { *h = append(*h, x.(*event)) }

// Pop implements heap.Interface.
func (h *eventHeap) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return e
}
