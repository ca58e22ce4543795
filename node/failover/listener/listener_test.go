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
)

// slowHook takes two seconds to take an address away.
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

func (h *slowHook) Add(context.Context, netip.Addr, bool) error { return h.note("add") }

func (h *slowHook) Remove(context.Context, netip.Addr) error {
	time.Sleep(2 * time.Second)
	return h.note("del")
}

// An address that comes back while a hook still takes it away is on this host in the
// end: nobody would add it a second time.
func TestAddressBackDuringItsHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hook, ip := &slowHook{}, netip.MustParseAddr("203.0.113.20")
		old := &Listener{
			IP: ip, mover: hook, cfg: &Config{Logger: slog.New(slog.DiscardHandler)}, gone: make(chan struct{}),
			unclaim: func() {}, end: func() {},
		}
		old.leave(false, func() {})
		again := &Listener{former: []*Listener{old}}
		if !again.vacated(t.Context()) {
			t.Fatal("not vacated")
		}
		if err := hook.Add(t.Context(), ip, false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if want := []string{"del", "add"}; !slices.Equal(hook.done, want) {
			t.Errorf("the hook did %q, want %q", hook.done, want)
		}
	})
}
