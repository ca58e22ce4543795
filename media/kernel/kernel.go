// Package kernel relays RTP inside the Linux kernel, with an eBPF program on the receive path of network interfaces. It
// needs Linux 6.6 and the capabilities CAP_BPF and CAP_NET_ADMIN.
//
// The program decides nothing. It forwards only the packet that package media expects next in a stream, and keeps the
// stream's statistics. Every other packet continues to the session's socket, as if the program did not exist.
//
// A node opens one [Relay] and runs it. Each service address has a [Router], which adds and removes sessions:
//
//	s, err := router.Add(ports, peers)
//	s.Start(side, state)          // the kernel forwards the side's packets
//	state, ok := s.Stop(side)     // the side's packets reach the socket again
//	err = router.Remove(s)
//
// Nothing is pinned in the kernel, so the program and its tables disappear when the process ends.
package kernel

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

// MaxSessions is the number of sessions that a node can have in the kernel. Further sessions stay in user space.
const MaxSessions = 16384

// renewEvery is how often the node's lease is copied to the kernel. It is much shorter than the lease.
const renewEvery = 100 * time.Millisecond

// loopbackIndex is the index of the loopback interface in every network namespace.
const loopbackIndex = 1

// Errors of this package. The messages of ErrCapability and ErrUnsupported are meant to be shown to operators.
var (
	// ErrCapability means that this process lacks the privileges to load the eBPF program that relays RTP.
	ErrCapability = errors.New("the process needs the capabilities CAP_BPF and CAP_NET_ADMIN, and the system call bpf")
	// ErrUnsupported means that the kernel cannot attach the program.
	ErrUnsupported = errors.New("the kernel must be Linux 6.6 or later, with eBPF enabled")
	// ErrFull means that the kernel already has MaxSessions sessions.
	ErrFull = errors.New("the kernel's table of media sessions is full")
	// ErrRoute means that the kernel relay cannot forward packets between two peers, for example because one peer is
	// reached through a tunnel or IPsec.
	ErrRoute = errors.New("the route is not suitable for the kernel relay")
)

// Relay holds the eBPF program that forwards RTP in the kernel, and the maps that it uses. It is safe for concurrent
// use.
type Relay struct {
	program   *ebpf.Program
	index     *ebpf.Map // maps a key to the number of its slot
	slots     []slot    // shared with the program
	control   *control  // shared with the program
	simulated bool      // the program is attached to no interface, and reads the time from control
	wake      chan struct{}
	opened    []func() error // release the resources, in reverse order

	mu       sync.Mutex                        // guards the fields below
	free     []uint32                          // the first slots of unused sessions, longest unused first
	attached map[int]func() (link.Link, error) // by interface index; each function attaches at most once
}

// control holds the values that apply to all streams.
type control struct {
	deadline atomic.Int64 // the time on CLOCK_BOOTTIME at which the program stops forwarding
	now      atomic.Int64 // replaces the kernel's clocks in a simulation
}

// Open loads the eBPF program. The argument tos is the IP type of service for forwarded packets. The program is
// attached to an interface when the first session needs it. Open returns ErrCapability or ErrUnsupported if this host
// cannot run the program. The caller must close the relay.
func Open(tos uint8) (*Relay, error) {
	r, err := load(tos, false)
	if errors.Is(err, unix.EPERM) {
		return nil, ErrCapability
	}
	// Test whether the kernel is new enough to attach the eBPF program. Listing the attached programs requires the same
	// kernel version, and has no side effects.
	if _, old := link.QueryPrograms(link.QueryOptions{Target: loopbackIndex, Attach: ebpf.AttachTCXIngress}); old != nil {
		if r != nil {
			_ = r.Close() // the reason below is what the operator needs to know
		}
		return nil, ErrUnsupported
	}
	if err != nil {
		return nil, fmt.Errorf("loading the eBPF program failed: %w", err)
	}
	return r, nil
}

// load creates the eBPF maps and loads the eBPF relay program into the kernel.
func load(tos uint8, simulated bool) (_ *Relay, err error) {
	r := &Relay{simulated: simulated, wake: make(chan struct{}, 1), attached: map[int]func() (link.Link, error){}}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.Close())
		}
	}()
	r.index, err = ebpf.NewMap(&ebpf.MapSpec{
		Name: "tandem_index", Type: ebpf.Hash, Flags: unix.BPF_F_NO_PREALLOC,
		KeySize: uint32(unsafe.Sizeof(key{})), ValueSize: 4, MaxEntries: 2 * MaxSessions,
	})
	if err != nil {
		return nil, err
	}
	r.opened = append(r.opened, r.index.Close)
	slotMap, slots, err := share[slot](r, "tandem_slots", 2*MaxSessions)
	if err != nil {
		return nil, err
	}
	controlMap, controls, err := share[control](r, "tandem_control", 1)
	if err != nil {
		return nil, err
	}
	r.slots, r.control = slots, &controls[0]
	p := program{index: r.index.FD(), slots: slotMap.FD(), control: controlMap.FD(), tos: tos, simulated: simulated}
	// The eBPF relay is licensed under Apache-2.0, so it may not call kernel helpers that are reserved for GPL code.
	r.program, err = ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "tandem_rtp", Type: ebpf.SchedCLS, Instructions: p.assemble(), License: "Apache-2.0",
	})
	if err != nil {
		return nil, err
	}
	r.opened = append(r.opened, r.program.Close)
	r.free = make([]uint32, MaxSessions)
	for i := range r.free {
		r.free[i] = uint32(2 * i)
	}
	return r, nil
}

// share creates an array of n values in memory that is shared between the eBPF program and this process. The size of T
// must be a multiple of 8 bytes.
func share[T any](r *Relay, name string, n int) (*ebpf.Map, []T, error) {
	size := int(unsafe.Sizeof(*new(T)))
	m, err := ebpf.NewMap(&ebpf.MapSpec{
		Name: name, Type: ebpf.Array, Flags: unix.BPF_F_MMAPABLE, KeySize: 4, ValueSize: uint32(size), MaxEntries: uint32(n),
	})
	if err != nil {
		return nil, nil, err
	}
	r.opened = append(r.opened, m.Close)
	memory, err := unix.Mmap(m.FD(), 0, n*size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, nil, fmt.Errorf("map %s into memory: %w", name, err)
	}
	r.opened = append(r.opened, func() error { return unix.Munmap(memory) })
	return m, unsafe.Slice((*T)(unsafe.Pointer(&memory[0])), n), nil
}

// Run enables packet forwarding in the eBPF program until ctx ends. It always returns nil.
//
// The callback must return the time left on this node's lease. Run keeps copying the lease's expiry time to the kernel,
// so forwarding stops at that time even if this process is frozen (RULES.md, rule 17).
func (r *Relay) Run(ctx context.Context, lease func() time.Duration) error {
	defer r.control.deadline.Store(0)
	ticker := time.NewTicker(renewEvery)
	defer ticker.Stop()
	for {
		now := r.clock(unix.CLOCK_BOOTTIME) // read first, so that a pause before the next line cannot extend the lease
		r.control.deadline.Store(int64(max(now+lease(), 0)))
		tick := ticker.C
		if r.Sessions() == 0 {
			tick = nil // an idle node does not wake up
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		case <-r.wake:
		}
	}
}

// Sessions returns the number of sessions that have been added and not removed.
func (r *Relay) Sessions() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return MaxSessions - len(r.free)
}

// Epoch converts a time to the program's clock, for [State.Epoch].
func (r *Relay) Epoch(t time.Time) time.Duration {
	epoch := time.Duration(math.MaxInt64)
	for range 3 { // a pause between the two readings makes the result too large
		since := time.Since(t)
		epoch = min(epoch, r.clock(unix.CLOCK_MONOTONIC)-since)
	}
	return epoch
}

// clock reads one of the kernel's clocks.
func (r *Relay) clock(id int32) time.Duration {
	if r.simulated {
		return time.Duration(time.Now().UnixNano())
	}
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // cannot fail, because every supported kernel has both clocks
	return time.Duration(t.Nano())
}

// Close detaches and unloads the program. Run must have returned, and all routers must be closed.
func (r *Relay) Close() (err error) {
	for _, attach := range r.attached {
		if l, failed := attach(); failed == nil {
			err = errors.Join(err, l.Close())
		}
	}
	for i := range r.opened {
		err = errors.Join(err, r.opened[len(r.opened)-1-i]())
	}
	r.attached, r.opened = nil, nil
	return err
}

// attach makes sure that the program sees the packets that arrive on an interface. The programs of several nodes can be
// attached to the same interface.
func (r *Relay) attach(ifindex int) error {
	r.mu.Lock()
	attach := r.attached[ifindex]
	if attach == nil {
		attach = sync.OnceValues(func() (link.Link, error) {
			return link.AttachTCX(link.TCXOptions{Interface: ifindex, Program: r.program, Attach: ebpf.AttachTCXIngress})
		})
		r.attached[ifindex] = attach
	}
	r.mu.Unlock()
	_, err := attach()
	return err
}

// allocate reserves two consecutive slots in the kernel relay and returns the index of the first. It returns ErrFull if
// none are free.
func (r *Relay) allocate() (uint32, error) {
	r.mu.Lock()
	n := len(r.free)
	if n == 0 {
		r.mu.Unlock()
		return 0, ErrFull
	}
	first := r.free[0]
	r.free = r.free[1:]
	r.mu.Unlock()
	if n == MaxSessions {
		select {
		case r.wake <- struct{}{}:
		default:
		}
	}
	return first, nil
}

// release frees the two eBPF map entries of a session, one for each direction. They go to the end of the free list,
// because the eBPF program may still be using them to forward a packet.
func (r *Relay) release(first uint32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free = append(r.free, first)
}
