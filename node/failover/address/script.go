package address

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"time"
)

// maxOutput is the maximum number of bytes of a script's output that an error includes.
const maxOutput = 512

// killDelay is how long the child processes of a killed script may keep its output open.
const killDelay = 100 * time.Millisecond

// The exit statuses of a hook that are not failures.
const (
	exitUnsupported = 2 // the hook does not implement check or verify
	exitElsewhere   = 3 // verify: the traffic does not reach this host
)

// script is the Driver that runs a program provided by the operator, for example to call a cloud API or to announce a
// BGP route. The program must be idempotent, because a node may repeat an operation.
type script struct{ way func(netip.Addr) Way }

func (s *script) Check(ctx context.Context, c Claim) error {
	if err := s.run(ctx, "check", c.IP); !exited(err, exitUnsupported) {
		return err
	}
	return nil
}

func (s *script) Add(ctx context.Context, c Claim) error { return s.run(ctx, "add", c.IP) }

func (s *script) Verify(ctx context.Context, c Claim) (bool, error) {
	switch err := s.run(ctx, "verify", c.IP); {
	case err == nil || exited(err, exitUnsupported):
		return true, nil
	case exited(err, exitElsewhere):
		return false, nil
	default:
		return false, err
	}
}

func exited(err error, status int) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && exit.ExitCode() == status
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
