package fraud

import (
	"cmp"
	"iter"
	"slices"
)

// Tracker counts events, such as call attempts, for one list of the dynamic blacklist. It keeps one sliding window per
// number in [Windows], and evicts windows to stay within the size limits. Windows are evicted in order of their last
// event and then of their key, so the order is the same on every replica.
type Tracker struct {
	accounts map[string]*queue
	bounds   bounds
	windows  int
	events   int
	evicted  uint64
}

// bounds is the maximum number of windows and events that a Tracker keeps.
type bounds struct{ windows, events int }

// queue holds one account's fraud counters (windows), least recently used first. Each event appends a slot that refers
// to its window, and any earlier slot for the same window becomes stale. Stale slots are dropped when they reach the
// front of the queue or outnumber the current slots.
type queue struct {
	slots   []slot
	windows int
}

type slot struct {
	last int64
	key  Key
}

func compareSlots(a, b slot) int {
	return cmp.Or(cmp.Compare(a.last, b.last), a.key.Compare(b.key))
}

// NewTracker returns a Tracker for a list's existing windows, which may be given in any order.
func NewTracker(windows iter.Seq2[Key, Window]) *Tracker {
	t := &Tracker{accounts: map[string]*queue{}, bounds: bounds{MaxWindows, MaxEvents}}
	for k, w := range windows {
		q := t.queue(k.Account)
		q.slots = append(q.slots, slot{w.Last(), k})
		t.grow(q, w.Len())
	}
	for _, q := range t.accounts {
		slices.SortFunc(q.slots, compareSlots)
	}
	return t
}

// SetBounds overrides [MaxWindows] and [MaxEvents]. All replicas must use the same values.
func (t *Tracker) SetBounds(windows, events int) { t.bounds = bounds{windows, events} }

// Len returns the number of windows and the total number of events in them.
func (t *Tracker) Len() (windows, events int) { return t.windows, t.events }

// Evicted returns how many windows this Tracker has evicted to stay within the size limits. The count is local to this
// replica and is not part of the replicated state.
func (t *Tracker) Evicted() uint64 { return t.evicted }

// sweep is the maximum number of idle counting windows that are deleted each time an event is counted for an account.
// The limit spreads the cleanup over many events, so that none of them takes long.
const sweep = 2

// Count records an event in the sliding window for key k and reports whether the event triggers the fraud rule. If so,
// the window is deleted, so that counting starts from zero afterwards. Count may also delete other windows that are
// idle or exceed the size limits.
func (t *Tracker) Count(ws Windows, k Key, r Rule, at int64) (Evidence, bool) {
	before, known := ws.Window(k)
	w, e, tripped := r.Try(before, at)
	if tripped {
		t.Reset(ws, k)
		return e, true
	}
	q := t.queue(k.Account)
	ws.SetWindow(k, w)
	if known {
		t.events += w.Len() - before.Len()
	} else {
		t.grow(q, w.Len())
	}
	q.push(slot{w.Last(), k})
	q.compact(ws)
	t.trim(ws, q, r.start(w.Last()))
	return Evidence{}, false
}

// Reset drops the window of k, if there is one.
func (t *Tracker) Reset(ws Windows, k Key) {
	if w, ok := ws.Window(k); ok {
		t.drop(ws, k, w)
	}
}

// trim frees memory. It drops a few of an account's sliding windows that have had no recent events. While the Tracker
// exceeds its size limits, it also evicts the oldest window of the largest account.
func (t *Tracker) trim(ws Windows, q *queue, idle int64) {
	for range sweep {
		if s, ok := q.oldest(ws); !ok || s.last > idle {
			break
		}
		t.dropOldest(ws, q)
	}
	for t.windows > t.bounds.windows || t.events > t.bounds.events {
		if 2*q.windows <= t.windows { // no search is needed if q has more than half of all windows
			q = t.largest()
		}
		s, _ := q.oldest(ws)
		w, _ := ws.Window(s.key)
		if t.drop(ws, s.key, w); w.Last() > idle {
			ws.Spill(s.key, w.since(idle).Len())
		}
		t.evicted++
	}
}

// largest returns the queue of the account that has the most fraud counters. In a tie, it chooses the account whose
// name sorts first.
func (t *Tracker) largest() *queue {
	var found *queue
	var name string
	for account, q := range t.accounts {
		if found == nil || q.windows > found.windows || q.windows == found.windows && account < name {
			found, name = q, account
		}
	}
	return found
}

// dropOldest removes the least recently used fraud counter from an account's queue. It does nothing if the queue is
// empty.
func (t *Tracker) dropOldest(ws Windows, q *queue) {
	if s, ok := q.oldest(ws); ok {
		t.Reset(ws, s.key)
	}
}

func (t *Tracker) queue(account string) *queue {
	q := t.accounts[account]
	if q == nil {
		q = new(queue)
		t.accounts[account] = q
	}
	return q
}

func (t *Tracker) grow(q *queue, events int) {
	q.windows++
	t.windows++
	t.events += events
}

func (t *Tracker) drop(ws Windows, k Key, w Window) {
	ws.DropWindow(k)
	q := t.accounts[k.Account]
	q.windows--
	t.windows--
	t.events -= w.Len()
	if q.windows == 0 {
		delete(t.accounts, k.Account)
	}
}

// push inserts an entry into the eviction queue, which is sorted by time. It searches from the end, because log time
// never decreases.
func (q *queue) push(s slot) {
	i := len(q.slots)
	for i > 0 && compareSlots(s, q.slots[i-1]) < 0 {
		i--
	}
	q.slots = slices.Insert(q.slots, i, s)
}

// oldest returns the first queue entry that is still up to date, and removes the outdated entries before it.
func (q *queue) oldest(ws Windows) (slot, bool) {
	for len(q.slots) > 0 {
		if s := q.slots[0]; s.current(ws) {
			return s, true
		}
		q.slots = q.slots[1:]
	}
	return slot{}, false
}

// slack is the minimum number of stale entries that a queue tolerates before it is compacted. It keeps small queues
// from being compacted too often.
const slack = 16

// compact removes the stale entries from the queue. It does so only when the queue holds many more stale entries than
// current entries; the constant slack sets the margin.
func (q *queue) compact(ws Windows) {
	if len(q.slots) <= 2*q.windows+slack {
		return
	}
	q.slots = slices.DeleteFunc(q.slots, func(s slot) bool { return !s.current(ws) })
	// Remove duplicate queue entries. They occur when a window has two events with the same time.
	q.slots = slices.Compact(q.slots)
}

// current reports whether this queue entry is up to date, meaning that its sliding window still exists and has had no
// newer event.
func (s slot) current(ws Windows) bool {
	w, ok := ws.Window(s.key)
	return ok && w.Last() == s.last
}
