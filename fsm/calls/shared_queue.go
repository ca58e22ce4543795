package calls

import "tandem/fsm/core"

// sharedQueue is a queue of ended calls that all tenants share. Change it only through add and remove.
type sharedQueue struct {
	core.CallQueue
	limit   int
	of      map[string]*core.CallQueue // the same entries, by tenant
	largest string                     // the only tenant that may have more than half of the limit
}

func newSharedQueue(limit int) sharedQueue {
	return sharedQueue{limit: limit, of: map[string]*core.CallQueue{}}
}

func (q *sharedQueue) add(branch string, at core.Time, id core.CallID) {
	q.Push(at, id)
	own := q.of[branch]
	if own == nil {
		own = new(core.CallQueue)
		q.of[branch] = own
	}
	if own.Push(at, id); own.Len() > q.limit/2 {
		q.largest = branch
	}
}

// remove removes an entry if it is queued.
func (q *sharedQueue) remove(branch string, due core.Due[core.CallID]) {
	q.Remove(due)
	if own := q.of[branch]; own != nil {
		if own.Remove(due); own.Len() == 0 {
			delete(q.of, branch)
		}
	}
}

// victim returns the entry to drop from a full queue: the oldest entry of a tenant that has more than half of the
// entries, or else the oldest of all.
func (q *sharedQueue) victim() core.Due[core.CallID] {
	if own := q.of[q.largest]; own != nil && own.Len() > q.limit/2 {
		return own.Top()
	}
	return q.Top()
}
