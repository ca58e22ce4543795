package chaos

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/fsm"
)

// Answer records the result that a node returned to a test client for one command.
type Answer struct {
	Began, Ended time.Duration
	Node         string
	Again        bool // this is a retry, so an earlier attempt may have applied the command
	Result       fsm.Result
}

// Answer records the result of a command.
func (r *Recorder) Answer(a Answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Answers = append(r.h.Answers, a)
}

// restoreEvery is the average number of entries between two snapshot restores in a replay. Log time decides at which
// entries a restore happens, so the choice varies between runs but is reproducible.
const restoreEvery = 128

// checkEvery is the number of entries between two checks of the invariants, which cost far more than an entry.
const checkEvery = 16

// Replay applies the log entries that a [Twin] has not yet applied, up to the given last index. It checks that the
// result of each replayed command matches the reply that the client received. The function argument reads one entry,
// and returns false if the entry holds no commands.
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

// same compares two results by their encodings.
func same(a, b *fsm.Result) bool {
	return bytes.Equal(fsm.AppendResult(nil, a), fsm.AppendResult(nil, b))
}

// checkOrder verifies that the log respects real-time order: a command that was submitted after another command's
// result had arrived must come later in the log.
func checkOrder(replies []Answer, bad report) {
	byEnd := slices.SortedFunc(slices.Values(replies), func(a, b Answer) int { return cmp.Compare(a.Ended, b.Ended) })
	byBegin := slices.SortedFunc(slices.Values(replies), func(a, b Answer) int { return cmp.Compare(a.Began, b.Began) })
	var newest Answer // highest index among the answers that have ended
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
