package call

import (
	"container/heap"
	"time"
)

// alarms is a heap of the shard's calls, ordered by their earliest deadline.
type alarms []*entry

func (h alarms) Len() int           { return len(h) }
func (h alarms) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h alarms) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].slot, h[j].slot = i, j
}

// Push implements heap.Interface.
func (h *alarms) Push(x any) {
	e := x.(*entry)
	e.slot = len(*h)
	*h = append(*h, e)
}

// Pop removes the last entry.
func (h *alarms) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	e.slot = -1
	return e
}

// update moves a call's entry in the heap to deadline at. The zero time removes it.
func (h *alarms) update(e *entry, at time.Time) {
	switch on := !at.IsZero(); {
	case on && e.slot < 0:
		e.at = at
		heap.Push(h, e)
	case on && !e.at.Equal(at):
		e.at = at
		heap.Fix(h, e.slot)
	case !on && e.slot >= 0:
		heap.Remove(h, e.slot)
	}
}

// wait returns how long the shard may sleep.
func (h alarms) wait(now time.Time) time.Duration {
	if len(h) == 0 {
		return time.Hour
	}
	return max(h[0].at.Sub(now), 0)
}
