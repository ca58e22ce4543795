package chaos

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/fsm"
)

// Answer is the result of a command as a client got it from a node.
type Answer struct {
	Began, Ended time.Duration
	Node         string
	Again        bool // a repetition: its index may be older than its beginning
	Result       fsm.Result
}

// Answer records the result of a command.
func (r *Recorder) Answer(a Answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Answers = append(r.h.Answers, a)
}

// restoreEvery is the average number of entries between two restores in a replay. The log time picks the entries, so
// that they differ between runs and are the same when a run is repeated.
const restoreEvery = 128

// checkEvery is the number of entries between two checks of the invariants, which cost far more than an entry.
const checkEvery = 16

// Replay feeds entries to a state machine and its restored copy, from the entry after its index to last, and compares
// what comes out with the replies that clients got. Entry returns the entry at an index; ok is
// false for one that is not a command's. Answers from before the state's index cannot be
// compared and do not count.
func Replay(twin *Twin, entry func(index uint64) (e fsm.Entry, ok bool, err error), last uint64, replies []Answer) []Violation {
	var found []Violation
	bad := func(format string, args ...any) {
		if len(found) < maxViolations {
			found = append(found, Violation{"replay", fmt.Sprintf(format, args...)})
		}
	}
	byIndex := map[uint64][]Answer{}
	for _, a := range replies {
		byIndex[a.Result.Index] = append(byIndex[a.Result.Index], a)
	}
	for i := twin.State.Index() + 1; i <= last; i++ {
		e, ok, err := entry(i)
		if err != nil {
			bad("index %d: %v", i, err)
			return found
		}
		if !ok {
			continue
		}
		applied, err := twin.Apply(i, e)
		if err == nil && (i == last || (i+uint64(e.At))%restoreEvery == 0) {
			err = twin.Restore()
		}
		if err == nil && i%checkEvery == 0 {
			err = twin.State.Check()
		}
		if err != nil {
			bad("index %d: %v", i, err)
		}
		for _, a := range byIndex[i] {
			if !slices.ContainsFunc(applied.Results, func(r fsm.Result) bool { return same(&r, &a.Result) }) {
				bad("index %d: %s told a client %+v at %v, the log says otherwise: %+v", i, a.Node, a.Result, a.Ended, applied.Results)
			}
		}
	}
	checkOrder(replies, bad)
	return found
}

// same compares results as they are written.
func same(a, b *fsm.Result) bool {
	return bytes.Equal(fsm.AppendResult(nil, a), fsm.AppendResult(nil, b))
}

// checkOrder verifies that a command that was asked for after another had been answered stands
// behind it in the log.
func checkOrder(replies []Answer, bad report) {
	byEnd := slices.SortedFunc(slices.Values(replies), func(a, b Answer) int { return cmp.Compare(a.Ended, b.Ended) })
	byBegin := slices.SortedFunc(slices.Values(replies), func(a, b Answer) int { return cmp.Compare(a.Began, b.Began) })
	var newest Answer // of those that had ended
	for _, a := range byBegin {
		for len(byEnd) > 0 && byEnd[0].Ended < a.Began {
			if byEnd[0].Result.Index > newest.Result.Index {
				newest = byEnd[0]
			}
			byEnd = byEnd[1:]
		}
		if !a.Again && a.Result.Index < newest.Result.Index {
			bad("asked at %v of %s and done at index %d, although index %d had been answered by %s at %v",
				a.Began, a.Node, a.Result.Index, newest.Result.Index, newest.Node, newest.Ended)
		}
	}
}
