package kernel

import (
	"encoding/binary"
	"net/netip"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"
)

// Session is a media session that the kernel relays. It has two RTP streams, numbered 0 and 1, one from each party. It
// is not safe for concurrent use.
type Session struct {
	slots []slot
	first uint32 // number of the first slot
	keys  [2]key
	peers [2]netip.Addr
	hops  [2]hop
}

// State describes the next packet that an RTP stream expects, and holds the stream's statistics. The eBPF program
// updates the statistics (the fields Last through LastType) for each packet that it forwards.
type State struct {
	Epoch time.Duration // the time from which Until and Last are counted; see [Relay.Epoch]
	Until time.Duration // nothing is forwarded from this time on

	Last      time.Duration // when the newest packet arrived
	Packets   uint64
	Bytes     uint64 // of UDP payload
	Highest   uint32 // the highest sequence number, extended by the number of wraps (RFC 3550 section 6.4.1)
	Timestamp uint32 // RTP timestamp of the newest packet
	Transit   uint32 // this field and the next two are in the form of RFC 3550 appendix A.8
	Jitter    uint32
	MaxJitter uint32
	Octets    uint32 // bytes after the RTP headers (RFC 3550 section 6.4.1)
	LastType  uint8  // payload type of the newest packet

	Types     [2]uint8 // the payload types that are forwarded
	ClockRate uint32   // in Hz
	SSRC      uint32
	Offset    uint16 // added to the sequence number of each forwarded packet
	MaxStep   uint16 // the largest jump of the sequence number that the program may count as loss
}

// Start makes the eBPF program forward the RTP stream from one side of the call. The stream must not already be
// started. Start makes no system call.
func (s *Session) Start(side int, state State) {
	s.slots[side].state = state
	s.slots[side].owner.Store(ownerNobody)
}

// Stop makes the eBPF program stop forwarding the stream that a side sends, and returns the stream's state. It returns
// false if the stream was not started. Stop makes no system call.
func (s *Session) Stop(side int) (State, bool) {
	slot := &s.slots[side]
	for slot.owner.Load() != ownerProcess {
		if slot.owner.CompareAndSwap(ownerNobody, ownerProcess) {
			return slot.state, true
		}
		runtime.Gosched() // the program needs less than a microsecond for its packet
	}
	return State{}, false
}

// The values of slot.owner. Only the owner of a slot may access its other fields.
const (
	ownerProcess = iota // the stream is stopped
	ownerNobody         // the stream is started, and waits for a packet
	ownerProgram        // the program is forwarding a packet
)

// slot holds the data of one RTP stream, in memory that is shared with the BPF program in the kernel. A slot fills two
// cache lines.
type slot struct {
	owner      atomic.Uint32
	ifindex    uint32   // the interface to send on
	to         [16]byte // the new destination address
	ports      [4]byte  // the new source and destination ports
	maxLength  uint32   // of an IP packet that needs no fragmentation
	addressSum uint32   // what the new addresses add to the UDP checksum
	portSum    uint32   // what the new ports add to the UDP checksum
	state      State
	// passed is 1 while packets of the stream may be waiting in the socket. The program sets it whenever it leaves a
	// packet to user space, even if it does not own the slot.
	passed uint32
	_      [84 - unsafe.Sizeof(State{})]byte
}

// key identifies the packets of an RTP stream for the BPF program. It includes the network interface on which they must
// arrive. This guards against forged source addresses, because the BPF program runs before the kernel's own source
// address check.
type key struct {
	from, to [16]byte
	ports    [4]byte
	ifindex  uint32
	version  uint32 // of IP
}

// direct sets the source and destination addresses for forwarding the RTP stream from one side of the call. The stream
// must be stopped. Each of the two arrays holds one address per side.
func (s *Session) direct(side int, local, peers [2]netip.AddrPort) {
	other := 1 - side
	k := key{
		from: addressBytes(peers[side].Addr()), to: addressBytes(local[side].Addr()),
		ports: portBytes(peers[side], local[side]), ifindex: uint32(s.hops[side].ifindex), version: 6,
	}
	if peers[side].Addr().Is4() {
		k.version = 4
	}
	slot := &s.slots[side]
	slot.passed = 1
	slot.ifindex, slot.maxLength = uint32(s.hops[other].ifindex), uint32(s.hops[other].mtu)
	slot.to, slot.ports = addressBytes(peers[other].Addr()), portBytes(local[other], peers[other])
	// The checksum correction can ignore the local address. Forwarding only moves it from the packet's destination
	// field to the source field, which leaves the sum unchanged.
	slot.addressSum, slot.portSum = difference(k.from[:], slot.to[:]), difference(k.ports[:], slot.ports[:])
	s.keys[side] = k
}

// addressBytes returns an address as it appears in a packet, followed by zeros if it is an IPv4 address.
func addressBytes(ip netip.Addr) (b [16]byte) {
	copy(b[:], ip.AsSlice())
	return b
}

// portBytes returns two ports as they appear in a UDP header.
func portBytes(from, to netip.AddrPort) (b [4]byte) {
	binary.BigEndian.PutUint16(b[:], from.Port())
	binary.BigEndian.PutUint16(b[2:], to.Port())
	return b
}

// difference returns the value to add to an Internet checksum when the bytes in old are replaced (RFC 1624). The
// carries are not folded.
func difference(old, replacement []byte) (sum uint32) {
	for i := 0; i < len(old); i += 2 {
		sum += uint32(^binary.NativeEndian.Uint16(old[i:])) + uint32(binary.NativeEndian.Uint16(replacement[i:]))
	}
	return sum
}

// bytes returns the key as a byte slice, without copying it.
func (k *key) bytes() []byte { return unsafe.Slice((*byte)(unsafe.Pointer(k)), unsafe.Sizeof(*k)) }
