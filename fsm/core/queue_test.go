package core

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestCallQueue compares the queue with a sorted list.
func TestCallQueue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var b CallQueue
		var want []Due[CallID]
		now := Time(0)
		for range rapid.IntRange(0, 200).Draw(t, "steps") {
			switch rapid.IntRange(0, 2).Draw(t, "what") {
			case 0:
				now += Time(rapid.IntRange(0, 1).Draw(t, "later"))
				k := Due[CallID]{At: now, Key: CallID{rapid.Byte().Draw(t, "call")}}
				b.Push(k.At, k.Key)
				want = append(want, k)
				slices.SortFunc(want, ByDue(CallID.Compare))
			case 1:
				if len(want) > 0 && b.Top() != want[0] {
					t.Fatalf("top %v, want %v", b.Top(), want[0])
				}
			default:
				if len(want) > 0 {
					if got := b.Pop(); got != want[0] {
						t.Fatalf("popped %v, want %v", got, want[0])
					}
					want = want[1:]
				}
			}
			if b.Len() != len(want) {
				t.Fatalf("%d left, want %d", b.Len(), len(want))
			}
		}
	})
}
