package pace

import (
	"net/netip"
	"testing"
)

// TestHeldIsBounded checks that the total of pending INVITEs stays within its limit and that each source gets a share.
func TestHeldIsBounded(t *testing.T) {
	var h Pending
	for round := range MaxPending {
		for n := range 300 {
			src := netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)})
			if h.HasCapacity(src) {
				h.Add(src, 1)
			}
			if round == 0 && h.by[src] != 1 {
				t.Fatalf("source %d finds no room", n)
			}
		}
		if h.All() > MaxPending {
			t.Fatalf("%d wait", h.All())
		}
	}
	for src, n := range h.by {
		h.Add(src, -n)
	}
	if h.All() != 0 || len(h.by) != 0 {
		t.Errorf("%d of %d sources are left", h.All(), len(h.by))
	}
}
