package listener

import (
	"bytes"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tandem/sip"
)

const (
	// MaxBacklog limits the received messages that wait on a node, and maxBacklogBytes limits their size. Datagrams and
	// unknown sources may use only half of each limit, so they cannot displace what a trunk sends only once.
	MaxBacklog      = 16384
	maxBacklogBytes = 16 << 20
	// maxBatchBytes is the size at which a batch for another node is complete.
	maxBatchBytes = 256 << 10
	// backlogPoll is the pause between two attempts to deliver the waiting messages.
	backlogPoll = 10 * time.Millisecond
)

// Waiting is a received SIP message that cannot be handled yet, or not on this node (RULES.md, rule 21).
type Waiting struct {
	sip.Message
	noted *Listener // the listener whose cancelFirst has seen the message
}

// expired reports whether the sender has retransmitted the message or, on a connection, has given up by now.
func (w *Waiting) expired(now time.Time) bool {
	if w.Source.Transport.Stream() {
		return now.Sub(w.Since) > 64*sip.DefaultT1
	}
	return now.Sub(w.Since) > sip.DefaultT2
}

// BacklogStats counts the messages that have left the backlog, or did not fit into it.
type BacklogStats struct {
	Delivered uint64 // handled on this node
	Passed    uint64 // passed to the owner of their address
	Expired   uint64
	Full      uint64
}

// backlog holds the waiting messages of all addresses of a node. It outlives the listeners that have received them.
type backlog struct {
	wake chan struct{} // capacity 1

	mu           sync.Mutex // guards the fields below
	waiting      map[netip.Addr][]Waiting
	count, bytes int
	stats        BacklogStats
}

// add appends a message. It returns false if the backlog is full.
func (b *backlog) add(ip netip.Addr, w Waiting, known bool) bool {
	divisor := 2
	if known && w.Source.Transport.Stream() {
		divisor = 1
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.count >= MaxBacklog/divisor || b.bytes+len(w.Raw) > maxBacklogBytes/divisor {
		b.stats.Full++
		return false
	}
	w.Raw = bytes.Clone(w.Raw)
	b.waiting[ip] = append(b.waiting[ip], w)
	b.count, b.bytes = b.count+1, b.bytes+len(w.Raw)
	select {
	case b.wake <- struct{}{}:
	default:
	}
	return true
}

// keepsOrder reports whether messages are waiting, and there is room for another message behind them.
func (b *backlog) keepsOrder() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.count > 0 && b.count < MaxBacklog/2 && b.bytes+sip.MaxMessage <= maxBacklogBytes/2
}

// take removes all messages. They count towards the limits until done is called.
func (b *backlog) take() map[netip.Addr][]Waiting {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := b.waiting
	b.waiting = map[netip.Addr][]Waiting{}
	return all
}

// putBack returns messages to the front of the backlog.
func (b *backlog) putBack(ip netip.Addr, rest []Waiting) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting[ip] = append(rest, b.waiting[ip]...)
}

// done frees the room of messages, and adds them to a counter in b.stats.
func (b *backlog) done(counter *uint64, all ...Waiting) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, w := range all {
		b.count, b.bytes = b.count-1, b.bytes-len(w.Raw)
		*counter++
	}
}

// takes reports whether the listener handles a message now. An INVITE also waits until the address has arrived, because
// it could be neither answered nor forwarded. A node that is out of service takes only hang-ups and INVITEs, and rejects
// the INVITEs.
func (l *Listener) takes(m sip.Message) bool {
	raw := m.Raw
	switch intake := l.Intake(); {
	case intake == TakesNothing:
		return false
	case bytes.HasPrefix(raw, []byte("INVITE ")):
		return intake == TakesAll && l.CanSend() && l.mayReject(m.Source.Transport)
	case isCancel(raw) && (intake != TakesAll || !l.CanSend()):
		return false // it must not overtake its INVITE
	case !l.CanSend() && bytes.HasPrefix(raw, []byte("SIP/2.0 2")) && bytes.Contains(raw, []byte(" INVITE\r\n")):
		return false // the answer would start the charge, although the caller cannot be connected yet
	}
	return l.cfg.Serving() || isBye(raw) || bytes.HasPrefix(raw, []byte("SIP/2.0 ")) && bytes.Contains(raw, []byte(" BYE\r\n"))
}

// mayReject is false from the arrival of the address at a node without a lease until the lease returns. The address's
// former host may have passed other copies of an INVITE to a newer owner, which would dial the call despite our 503.
//
// The same holds for the INVITEs that have queued up during a suspension. Blocking their 503 would not be enough,
// because its transaction would repeat it later. An INVITE on a connection has no copies, and its age is unknown, so it
// is rejected rather than passed on.
func (l *Listener) mayReject(via sip.Transport) bool {
	if l.late.Load() && l.cfg.Leased() {
		l.late.Store(false)
	}
	return !l.late.Load() && (via.Stream() || l.cfg.Serving() || l.cfg.MayReject())
}

func isCancel(raw []byte) bool { return bytes.HasPrefix(raw, []byte("CANCEL ")) }
func isBye(raw []byte) bool    { return bytes.HasPrefix(raw, []byte("BYE ")) }

// Intercept implements [sip.Config.Intercept]. It puts the messages that the listener does not take into the backlog.
// The function known reports whether a source is a gateway or an authenticated phone.
func (l *Listener) Intercept(m sip.Message, known func(netip.Addr) bool) bool {
	switch {
	case l.takes(m) && (!isCancel(m.Raw) || m.Source.Transport == sip.H323 || !l.backlog.keepsOrder()):
		return false
	case m.Source.Transport.Stream(), l.cfg.Serving() && (m.Source.Transport == sip.UDP || isBye(m.Raw)):
		if from := m.Source.Addr.Addr(); !l.backlog.add(l.IP, Waiting{Message: m}, known(from)) {
			l.Endpoint.Limited(sip.LimitReceiveQueue, from)
		}
	default: // the sender or the H.323 adapter retransmits the message
		l.Endpoint.Stats().DroppedGate.Add(1)
	}
	return true
}

// Receive accepts the messages that a former owner of an address has passed to this node. It returns false if this node
// has not opened the address.
func (s *Set) Receive(ip netip.Addr, batch []Waiting) bool {
	if s.Get(ip) == nil {
		return false
	}
	for _, w := range batch {
		s.backlog.add(ip, w, true)
	}
	return true
}

// Pass sends messages to the node that owns their address.
type Pass func(ctx context.Context, ip netip.Addr, batch []Waiting) error

// RunBacklog delivers each waiting message as soon as its listener takes it, until ctx is done. If the address has left
// this node, RunBacklog calls pass until that succeeds.
func (s *Set) RunBacklog(ctx context.Context, pass Pass) {
	b := s.backlog
	for {
		wake, retry := b.wake, (<-chan time.Time)(nil)
		all := b.take()
		for _, ip := range slices.SortedFunc(maps.Keys(all), netip.Addr.Compare) {
			if rest := s.deliver(ctx, ip, all[ip], pass); len(rest) > 0 {
				b.putBack(ip, rest)
				wake, retry = nil, time.After(backlogPoll)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-retry:
		}
	}
}

// deliver makes one attempt to deliver the messages of an address, and returns those that must wait longer.
func (s *Set) deliver(ctx context.Context, ip netip.Addr, all []Waiting, pass Pass) []Waiting {
	b, l, now := s.backlog, s.Get(ip), time.Now()
	if l != nil && l.reading.Load() && l.Intake() != TakesNothing && l.cfg.Serving() {
		all = l.cancelFirst(all)
	}
	all = slices.DeleteFunc(all, func(w Waiting) bool {
		switch {
		case w.expired(now):
			b.done(&b.stats.Expired, w)
		case l != nil && l.reading.Load() && l.takes(w.Message):
			l.Endpoint.Deliver(w.Message)
			b.done(&b.stats.Delivered, w)
		default:
			return false
		}
		return true
	})
	for l == nil && len(all) > 0 {
		n := 0
		for size := 0; n < len(all) && size < maxBatchBytes; n++ {
			size += len(all[n].Raw)
		}
		if pass(ctx, ip, all[:n]) != nil {
			break
		}
		b.done(&b.stats.Passed, all[:n]...)
		all = all[n:]
	}
	return all
}

// cancelFirst lets the waiting CANCELs take effect before any INVITE is delivered or sent, so that a cancelled call is not
// dialled. It returns the messages that still wait.
func (l *Listener) cancelFirst(all []Waiting) []Waiting {
	rest := all[:0]
	for _, w := range all {
		if w.noted != l && isCancel(w.Raw) && l.Endpoint.NoteCancel(w.Message) {
			l.Endpoint.Deliver(w.Message)
			l.backlog.done(&l.backlog.stats.Delivered, w)
			continue
		}
		w.noted = l
		rest = append(rest, w)
	}
	return rest
}

// BacklogStats returns the counters of the backlog since the process started.
func (s *Set) BacklogStats() BacklogStats {
	s.backlog.mu.Lock()
	defer s.backlog.mu.Unlock()
	return s.backlog.stats
}
