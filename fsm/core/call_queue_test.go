package core

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestCallQueueRemovesAnyEntry(t *testing.T) {
	var q CallQueue
	var model []Due[CallID]
	r := rand.New(rand.NewPCG(1, 2))
	for n := range 20_000 {
		due := Due[CallID]{At: Time(n / 8), Key: CallID{byte(r.Uint32()), byte(n)}}
		q.Remove(due) // not queued
		q.Push(due.At, due.Key)
		model = append(model, due)
		for len(model) > 1+r.IntN(40) {
			i := r.IntN(len(model))
			q.Remove(model[i])
			model = slices.Delete(model, i, i+1)
		}
		if want := slices.MinFunc(model, ByDue(CallID.Compare)); q.Len() != len(model) || q.Top() != want {
			t.Fatalf("step %d: %d entries from %v, want %d from %v", n, q.Len(), q.Top(), len(model), want)
		}
	}
}
