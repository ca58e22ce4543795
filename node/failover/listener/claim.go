package listener

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"tandem/fsm/members"
	"tandem/node/failover/address"
	"tandem/node/host/retry"
)

const (
	// claimAgain is the delay before an address is claimed again, if the attempt costs only a few Ethernet frames.
	claimAgain = 100 * time.Millisecond
	// The delay after any other failed claim doubles from firstBackoff to lastBackoff.
	firstBackoff = time.Second
	lastBackoff  = 16 * time.Second

	// mediaWait is how long RTP may take to show that an address works although its move has failed.
	mediaWait = 100 * time.Millisecond

	// yieldTimeout is the longest time for which a former owner waits for the verification of a hand-over.
	yieldTimeout = 30 * time.Second
	// removeTimeout is the timeout for removing an address from this host.
	removeTimeout = 10 * time.Second
)

// errReturned ends the release of an address that has come back to this node.
var errReturned = errors.New("the address has returned")

// ClaimOf converts the replicated record of a service address for an [address.Mover].
func ClaimOf(a members.Address) address.Claim {
	public, _ := netip.ParseAddr(a.Public) // invalid if the address has no public address
	return address.Claim{IP: netip.MustParseAddr(a.IP), Public: public, Epoch: uint64(a.Epoch)}
}

// Reached reports whether the traffic of the address is known to reach this host.
func (l *Listener) Reached() bool { return l.reached.Load() }

// arrivedAt returns when the move to this host was verified, or the zero time if it has not been.
func (l *Listener) arrivedAt() time.Time {
	if at := l.arrived.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// claim adds the service address to this host and keeps it there until ctx is done. It does not remove the address when
// it returns. If another node has handed the address over, claim first waits until this node has taken over the calls
// on the address. Until then, the other node keeps relaying their media. If H.323 gateways exist, claim also waits for
// the takeover of the calls, because this host would reset any TCP connection that is not restored yet.
func (l *Listener) claim(ctx context.Context) {
	l.inherit()
	if (l.Handed || l.cfg.H323.enabled()) && l.callsOpen(ctx) != nil {
		return
	}
	c, backoff := ClaimOf(l.Address), retry.Doubling(firstBackoff, lastBackoff)
	c.Handed = l.Handed
	for ctx.Err() == nil {
		pause := claimAgain
		err := l.take(ctx, c)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			c.Handed = false
			backoff.Reset()
			err = l.keep(ctx, c)
		case errors.Is(err, address.ErrNoLease), errors.Is(err, address.ErrConflict): // no other node would do better
			l.present.Store(l.present.Load() && l.onHost())
		case l.Address.Move == members.MoveNetlink:
			l.present.Store(errors.Is(err, address.ErrElsewhere)) // peers on this Ethernet do not need the router
			l.fail(err)
		default:
			l.present.Store(l.onHost()) // the traffic may arrive all the same, for example after a restart
			if l.present.Load() && !l.stranded.Load() {
				time.Sleep(mediaWait)
			}
			l.fail(err)
			pause = backoff.Next()
		}
		if ctx.Err() == nil && l.absence.Swap(err.Error()) != err.Error() {
			l.cfg.Logger.Warn("service address is not on this host yet", "ip", l.IP, "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// Stranded reports whether an attempt to move the address to this host has failed, and none has succeeded since.
func (l *Listener) Stranded() bool { return l.stranded.Load() }

// Relaying reports whether the listener has relayed media recently, which shows that the address's traffic reaches this
// host. It samples a counter, so one goroutine must call it regularly.
func (l *Listener) Relaying() bool {
	const recently = 2 * time.Second
	if packets := l.relay.Totals().Packets; packets != l.relayed {
		l.relayed, l.relayedAt = packets, time.Now()
	}
	l.relaying.Store(time.Since(l.relayedAt) < recently)
	return l.relaying.Load()
}

func (l *Listener) fail(err error) {
	l.stranded.Store(true)
	l.cfg.Failed(l.IP, err)
}

// take moves the address to this host, unless another node may own it by now (RULES.md, rule 20).
func (l *Listener) take(ctx context.Context, c address.Claim) error {
	if !l.cfg.Leased() || l.Intake() == TakesNothing {
		return address.ErrNoLease
	}
	if err := address.Take(ctx, l.mover, c); err != nil && !l.reached.Load() { // an undone move has left the address here
		return err
	}
	return nil
}

// keep maintains an address that has arrived. It returns nil when ctx ends, or the reason why the address was lost.
func (l *Listener) keep(ctx context.Context, c address.Claim) error {
	l.stranded.Store(false)
	l.late.Store(!l.present.Load() && !l.cfg.Leased())
	l.setReached(true)
	err := l.mover.Keep(ctx, c)
	l.setReached(err == nil)
	return err
}

func (l *Listener) setReached(to bool) {
	if !l.reached.Swap(to) && to {
		l.arrived.Store(new(time.Now()))
	}
	l.present.Store(to)
}

// inherit waits until the earlier listeners of this address have finished with it, so that none of them removes it after
// this listener has added it. If the address has never left this host, it can be used at once.
func (l *Listener) inherit() {
	for _, old := range l.former {
		<-old.gone
		if old.reached.Swap(false) {
			l.setReached(true)
		}
	}
	l.former = nil
}

// release removes the address from this host. After a hand-over, it first waits until the new owner has verified the
// move, and leaves the address in place if ctx ends with errReturned meanwhile.
func (l *Listener) release(ctx context.Context, handed bool) {
	l.claims.Wait()
	if handed && (l.reached.Load() || l.stranded.Load() && l.relaying.Load()) {
		yielding, cancel := context.WithTimeout(ctx, yieldTimeout)
		go func() {
			defer cancel()
			l.awaitArrival(yielding)
		}()
		l.mover.Yield(yielding, l.IP)
		if cancel(); errors.Is(context.Cause(ctx), errReturned) {
			return
		}
	}
	l.reached.Store(false)
	ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	if err := l.mover.Remove(ctx, l.IP); err != nil {
		l.cfg.Logger.Warn("removing a service address from this host failed", "ip", l.IP, "err", err)
	}
}

// awaitArrival waits until the address's new owner has verified the move, the listener has stopped, or ctx ends.
func (l *Listener) awaitArrival(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.done:
			return
		case <-time.After(listenerPoll):
		}
		if l.cfg.Arrived(ctx, l.IP) {
			return
		}
	}
}
