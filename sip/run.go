package sip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"tandem/chaos/contain"
)

// packet is an encoded outgoing message.
type packet struct {
	raw    []byte
	dest   Peer
	flow   flow   // the preferred connection, for a stream transport
	status int    // status code of a response; 0 for a request
	method Method // method of a request
	hangup bool   // see Config.Permit
	shed   bool   // a rejection because of overload

	client  *ClientTx // the transaction of a request; may be nil
	request *Message  // the request of a response; see Endpoint.Unanswered
}

// flow selects the connection on which to send, by remote address and connection ID. ID 0 means any connection to that
// address.
type flow struct {
	addr netip.AddrPort
	conn Conn
}

// Run serves the endpoint until ctx ends or a socket fails. It closes the sockets and returns after all its goroutines
// have stopped.
func (e *Endpoint) Run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var wg sync.WaitGroup
	for _, s := range e.shards {
		wg.Go(func() { s.run(ctx) })
	}
	if e.cfg.Packet != nil {
		wg.Go(func() { stop(e.readPackets(ctx)) })
		wg.Go(func() {
			<-ctx.Done()
			e.cfg.Packet.Close()
		})
	}
	listeners := e.listeners()
	for transport, listener := range listeners {
		wg.Go(func() { stop(e.streams.accept(ctx, listener, transport)) })
	}
	wg.Go(func() { e.streams.run(ctx) })
	<-ctx.Done()
	for _, listener := range listeners {
		listener.Close()
	}
	wg.Wait()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// listeners returns the configured listeners by transport.
func (e *Endpoint) listeners() map[Transport]net.Listener {
	all := map[Transport]net.Listener{
		TCP: e.cfg.Listener, TLS: e.cfg.TLS.Listener, e.cfg.WebSocket.transport(): e.cfg.WebSocket.Listener,
	}
	for transport, listener := range all {
		if listener == nil {
			delete(all, transport)
		}
	}
	return all
}

// dials reports whether the endpoint can open outbound connections for a transport.
func (e *Endpoint) dials(t Transport) bool {
	return e.cfg.Dial != nil && (t == TCP || t == TLS && e.cfg.TLS.Client != nil)
}

func (e *Endpoint) allowed(status int, hangup bool) bool {
	return e.cfg.Permit == nil || e.cfg.Permit(status, hangup)
}

// permitted is like allowed, and counts a message that may not be sent as dropped.
func (e *Endpoint) permitted(status int, hangup bool) bool {
	if e.allowed(status, hangup) {
		return true
	}
	e.stats.DroppedPermit.Add(1)
	return false
}

// trace traces an outgoing message. It is called before the write, so that the trace cannot show a response before its
// request.
func (e *Endpoint) trace(out packet) {
	if e.cfg.Trace != nil && out.dest.Transport != H323 && !out.shed {
		e.cfg.Trace(true, out.dest, out.raw)
	}
}

// transmit sends one message from any goroutine. Shards use [shard.send] instead, which batches datagrams. A failure is
// only counted.
func (e *Endpoint) transmit(out packet) {
	if !e.allowed(out.status, out.hangup) {
		withheld := out
		if !e.shards[0].queue.push(event{out: &withheld}, packetBound) {
			e.dropped(LimitSendQueue, out.dest.Addr.Addr())
		}
		return
	}
	e.trace(out)
	var err error
	if out.dest.Transport == UDP {
		err = writePacket(e.socket(out.flow.conn), e.datagram(out), out.dest.Addr)
	} else {
		err = e.queue(out, nil)
	}
	e.sent(out, err)
}

// queue hands a message that is not a UDP datagram to its connection, or to Config.H323.
func (e *Endpoint) queue(out packet, fail func(error)) error {
	switch {
	case out.dest.Transport != H323:
		return e.streams.send(out, fail)
	case e.cfg.H323 == nil:
		return errConnNone
	}
	e.cfg.H323(out.dest.Addr, out.raw)
	return nil
}

// sent counts a sent message or a send error.
func (e *Endpoint) sent(out packet, err error) {
	if err != nil {
		e.stats.SendErrors.Add(1)
		e.log.Debug("sending a message failed", "peer", out.dest, "err", err)
		return
	}
	switch {
	case out.status != 0:
		e.stats.ResponsesOut[out.status/100].Add(1)
	default:
		e.stats.RequestsOut.add(out.method)
	}
}

// outgoing is a datagram in a shard's batch.
type outgoing struct {
	packet
	fail func(error) // called with the socket's error; may be nil
}

// send sends one message. A datagram is added to the shard's batch, which is written after the current event. If
// sending fails, the given callback, which may be nil, runs on the shard's goroutine. On a stream transport, the error
// may be reported much later.
func (s *shard) send(out packet, fail func(error)) {
	if !s.e.allowed(out.status, out.hangup) {
		s.withhold(outgoing{out, fail})
		return
	}
	if s.blocked && s.e.allowed(0, false) {
		s.blocked = false
		s.release(time.Now()) // this message must not overtake the held messages
	}
	s.write(out, fail)
}

// write sends a message that [Config.Permit] has allowed.
func (s *shard) write(out packet, fail func(error)) {
	if out.client != nil {
		out.client.left, out.client = true, nil
	}
	if out.flow.conn.Port(out.dest.Transport) != 0 { // the batch is written to the endpoint's own socket
		s.e.transmit(out)
		return
	}
	s.e.trace(out)
	if out.dest.Transport == UDP {
		out.raw = s.e.datagram(out)
		s.out = append(s.out, outgoing{out, fail})
		if len(s.out) >= batchSize {
			s.flush()
		}
		return
	}
	later := fail
	if fail != nil {
		later = func(err error) {
			// If the shard's queue is full, the error is not delivered, and the transaction times out instead.
			_ = s.command(func(time.Time) { fail(err) })
		}
	}
	err := s.e.queue(out, later)
	s.e.sent(out, err)
	if err != nil && fail != nil {
		s.failed = append(s.failed, failure{fail, fmt.Errorf("%s: %w", out.dest, err)})
	}
}

// failure is a send error whose callback has not run yet.
type failure struct {
	fail func(error)
	err  error
}

// flush sends the queued datagrams and records which of them failed. It does not run the failure callbacks, because a
// callback may itself send a datagram. [shard.tell] runs the callbacks later, before the next event is handled.
func (s *shard) flush() {
	for len(s.out) > 0 {
		batch := s.out
		n, err := s.writer.write(batch)
		for _, out := range batch[:n] {
			s.e.sent(out.packet, nil)
		}
		if err != nil && n < len(batch) {
			bad := batch[n]
			s.e.sent(bad.packet, err)
			if bad.fail != nil {
				s.failed = append(s.failed, failure{bad.fail, err})
			}
			n++
		}
		rest := copy(batch, batch[n:])
		clear(batch[rest:])
		s.out = batch[:rest]
	}
}

// tell runs the callbacks of failed sends, in order. A callback may send again, which may fail again.
func (s *shard) tell() {
	for len(s.failed) > 0 {
		f := s.failed[0]
		s.failed = s.failed[1:]
		_ = contain.Do(s.e.log, "SIP transaction", func() { f.fail(f.err) })
		s.flush()
	}
	s.failed = nil
}

// wait sleeps for d or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
