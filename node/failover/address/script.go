package address

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"time"
)

// maxOutput is what an error shows of a script's output.
const maxOutput = 512

// killDelay is how long a script's children may keep its output open after it was
// killed.
const killDelay = 100 * time.Millisecond

// script moves addresses by an operator's program: a cloud's API, a BGP
// announcement. It has to be idempotent, since a node repeats itself.
type script struct{ way func(netip.Addr) Way }

func (s *script) Add(ctx context.Context, ip netip.Addr, _ bool) error { return s.run(ctx, "add", ip) }

func (s *script) Keep(ctx context.Context, _ netip.Addr) error {
	<-ctx.Done()
	return nil
}

// Yield lets the new owner's "add" come first. The "del" behind it concerns this host
// alone: without it a route that is announced here would go on attracting calls. One that
// has begun is not broken off: what it has started elsewhere would go on.
func (s *script) Yield(ctx context.Context, ip netip.Addr) error {
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(yieldTime):
	}
	return s.run(context.WithoutCancel(ctx), "del", ip)
}

func (s *script) Remove(ctx context.Context, ip netip.Addr) error { return s.run(ctx, "del", ip) }

func (s *script) run(ctx context.Context, verb string, ip netip.Addr) error {
	w := s.way(ip)
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, w.Script, verb, ip.String())
	cmd.WaitDelay = killDelay
	out, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("hook %s %s %s: not done within %v", w.Script, verb, ip, w.Timeout)
	}
	out = bytes.TrimSpace(out[:min(len(out), maxOutput)])
	return fmt.Errorf("hook %s %s %s: %w: %s", w.Script, verb, ip, err, out)
}
