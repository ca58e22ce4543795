package sip

import (
	"container/heap"
	"context"
	"net/netip"
	"time"

	"tandem/chaos/contain"
)

// Limits on the length of a shard's event queue. Above packetBound, which is more than 100 ms of work, received messages
// are dropped unless they have a place in the [Reserve]. Outgoing messages from call control are still queued until the
// length reaches commandBound. After that, call control gets ErrBusy.
const (
	packetBound  = 4096
	commandBound = 64 << 10
)

// Limits on the unfinished server transactions of a shard, such as ringing calls and responses that wait for their ACK. Unknown
// sources may use only the first half of maxServers. Beyond a limit, an initial request gets 503, and a request in a dialog
// is dropped unless it has a place in the [Reserve].
const (
	maxServers       = 128 << 10
	maxSourceServers = maxServers / 4 // of one source address
)

// event is a unit of work for a shard: a message from the network or a command.
type event struct {
	req   *Request
	res   *Response
	again *ServerTx // transaction whose request was retransmitted byte for byte
	out   *packet   // an encoded message to send
	do    func(now time.Time)
}

// shard owns the transactions and timers of a share of the Call-IDs. Only the shard's goroutine may use its fields,
// except for the queue and its reserve.
type shard struct {
	e        *Endpoint
	queue    *queue[event]
	waiting  Reserve // places in a full queue
	timers   timerHeap
	epoch    time.Time // the start of the grid in wakeAt
	order    uint64    // sequence number of the last timer that was set
	servers  map[txKey]*ServerTx
	clients  map[txKey]*ClientTx
	answers  map[txKey]*ServerTx // INVITEs whose 2xx waits for its ACK, by dialogKey
	fresh    map[txKey]*ServerTx // out-of-dialog requests except OPTIONS, by originKey, to detect merged requests
	sources  map[netip.Addr]int  // number of server transactions per peer address
	extra    Reserve             // server transactions beyond the limits
	finished finished

	writer datagramWriter
	out    []outgoing // datagrams that wait for the next flush
	failed []failure

	held      []heldMessage
	heldTimer timer
	blocked   bool      // Config.Permit has rejected a message that may still be held
	arrived   time.Time // when the address was last seen to be absent
}

func newShard(e *Endpoint) *shard {
	s := &shard{
		e: e, queue: newQueue[event](), epoch: time.Now(),
		servers: make(map[txKey]*ServerTx),
		clients: make(map[txKey]*ClientTx),
		answers: make(map[txKey]*ServerTx),
		fresh:   make(map[txKey]*ServerTx),
		sources: make(map[netip.Addr]int),
		writer:  newWriter(e.cfg.Packet),
	}
	s.arrived, s.heldTimer = s.epoch, timer{index: -1, owner: timerFunc(s.release)}
	s.finished = finished{records: make(map[txKey]*record), timer: timer{index: -1, owner: timerFunc(s.sweep)}}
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
		s.waiting.Reset()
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

// A shard with more than manyTimers timers wakes up for them only at multiples of timerGrid. Waking up for each timer would
// cost more than the work itself. The delay is small compared with T1.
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

// timer is an entry in a shard's heap. Each transaction has one timer, which it reschedules.
type timer struct {
	at    time.Time
	order uint64 // timers with equal times fire in the order in which they were set
	index int    // index in the heap; -1 if the timer is not set
	owner interface{ fire(now time.Time) }
}

// timerFunc lets a function own a timer.
type timerFunc func(now time.Time)

func (f timerFunc) fire(now time.Time) { f(now) }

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
		_ = contain.Do(s.e.log, "SIP transaction", func() { t.owner.fire(now) })
	}
}
