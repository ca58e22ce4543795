package sip

import (
	"errors"
	"net"
	"time"
)

// Nobody retransmits a message over TCP, TLS or WebSocket. A shard therefore holds such a message while it may not be
// sent, instead of dropping it like a datagram.

const (
	// maxHeld limits the messages that a shard holds. Datagrams may use only half of this number.
	maxHeld = 4096
	// holdFor is how long a message is held. Its transaction has timed out at the peer by then.
	holdFor = 64 * DefaultT1
	// holdPoll is how often a shard checks whether it may send the messages that it holds.
	holdPoll = 10 * time.Millisecond
	// settleFor is how long after the arrival of the address a failed connection attempt is repeated, because routers may
	// still send the peer's packets to the former host.
	settleFor = 10 * time.Second
)

var errHeld = errors.New("this node was not allowed to send the message")

// heldMessage is an outgoing message that waits for [Config.Permit] or for the arrival of the address.
type heldMessage struct {
	outgoing
	from, until time.Time // the period in which the message may be sent
}

// absent reports whether the address has yet to arrive on this host.
func (e *Endpoint) absent() bool { return e.cfg.Absent != nil && e.cfg.Absent() }

// settling reports whether the address has arrived less than settleFor ago.
func (s *shard) settling(now time.Time) bool {
	return s.e.cfg.Absent != nil && now.Sub(s.arrived) < settleFor
}

// withhold holds or drops a message that may not be sent now.
func (s *shard) withhold(out outgoing) {
	switch stream := out.dest.Transport.Stream(); {
	case stream && out.method == INVITE && out.client == nil: // relayed; its sender repeats it while it wants the call
		s.e.stats.DroppedPermit.Add(1)
	case stream && out.status != 100, !stream && s.e.absent() && len(s.held) < maxHeld/2:
		s.blocked = true
		s.hold(out, 0)
	default:
		s.e.stats.DroppedPermit.Add(1)
	}
}

// hold keeps a message for at least the given delay. The timers of a request stand still meanwhile, so that the peer is
// not blamed for our own delay.
func (s *shard) hold(out outgoing, delay time.Duration) {
	if len(s.held) >= maxHeld {
		s.e.dropped(LimitSendQueue, out.dest.Addr.Addr())
		return
	}
	now := time.Now()
	if s.held = append(s.held, heldMessage{out, now.Add(delay), now.Add(holdFor)}); len(s.held) == 1 {
		s.set(&s.heldTimer, now.Add(holdPoll), time.Time{})
	}
	if tx := out.client; tx != nil && tx.state == clientCalling {
		s.set(&tx.timer, time.Time{}, time.Time{})
	}
}

// release sends the held messages that may now be sent, in their original order.
func (s *shard) release(now time.Time) {
	if s.e.absent() {
		s.arrived = now
	}
	waiting := s.held[:0]
	for _, m := range s.held {
		switch tx := m.client; {
		case tx != nil && tx.state != clientCalling: // the peer has responded to an earlier copy
		case now.After(m.until), tx != nil && tx.canceled && !tx.left:
			s.e.stats.DroppedPermit.Add(1)
			if tx != nil {
				tx.fallback = nil
				s.failed = append(s.failed, failure{tx.failed, errHeld})
			}
		case now.Before(m.from) || !s.e.allowed(m.status, m.hangup),
			m.status == 503 && !s.e.allowed(0, false): // without a lease, another node may have dialled the call by now
			waiting = append(waiting, m)
		default:
			if tx != nil {
				tx.startTimers(now)
			}
			s.write(m.packet, m.fail)
		}
	}
	clear(s.held[len(waiting):])
	if s.held = waiting; len(waiting) > 0 {
		s.set(&s.heldTimer, now.Add(holdPoll), time.Time{})
	}
}

// sendFinal sends a final response that no timer retransmits. Shortly after a move, it tries again until the peer has
// reconnected or accepts a connection.
func (s *shard) sendFinal(out packet) {
	var again func(error)
	again = func(error) {
		if s.settling(time.Now()) && s.e.known(out.dest.Addr.Addr()) {
			s.hold(outgoing{out, again}, s.e.cfg.T1)
		}
	}
	s.send(out, again)
}

// isTimeout reports whether a network operation has failed because the peer did not respond.
func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}
