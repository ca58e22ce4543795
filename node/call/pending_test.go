package call

import (
	"net/netip"
	"testing"
)

// TestHeldIsBounded checks that the total of pending INVITEs stays within its limit and that each source gets a share.
func TestHeldIsBounded(t *testing.T) {
	var h pending
	for round := range maxPending {
		for n := range 300 {
			src := netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)})
			if h.room(src) {
				h.add(src, 1)
			}
			if round == 0 && h.by[src] != 1 {
				t.Fatalf("source %d finds no room", n)
			}
		}
		if h.all() > maxPending {
			t.Fatalf("%d wait", h.all())
		}
	}
	for src, n := range h.by {
		h.add(src, -n)
	}
	if h.all() != 0 || len(h.by) != 0 {
		t.Errorf("%d of %d sources are left", h.all(), len(h.by))
	}
}
