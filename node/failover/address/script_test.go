package address_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/node/failover/address"
)

// hook writes a script and returns its mover.
func hook(t *testing.T, text string, timeout time.Duration) address.Mover {
	t.Helper()
	path := filepath.Join(t.TempDir(), "hook")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text), 0o755); err != nil {
		t.Fatal(err)
	}
	m, err := address.New(address.Config{Way: address.Way{Script: path, Timeout: timeout}})(address.Hook)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestHookIsAnnouncedVerbAndAddress(t *testing.T) {
	reported := filepath.Join(t.TempDir(), "told")
	m := hook(t, "echo $1 $2 >> "+reported, 0)
	ctx, c := context.Background(), address.Claim{IP: netip.MustParseAddr("203.0.113.20")}
	if err := errors.Join(m.Check(ctx, c), address.Take(ctx, m, c), m.Remove(ctx, c.IP)); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(reported)
	if err != nil {
		t.Fatal(err)
	}
	if want := "check 203.0.113.20\nadd 203.0.113.20\nverify 203.0.113.20\ndel 203.0.113.20\n"; string(got) != want {
		t.Errorf("the hook was told %q, want %q", got, want)
	}
}

func TestHookExitStatuses(t *testing.T) {
	c := address.Claim{IP: netip.MustParseAddr("203.0.113.20")}
	for status, want := range []struct{ ready, here, known bool }{{true, true, true}, {}, {true, true, true}, {known: true}} {
		m := hook(t, fmt.Sprint("exit ", status), 0)
		here, err := m.Verify(t.Context(), c)
		if check := m.Check(t.Context(), c); (check == nil) != want.ready || here != want.here || (err == nil) != want.known {
			t.Errorf("status %d: check returns %v, and verify %v, %v; want %+v", status, check, here, err, want)
		}
	}
}

func TestHookThatFailsOrHangsIsAnError(t *testing.T) {
	ctx, ip := context.Background(), netip.MustParseAddr("203.0.113.20")
	err := hook(t, "echo no such route; exit 3", 0).Add(ctx, address.Claim{IP: ip})
	if err == nil || !strings.Contains(err.Error(), "no such route") {
		t.Errorf("error %v does not show what the hook said", err)
	}
	start := time.Now()
	err = hook(t, "sleep 60", 50*time.Millisecond).Add(ctx, address.Claim{IP: ip})
	if err == nil || !strings.Contains(err.Error(), "timed out after 50ms") {
		t.Errorf("a hook that hangs: %v", err)
	}
	if took := time.Since(start); took > 5*time.Second {
		t.Errorf("a hook that hangs was waited for %v", took)
	}
}

func TestKindsNeedTheirConfiguration(t *testing.T) {
	movers := address.New(address.Config{})
	for _, kind := range []string{address.Hook, "carrier pigeon"} {
		if _, err := movers(kind); err == nil {
			t.Errorf("%s: no error", kind)
		}
	}
	for _, kind := range []string{"", address.Netlink, address.Bind, address.Reinvite} {
		if _, err := movers(kind); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}
