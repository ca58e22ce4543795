package address

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"tandem/node/host/retry"
)

// ErrElsewhere means that the network does not send the traffic of an address to this host.
var ErrElsewhere = errors.New("the network does not send the address's traffic to this host")

// DriverTimeout limits each operation of the drivers in [Config].Drivers.
const DriverTimeout = 10 * time.Second

// DriverPatience is how long a driver repeats a request that a cloud has rejected temporarily.
const DriverPatience = DriverTimeout / 2

const (
	// arrivalTimeout is how long the network may take to carry out a move that it has accepted.
	arrivalTimeout = 10 * time.Second
	// neighbourTimeout replaces arrivalTimeout on an Ethernet, where a move takes one frame.
	neighbourTimeout = 500 * time.Millisecond
	// unverifiedAfter is the time after which an accepted move counts as done if the network cannot say where the traffic goes.
	// Undoing the move would be worse: the former owner could not get the address back either.
	unverifiedAfter = 2 * time.Second
	// The pause between two verifications of a move doubles from firstPoll to lastPoll.
	firstPoll = 20 * time.Millisecond
	lastPoll  = 320 * time.Millisecond

	// An operation of a former owner can complete after the new owner's operation. The owner therefore verifies its
	// address every earlyAudit during the first lateOperations, and then every lateAudit, because clouds limit requests.
	lateOperations = 30 * time.Second
	earlyAudit     = time.Second
	lateAudit      = 10 * time.Second
)

// Take adds an address to this host, and waits until its traffic arrives here. It returns [ErrElsewhere] if the network
// has accepted the move but has not carried it out within 10 s, or 0.5 s on an Ethernet.
func Take(ctx context.Context, d Driver, c Claim) error {
	if err := d.Add(ctx, c); err != nil {
		return err
	}
	accepted, timeout := time.Now(), arrivalTimeout
	if _, ethernet := d.(*link); ethernet {
		timeout = neighbourTimeout
	}
	for pauses := retry.Doubling(firstPoll, lastPoll); ; {
		switch here, err := d.Verify(ctx, c); {
		case ctx.Err() != nil:
		case errors.Is(err, ErrNoLease):
			return err
		case err == nil && here, err != nil && time.Since(accepted) >= unverifiedAfter:
			return nil
		case time.Since(accepted) >= timeout:
			return ErrElsewhere
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pauses.Next()):
		}
	}
}

// routed is the Mover for networks in which a host cannot hear the claims of other hosts, and has to ask instead.
type routed struct {
	Driver
	cfg *Config
}

// Keep implements Mover. An unknown answer changes nothing, because the outage of a cloud's API does not affect traffic.
func (r routed) Keep(ctx context.Context, c Claim) error {
	for began := time.Now(); ; {
		pause := lateAudit
		if time.Since(began) < lateOperations {
			pause = earlyAudit
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
		switch here, err := r.Verify(ctx, c); {
		case ctx.Err() != nil:
		case err != nil:
			r.cfg.Logger.Warn("verifying a service address failed", "ip", c.IP, "err", err)
		case !here:
			return ErrElsewhere
		}
	}
}

// Yield implements Mover.
func (routed) Yield(ctx context.Context, _ netip.Addr) { <-ctx.Done() }

// timed applies DriverTimeout to the operations of a Driver.
type timed struct{ d Driver }

func (t timed) Check(ctx context.Context, c Claim) error {
	ctx, cancel := context.WithTimeout(ctx, DriverTimeout)
	defer cancel()
	return t.d.Check(ctx, c)
}

func (t timed) Add(ctx context.Context, c Claim) error {
	ctx, cancel := context.WithTimeout(ctx, DriverTimeout)
	defer cancel()
	return t.d.Add(ctx, c)
}

func (t timed) Verify(ctx context.Context, c Claim) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, DriverTimeout)
	defer cancel()
	return t.d.Verify(ctx, c)
}

func (t timed) Remove(ctx context.Context, ip netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, DriverTimeout)
	defer cancel()
	return t.d.Remove(ctx, ip)
}
