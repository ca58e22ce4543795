// Package events buffers the state machine's most recent notices about calls, balances, phones and alarms, and delivers
// them to subscribers as events.
//
// Every node has the same events with the same IDs, so a subscriber can resume at any node. Events are kept only in
// memory, and Apply never waits for a subscriber. A subscriber that falls too far behind receives an event of type
// "gap".
//
//	feed.Publish(index, at, state.Notices()) // after each entry
//	list, next := feed.Read(after, filter)
package events

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/node/client"
)

const (
	// maxKept is the number of events kept per topic, about 5 MB. The limit is per topic so that a flood of calls does
	// not evict a payment.
	maxKept = 32_768
	// pageSize is the size in bytes of the memory blocks in which encoded events are stored.
	pageSize = 32 << 10
	// maxRead is the approximate limit on the events per topic that one Read returns. The events of a log entry are
	// never split between reads.
	maxRead = 250
)

// Position is a point in the event stream, between two events.
type Position struct {
	Generation uint32
	Index      uint64 // index of a log entry
	Count      uint32 // how many of the entry's events precede the position; 0 means all
}

// String formats the position as "generation-index-count". This text is also the ID of the last event before the
// position.
func (p Position) String() string { return fmt.Sprintf("%d-%d-%d", p.Generation, p.Index, p.Count) }

// ParsePosition parses an event ID as formatted by [Position.String] and reports whether it is valid.
func ParsePosition(id string) (p Position, ok bool) {
	_, err := fmt.Sscanf(id, "%d-%d-%d", &p.Generation, &p.Index, &p.Count)
	return p, err == nil && p.String() == id
}

func (p Position) compare(o Position) int {
	return cmp.Or(cmp.Compare(p.Index, o.Index), cmp.Compare(cmp.Or(p.Count, math.MaxUint32), cmp.Or(o.Count, math.MaxUint32)))
}

// Filter selects events by topic and account. An empty list matches all events.
type Filter struct{ Topics, Accounts []string }

func selects(list []string, name string) bool { return len(list) == 0 || slices.Contains(list, name) }

// Feed holds the recent events of one node. It is safe for concurrent use.
type Feed struct {
	closed atomic.Bool

	mu     sync.RWMutex // guards the fields below
	end    Position
	topics map[string]*ring
	coder  *wire.Codec
}

// event stores one notification from the state machine, encoded as a single byte slice to reduce garbage collection.
// With one string per field, these events would account for half of the collector's marking work on a busy node.
type event struct {
	id     Position
	at     core.Time
	notice []byte // immutable
}

func noticeFields(c *wire.Codec, n *core.Notice) {
	wire.Text(c, &n.Type, math.MaxInt32)
	for _, text := range [...]*string{&n.Account, &n.Subject, &n.Reason, &n.Caller, &n.Callee, &n.MappingGateway, &n.RoutingGateway, &n.Currency, &n.Key} {
		c.String(text, math.MaxInt32)
	}
	c.Fixed(n.Call[:])
	c.Uint(&n.CDR)
	wire.Int(c, &n.Duration)
	wire.Int(c, &n.Amount)
	wire.Int(c, &n.Balance)
	c.Uint(&n.Alarm)
	c.U8((*uint8)(&n.Severity))
}

// New returns an empty feed for the given cluster generation.
func New(generation uint32) *Feed {
	f := &Feed{end: Position{Generation: generation}, topics: map[string]*ring{}, coder: wire.ClippingEncoder(nil)}
	f.Reset(0)
	return f
}

// Reset empties the feed after a snapshot has replaced the log entries up to index. The events of those entries are
// unknown.
func (f *Feed) Reset(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end.Index = index
	for _, topic := range core.Topics() {
		f.topics[topic] = &ring{dropped: f.end}
	}
}

// Publish adds the notifications that one Raft log entry produced to the event feed. It copies them, so the caller may
// reuse the slice.
func (f *Feed) Publish(index uint64, at core.Time, notices []core.Notice) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end.Index = index
	for i := range notices {
		f.coder.Reset(f.coder.Buffer()[:0])
		noticeFields(f.coder, &notices[i])
		r := f.topics[notices[i].Type.Topic()]
		r.add(event{Position{f.end.Generation, index, uint32(i + 1)}, at, r.keep(f.coder.Buffer())})
	}
}

// Close tells subscribers that the node is stopping, so that they resume at another node.
func (f *Feed) Close() { f.closed.Store(true) }

// Closed reports whether Close was called.
func (f *Feed) Closed() bool { return f.closed.Load() }

// End returns the position after the newest event.
func (f *Feed) End() Position {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.end
}

// Read returns, in order, the next events after the given position that match filter, and the position for the next
// Read. If events may have been lost, the first event has the type [client.EventGap].
func (f *Feed) Read(after Position, filter Filter) (out []client.Event, next Position) {
	found, next, gap := f.copyAfter(after, filter.Topics)
	if gap {
		out = append(out, client.Event{ID: after.String(), Type: client.EventGap})
	}
	slices.SortFunc(found, func(a, b event) int { return a.id.compare(b.id) })
	for _, e := range found {
		var n core.Notice
		if noticeFields(wire.Decoder(e.notice), &n); selects(filter.Accounts, n.Account) {
			out = append(out, e.show(n))
		}
	}
	return out, next
}

func (f *Feed) copyAfter(after Position, topics []string) (found []event, next Position, gap bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if after.Generation != f.end.Generation { // a restored cluster reuses log indexes
		after, gap = Position{}, true
	} else if after.compare(f.end) >= 0 {
		return nil, after, false
	}
	next = f.end
	var rings []*ring
	for topic, r := range f.topics {
		if selects(topics, topic) {
			rings, gap = append(rings, r), gap || after.compare(r.dropped) < 0
			if i := r.after(after) + maxRead; i < len(r.events) {
				next.Index = min(next.Index, r.at(i).id.Index)
			}
		}
	}
	for _, r := range rings {
		for i, end := r.after(after), r.after(next); i < end; i++ {
			found = append(found, *r.at(i))
		}
	}
	return found, next, gap
}

func (e *event) show(n core.Notice) client.Event {
	out := client.Event{
		ID: e.id.String(), Type: string(n.Type), At: client.Time{Time: e.at.Std()}, Account: n.Account, Subject: n.Subject, Reason: n.Reason, Key: n.Key,
		Caller: n.Caller, Callee: n.Callee, MappingGateway: n.MappingGateway, RoutingGateway: n.RoutingGateway, CDR: n.CDR, Duration: client.Seconds(n.Duration), Currency: n.Currency,
	}
	if n.Call != (core.CallID{}) {
		out.Call = hex.EncodeToString(n.Call[:])
	}
	if n.Alarm != 0 {
		out.Alarm, out.Severity = n.Alarm, n.Severity.String()
	}
	if n.Currency != "" {
		out.Amount = &n.Amount
	}
	if n.Type == core.NoticeBalance || n.Type == core.NoticeCharge {
		out.Balance = &n.Balance
	}
	return out
}

// ring is a ring buffer of the most recent events of one topic. It grows up to maxKept events.
type ring struct {
	events  []event
	oldest  int
	dropped Position // events up to this position are no longer available
	page    []byte   // backing array of the most recent notices
}

// keep copies an encoded notice into the current page and returns the copy. A page is freed once all of its events have
// been evicted.
func (r *ring) keep(notice []byte) []byte {
	if cap(r.page)-len(r.page) < len(notice) {
		r.page = make([]byte, 0, max(min(2*cap(r.page), pageSize), len(notice)))
	}
	r.page = append(r.page, notice...)
	return r.page[len(r.page)-len(notice):]
}

func (r *ring) add(e event) {
	if len(r.events) < maxKept {
		if n := len(r.events); n == cap(r.events) { // grow in large steps, because each reallocation blocks Apply
			r.events = append(make([]event, 0, min(max(8*n, 8), maxKept)), r.events...)
		}
		r.events = append(r.events, e)
		return
	}
	r.dropped, r.events[r.oldest] = r.events[r.oldest].id, e
	r.oldest = (r.oldest + 1) % maxKept
}

func (r *ring) at(i int) *event { return &r.events[(r.oldest+i)%len(r.events)] }

// after returns the index of the first event that follows the given position.
func (r *ring) after(p Position) int {
	return sort.Search(len(r.events), func(i int) bool { return r.at(i).id.compare(p) > 0 })
}
