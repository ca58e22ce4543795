package sim

import (
	"hash/crc32"
	"hash/fnv"
	"math/rand/v2"
	"net/netip"
	"time"
)

// Link describes the delay and the faults of the network path from one host to another, in one direction.
type Link struct {
	Delay   time.Duration // base delay one way, at least a microsecond
	Jitter  time.Duration // maximum extra delay, uniformly distributed
	Loss    float64       // probability that a packet is lost; streams retransmit it
	Dup     float64       // chance that a datagram arrives twice
	Reorder float64       // probability that a datagram is delayed, so that later datagrams overtake it
	Stall   time.Duration // longest stall of a single stream; see stallChance
	Cut     bool          // all packets are dropped
}

// reorderDelay is how long a datagram is held back: longer than the gap between
// two packets of a 20 ms media stream.
const reorderDelay = 50 * time.Millisecond

// stallChance is the probability that a segment is held back on a link with stalls. The later segments of its stream wait
// behind it, while other streams and datagrams overtake it.
const stallChance = 0.3

// loopback is the delay from a host to itself.
const loopback = 10 * time.Microsecond

func (l Link) delay(rng *rand.Rand) time.Duration {
	d := max(l.Delay, time.Microsecond)
	if l.Jitter > 0 {
		d += time.Duration(rng.Int64N(int64(l.Jitter)))
	}
	return d
}

// hit returns true with the given probability.
func hit(rng *rand.Rand, chance float64) bool { return chance > 0 && rng.Float64() < chance }

// rng returns the random generator for the next packet of a flow. Its output depends only on the seed, the flow and
// the packet's number in the flow. The generator is valid until the next call.
func (n *Net) rng(f flow) *rand.Rand {
	h := fnv.New64a()
	for _, end := range [2]netip.AddrPort{f.src, f.dst} {
		ip := end.Addr().As16()
		h.Write(ip[:])
		h.Write([]byte{byte(end.Port() >> 8), byte(end.Port())})
	}
	h.Write([]byte{f.kind})
	n.source.Seed(n.cfg.Seed^h.Sum64(), n.next(f))
	return n.rand
}

func (n *Net) link(src, dst *Host) Link {
	if src == dst {
		return Link{Delay: loopback}
	}
	if l, ok := n.links[[2]*Host{src, dst}]; ok {
		return l
	}
	return n.cfg.Default
}

// SetLink sets the link from src to dst. The reverse direction is not changed.
func (n *Net) SetLink(src, dst *Host, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[[2]*Host{src, dst}] = l
}

// EditLink changes the link from src to dst.
func (n *Net) EditLink(src, dst *Host, edit func(*Link)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.edit(src, dst, edit)
}

// EditLinks changes every link between two different hosts.
func (n *Net) EditLinks(edit func(*Link)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, src := range n.hosts {
		for _, dst := range n.hosts {
			if src != dst {
				n.edit(src, dst, edit)
			}
		}
	}
}

func (n *Net) edit(src, dst *Host, edit func(*Link)) {
	l := n.link(src, dst)
	edit(&l)
	n.links[[2]*Host{src, dst}] = l
}

// Cut drops all packets from src to dst, including those already in transit.
func (n *Net) Cut(src, dst *Host) { n.EditLink(src, dst, func(l *Link) { l.Cut = true }) }

// Partition cuts both directions between hosts of different groups.
func (n *Net) Partition(groups ...[]*Host) {
	for i, g := range groups {
		for _, other := range append(groups[:i:i], groups[i+1:]...) {
			for _, src := range g {
				for _, dst := range other {
					n.Cut(src, dst)
				}
			}
		}
	}
}

// Heal removes every cut, but keeps delays and probabilities. Streams that survived the cut continue, because their
// segments are retransmitted.
func (n *Net) Heal() { n.EditLinks(func(l *Link) { l.Cut = false }) }

// transmit sends one packet, without retransmission. The packet may be delayed, duplicated or lost. When the packet
// arrives, transmit calls the function arrive and passes it the host that holds the address dst at that time.
func (n *Net) transmit(kind Kind, from *Host, src, dst netip.AddrPort, payload []byte, arrive func(*Host)) {
	if !from.holds(src.Addr()) {
		return // IP_FREEBIND lets a program bind a foreign address, but not send from it
	}
	if n.routing[src.Addr()] == ByCloud && n.routes[src.Addr()] != from {
		return // a cloud checks source addresses
	}
	if kind == Datagram && n.cfg.Tap != nil {
		n.cfg.Tap(from.name, src, dst, payload)
	}
	f := flow{flowControl, src, dst}
	if kind == Datagram {
		f.kind = flowDatagram
	}
	rng, l, copies := n.rng(f), n.link(from, n.home(f.kind, from, src, dst)), 1
	if kind == Datagram && hit(rng, l.Dup) {
		copies = 2
	}
	for range copies {
		lost, delay := hit(rng, l.Loss), l.delay(rng)
		if kind == Datagram && hit(rng, l.Reorder) {
			delay += reorderDelay
		}
		n.post(time.Now().Add(delay), f, func() {
			if h := n.reach(f.kind, from, src, dst); h != nil && !lost {
				n.trace(kind, src, dst, payload)
				arrive(h)
				return
			}
			n.stats.Lost++
			n.trace(Drop, src, dst, payload)
		})
	}
}

// reach returns the host that currently receives the packets for dst, or nil.
func (n *Net) reach(kind byte, from *Host, src, dst netip.AddrPort) *Host {
	h := n.home(kind, from, src, dst)
	if h == nil || !h.holds(dst.Addr()) || h.suspended || from.suspended || n.link(from, h).Cut {
		return nil
	}
	return h
}

// Kind is the type of a packet in the trace.
type Kind string

// The kinds of packet.
const (
	Datagram Kind = "udp"
	ARP      Kind = "arp"
	SYN      Kind = "syn"
	SYNACK   Kind = "synack"
	Segment  Kind = "seg"
	FIN      Kind = "fin"
	RST      Kind = "rst"
	Drop     Kind = "drop" // lost in transit, or without a receiver
)

// Event is a trace record for the arrival of one packet.
type Event struct {
	At       time.Time
	Kind     Kind
	Src, Dst netip.AddrPort
	Len      int
	Sum      uint32 // crc32 of the payload
}

func (n *Net) trace(kind Kind, src, dst netip.AddrPort, payload []byte) {
	if n.cfg.Trace != nil {
		n.cfg.Trace(Event{time.Now(), kind, src, dst, len(payload), crc32.ChecksumIEEE(payload)})
	}
}
