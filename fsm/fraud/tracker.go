package fraud

import (
	"cmp"
	"iter"
	"slices"
)

// Tracker counts the events of one list in its [Windows], and evicts windows to stay within the size
// limits. It holds the eviction order, which is the same on every replica: by the time of the last event, and then by
// key.
type Tracker struct {
	accounts map[string]*queue
	bounds   bounds
	windows  int
	events   int
	evicted  uint64
}

// bounds is the maximum number of windows and events that a Tracker keeps.
type bounds struct{ windows, events int }

// queue holds one account's windows in eviction order. Each event adds a slot for its window, and only the slot of the
// window's latest event is current. Stale slots are dropped when they reach the front or when they outnumber the
// current slots.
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

// sweep is the maximum number of an account's idle windows that are dropped per event. This removes idle windows
// eventually without making any single event expensive.
const sweep = 2

// Count adds an event to the window of k and reports whether the rule trips. If it does, the window is dropped, so that
// counting restarts when the block ends. Count may also drop windows that are idle or exceed the size limits.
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

// trim drops some of an account's idle windows, and then evicts windows until the Tracker is within its size limits.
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

// largest returns the queue with the most windows. Ties go to the account whose name sorts first.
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

// dropOldest drops the first window of a queue, if there is one.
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

// push inserts a slot in order. Log time never decreases, so the slot belongs at the end, or near the end among slots
// with the same time.
func (q *queue) push(s slot) {
	i := len(q.slots)
	for i > 0 && compareSlots(s, q.slots[i-1]) < 0 {
		i--
	}
	q.slots = slices.Insert(q.slots, i, s)
}

// oldest returns the first current slot and drops the stale slots before it.
func (q *queue) oldest(ws Windows) (slot, bool) {
	for len(q.slots) > 0 {
		if s := q.slots[0]; s.current(ws) {
			return s, true
		}
		q.slots = q.slots[1:]
	}
	return slot{}, false
}

// slack is the number of stale slots that compact tolerates even in a queue with few windows.
const slack = 16

// compact removes all stale slots once they outnumber the current slots by more than slack.
func (q *queue) compact(ws Windows) {
	if len(q.slots) <= 2*q.windows+slack {
		return
	}
	q.slots = slices.DeleteFunc(q.slots, func(s slot) bool { return !s.current(ws) })
	// Two events at the same time produce two identical slots.
	q.slots = slices.Compact(q.slots)
}

// current reports whether the slot belongs to its window's latest event.
func (s slot) current(ws Windows) bool {
	w, ok := ws.Window(s.key)
	return ok && w.Last() == s.last
}
