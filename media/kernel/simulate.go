//go:build e2e

package kernel

import (
	"time"

	"github.com/cilium/ebpf"
)

// Simulate creates a kernel relay for tests with a simulated network and virtual time. The kernel runs the real eBPF
// program, but only on the Ethernet frames that the test passes to Receive.
func Simulate(tos uint8) (*Relay, error) { return load(tos, true) }

// Receive passes an Ethernet frame to the eBPF program of a simulated relay, and reports whether the program forwarded
// it. The program changes the frame in place.
func (r *Relay) Receive(frame []byte) (forwarded bool, err error) {
	r.control.now.Store(time.Now().UnixNano())
	result, err := r.program.Run(&ebpf.RunOptions{Data: frame, DataOut: frame})
	return result == resultDeliver && err == nil, err
}
