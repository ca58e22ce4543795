package listener

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/node/failover/address"
	"tandem/sip/h323"
)

// slowHook takes two seconds to remove an address.
type slowHook struct {
	address.Mover
	mu   sync.Mutex // guards done
	done []string
}

func (h *slowHook) note(verb string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.done = append(h.done, verb)
	return nil
}

func (h *slowHook) Add(context.Context, address.Claim) error { return h.note("add") }

func (h *slowHook) Remove(context.Context, netip.Addr) error {
	time.Sleep(2 * time.Second)
	return h.note("del")
}

// If an address returns while a hook is still removing it, the address must end up on this host. Nothing would add it a
// second time.
func TestAddressBackDuringItsHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hook, ip := &slowHook{}, netip.MustParseAddr("203.0.113.20")
		old := &Listener{
			IP: ip, mover: hook, cfg: &Config{Logger: slog.New(slog.DiscardHandler)}, gone: make(chan struct{}),
			unclaim: func() {}, end: func() {}, h323: new(h323.Adapter),
		}
		old.leave(false, func() {})
		again := &Listener{former: []*Listener{old}}
		again.inherit()
		if err := hook.Add(t.Context(), address.Claim{IP: ip}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if want := []string{"del", "add"}; !slices.Equal(hook.done, want) {
			t.Errorf("the hook did %q, want %q", hook.done, want)
		}
	})
}
