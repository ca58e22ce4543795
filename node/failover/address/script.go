package address

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"time"
)

// maxOutput is the maximum number of bytes of a script's output that an error includes.
const maxOutput = 512

// killDelay is how long the child processes of a killed script may keep its output open.
const killDelay = 100 * time.Millisecond

// script is the Mover that runs a program provided by the operator, for example to call a cloud API or to announce a
// BGP route. The program must be idempotent, because a node may repeat an operation.
type script struct{ way func(netip.Addr) Way }

func (s *script) Add(ctx context.Context, ip netip.Addr, _ bool) error { return s.run(ctx, "add", ip) }

func (s *script) Keep(ctx context.Context, _ netip.Addr) error {
	<-ctx.Done()
	return nil
}

// Yield gives up an address that is moving to another node. It waits for yieldTime, so that the new owner can add the
// address first, and then runs the script with "del". Otherwise this host might keep announcing a route to the address
// and attracting calls.
//
// Once the script has started, it is not cancelled, because its effects in other systems would continue anyway.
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
		return fmt.Errorf("hook %s %s %s: timed out after %v", w.Script, verb, ip, w.Timeout)
	}
	out = bytes.TrimSpace(out[:min(len(out), maxOutput)])
	return fmt.Errorf("hook %s %s %s: %w: %s", w.Script, verb, ip, err, out)
}
