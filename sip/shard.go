package sip

import (
	"container/heap"
	"context"
	"net/netip"
	"time"

	"tandem/chaos/contain"
)

// Limits on the length of a shard's event queue. Above packetBound, which is more than 100 ms of work, received packets
// are dropped and their senders retransmit them. Outgoing messages from call control are still queued until the length
// reaches commandBound. After that, call control gets ErrBusy.
const (
	packetBound  = 4096
	commandBound = 64 << 10
)

// maxServers limits the server transactions of a shard. Each lives for 32 s, so this allows 4,000 requests per second.
// Further requests are dropped.
const maxServers = 128 << 10

// maxSourceServers limits the server transactions per source address. A flood from one address, even a forged one,
// therefore leaves room for the requests from all other addresses.
const maxSourceServers = maxServers / 4

// event is a unit of work for a shard: a message from the network or a command.
type event struct {
	req   *Request
	res   *Response
	again *ServerTx // transaction whose request was retransmitted byte for byte
	out   *packet   // an encoded message to send
	do    func(now time.Time)
}

// shard owns the transactions and timers of a share of the Call-IDs. Only the shard's goroutine may use its fields,
// except for the queue.
type shard struct {
	e       *Endpoint
	queue   *queue[event]
	timers  timerHeap
	epoch   time.Time // the start of the grid in wakeAt
	order   uint64    // sequence number of the last timer that was set
	servers map[txKey]*ServerTx
	clients map[txKey]*ClientTx
	answers map[answerKey]*ServerTx // INVITEs answered with a 2xx
	fresh   map[sourceKey]*ServerTx // out-of-dialog requests except OPTIONS, to detect merged requests
	sources map[netip.Addr]int      // number of server transactions per peer address

	writer datagramWriter
	out    []outgoing // datagrams that wait for the next flush
	failed []failure

	held      []heldMessage
	heldTimer timer
	blocked   bool      // Config.Permit has rejected a message that may still be held
	arrived   time.Time // when the address was last seen to be absent
}

// txKey identifies a transaction (RFC 3261 sections 17.1.3 and 17.2.3). The field sentBy is empty for a client
// transaction, because we are always the sender. The RFC does not include the Call-ID in the key. We add it so that
// poorly generated branches collide less often, and so that collisions do not depend on the number of shards.
type txKey struct {
	branch, sentBy, callID string
	method                 Method
}

// answerKey identifies the dialog of a 2xx that is waiting for its ACK.
type answerKey struct{ callID, localTag string }

// sourceKey identifies a request regardless of the path that it took.
type sourceKey struct {
	callID, fromTag string
	cseq            uint32
	method          Method
}

func newShard(e *Endpoint) *shard {
	s := &shard{
		e: e, queue: newQueue[event](), epoch: time.Now(),
		servers: make(map[txKey]*ServerTx),
		clients: make(map[txKey]*ClientTx),
		answers: make(map[answerKey]*ServerTx),
		fresh:   make(map[sourceKey]*ServerTx),
		sources: make(map[netip.Addr]int),
		writer:  newWriter(e.cfg.Packet),
	}
	s.arrived, s.heldTimer = s.epoch, timer{index: -1, fire: s.release}
	return s
}

// shard returns the shard that owns a Call-ID. The hash is FNV-1a with a secret seed.
func (e *Endpoint) shard(callID string) *shard {
	h := e.seed
	for i := 0; i < len(callID); i++ {
		h = (h ^ uint64(callID[i])) * 1099511628211
	}
	return e.shards[(h>>32)%uint64(len(e.shards))]
}

// command queues a function to run on the shard's goroutine.
func (s *shard) command(do func(now time.Time)) error {
	if !s.queue.push(event{do: do}, commandBound) {
		s.e.stats.DroppedFull.Add(1)
		return ErrBusy
	}
	return nil
}

// run processes the queue and the timers alternately until ctx is done.
func (s *shard) run(ctx context.Context) {
	defer s.queue.close()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var events []event
	var armed time.Time // when the timer fires; zero after it has fired
	for {
		events = s.queue.take(events)
		now := time.Now()
		for i := range events {
			_ = contain.Do(s.e.log, "SIP transaction", func() { s.handle(events[i], now) })
			s.tell()
		}
		s.fire(now)
		s.flush()
		s.tell()
		if at := s.wakeAt(); !at.Equal(armed) { // setting a timer may wake another thread
			armed = at
			if !at.IsZero() {
				timer.Reset(time.Until(at))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-s.queue.wake:
		case <-timer.C:
			armed = time.Time{}
		}
	}
}

// A shard with more than manyTimers timers wakes up for them only at multiples of timerGrid. Nearly all of these timers
// only remove finished transactions, and waking up for each would cost more than the work itself. The delay is small
// compared with T1.
const (
	manyTimers = 256
	timerGrid  = 25 * time.Millisecond
)

// wakeAt returns when the shard must wake up for its timers, or the zero time if it has none.
func (s *shard) wakeAt() time.Time {
	if len(s.timers) == 0 {
		return time.Time{}
	}
	at := s.timers[0].at
	if len(s.timers) > manyTimers {
		at = s.epoch.Add((at.Sub(s.epoch) + timerGrid - 1).Truncate(timerGrid))
	}
	return at
}

func (s *shard) handle(ev event, now time.Time) {
	switch {
	case ev.do != nil:
		ev.do(now)
	case ev.res != nil:
		s.response(ev.res, now)
	case ev.again != nil:
		s.e.stats.RetransmitsIn.Add(1)
		ev.again.repeat()
	case ev.out != nil:
		s.send(*ev.out, nil)
	default:
		if ev.req.opensCall() {
			s.e.queued.Add(-1)
		}
		s.request(ev.req, now)
	}
}

// request passes a request to its server transaction, creating the transaction if necessary.
func (s *shard) request(req *Request, now time.Time) {
	if req.Method == ACK {
		s.ack(req, now)
		return
	}
	key := serverKey(req, req.Method)
	if tx := s.servers[key]; tx != nil {
		s.e.stats.RetransmitsIn.Add(1)
		tx.follow(req)
		tx.repeat()
		return
	}
	if len(s.servers) >= maxServers || s.sources[req.replyTo.Addr.Addr()] >= maxSourceServers {
		s.e.dropped(LimitTransactions, req.Source.Addr.Addr())
		return
	}
	if req.Method == CANCEL {
		s.cancel(req, now)
		return
	}
	if s.merged(req) {
		s.e.stats.Refused.add(482)
		if out, ok := s.e.stateless(req, 482); ok {
			s.send(out, nil)
		}
		return
	}
	if req.Method == BYE {
		// Treat the BYE as an ACK. A peer that hangs up must have received our 2xx, even if its ACK was lost.
		if tx := s.answers[answerKey{req.CallID, req.ToTag}]; tx != nil {
			tx.acked()
		}
	}
	tx := s.newServerTx(key, req)
	tx.start(req, now)
	s.e.cfg.Handler.Request(req, tx)
}

// merged reports whether the same request has already arrived by another path, because a proxy forked it, and has not
// been rejected (RFC 3261 section 8.2.2.2). A merged INVITE would start a second call and be billed twice.
func (s *shard) merged(req *Request) bool {
	if !req.fresh() {
		return false
	}
	tx := s.fresh[sourceKey{req.CallID, req.FromTag, req.CSeq, req.Method}]
	return tx != nil && (tx.state < serverCompleted || tx.state == serverAccepted)
}

// ack handles an ACK and stops the retransmission of the final response. An ACK for a 2xx is also passed to the
// handler, because RFC 3261 makes it a separate transaction. Its retransmissions are not passed on.
func (s *shard) ack(req *Request, now time.Time) {
	if tx := s.servers[serverKey(req, INVITE)]; tx != nil && tx.state != serverAccepted {
		tx.ackRefusal(now)
		return
	}
	if tx := s.answers[answerKey{req.CallID, req.ToTag}]; tx != nil && tx.cseq == req.CSeq {
		// If two ACKs come from different addresses, the first may have been forged, so the handler must see both.
		src := req.Source.Addr.Addr()
		if !tx.acked() && src == tx.ackedBy {
			s.e.stats.RetransmitsIn.Add(1)
			return
		}
		tx.ackedBy = src
	}
	s.e.cfg.Handler.Request(req, nil)
}

// cancel answers a CANCEL and tells the handler (RFC 3261 section 9.2).
func (s *shard) cancel(req *Request, now time.Time) {
	invite := s.servers[serverKey(req, INVITE)]
	if invite == nil { // respond statelessly, so that unmatched CANCELs cannot fill the transaction table
		s.e.stats.Refused.add(481)
		if out, ok := s.e.stateless(req, 481); ok {
			s.send(out, nil)
		}
		return
	}
	invite.follow(req)
	tx := s.newServerTx(serverKey(req, CANCEL), req)
	tx.start(req, now)
	res := req.Response(200, invite.tag)
	if invite.state < serverCompleted && !invite.canceled {
		invite.canceled = true
		s.e.cfg.Handler.Canceled(invite, req)
		if invite.defersCancel && req.Source.Transport == UDP {
			invite.cancel, invite.cancelOK = tx, res
			return
		}
	}
	tx.reply(res, now)
}

// response passes a response to its client transaction, or to the handler if it matches none. An INVITE transaction
// receives every 2xx, including retransmissions.
func (s *shard) response(res *Response, now time.Time) {
	if tx := s.clients[txKey{branch: res.Branch, callID: res.CallID, method: res.CSeqMethod}]; tx != nil {
		tx.receive(res, now)
		return
	}
	s.e.stats.Unmatched.Add(1)
	s.e.cfg.Handler.UnmatchedResponse(res)
}

// serverKey returns the key of a request's server transaction. A branch without the magic cookie is not unique, so
// further fields are added to it, following RFC 3261 section 17.2.3.
func serverKey(req *Request, method Method) txKey {
	branch := req.Branch
	if len(branch) <= len(magicCookie) || branch[:len(magicCookie)] != magicCookie {
		branch = req.FromTag + " " + branch + " " + decimal(req.CSeq)
	}
	return txKey{branch, req.sentBy, req.CallID, method}
}

// timer is an entry in a shard's heap. Each transaction has one timer, which it reschedules.
type timer struct {
	at    time.Time
	order uint64 // timers with equal times fire in the order in which they were set
	index int    // index in the heap; -1 if the timer is not set
	fire  func(now time.Time)
}

type timerHeap []*timer

func (h timerHeap) Len() int { return len(h) }
func (h timerHeap) Less(i, j int) bool {
	if c := h[i].at.Compare(h[j].at); c != 0 {
		return c < 0
	}
	return h[i].order < h[j].order
}
func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}
func (h *timerHeap) Push(x any) {
	t := x.(*timer)
	t.index = len(*h)
	*h = append(*h, t)
}
func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	t.index = -1
	return t
}

// set arms the timer for the earlier of the two given times, ignoring a zero time. If both are zero, it stops the
// timer.
func (s *shard) set(t *timer, a, b time.Time) {
	at := a
	if at.IsZero() || !b.IsZero() && b.Before(at) {
		at = b
	}
	if at.IsZero() {
		if t.index >= 0 {
			heap.Remove(&s.timers, t.index)
		}
		return
	}
	s.order++
	t.at, t.order = at, s.order
	if t.index >= 0 {
		heap.Fix(&s.timers, t.index)
	} else {
		heap.Push(&s.timers, t)
	}
}

// fire runs the timers that are due. A timer that is set again fires in a later round.
func (s *shard) fire(now time.Time) {
	for len(s.timers) > 0 && !s.timers[0].at.After(now) {
		t := heap.Pop(&s.timers).(*timer)
		_ = contain.Do(s.e.log, "SIP transaction", func() { t.fire(now) })
	}
}
