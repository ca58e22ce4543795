package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func fillQueue(q *Queue[string], class Priority, flow string, n, size int) {
	for i := range n {
		q.Push(Item[string]{Value: fmt.Sprintf("%d%s%d", class, flow, i), Class: class, Flow: flow, Size: size})
	}
}

func values(items []Item[string]) []string {
	var out []string
	for _, it := range items {
		out = append(out, it.Value)
	}
	return out
}

func TestUrgentClassesGoFirstAndLeaveRoom(t *testing.T) {
	var q Queue[string]
	fillQueue(&q, Start, "a", 50, 10)
	fillQueue(&q, Extend, "", 100, 10)
	fillQueue(&q, Urgent, "", 100, 10)
	batch := q.Take(MaxItems)
	count := map[Priority]int{}
	for _, it := range batch {
		count[it.Class]++
	}
	if count[Urgent] != 100 || count[Extend] != 20 || count[Start] != startPlaces {
		t.Errorf("batch of %v", count)
	}
	if !slices.IsSortedFunc(batch, func(a, b Item[string]) int { return int(a.Class) - int(b.Class) }) {
		t.Error("priority classes are mixed")
	}
	if n := q.Len(); n != 250-MaxItems {
		t.Errorf("%d left", n)
	}
}

func TestFlowsTakeTurns(t *testing.T) {
	var q Queue[string]
	fillQueue(&q, Start, "flood", 1000, 10)
	fillQueue(&q, Start, "b", 2, 10)
	got := values(q.Take(6))
	want := []string{"2flood0", "2b0", "2flood1", "2b1", "2flood2", "2flood3"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestBatchBytes(t *testing.T) {
	var q Queue[string]
	fillQueue(&q, Urgent, "", 10, MaxBytes/3)
	fillQueue(&q, Start, "a", 1, 100)
	if got := values(q.Take(MaxItems)); len(got) != 3 { // two urgent commands and one Start command
		t.Errorf("batch %v", got)
	}
	q = Queue[string]{}
	fillQueue(&q, Start, "a", 2, 100<<10)
	if got := values(q.Take(MaxItems)); len(got) != 1 {
		t.Errorf("batch %v: a large command goes alone", got)
	}
}

func TestUnshiftRestoresTheOrder(t *testing.T) {
	var q Queue[string]
	fillQueue(&q, Urgent, "", 3, 10)
	fillQueue(&q, Start, "a", 3, 10)
	first := q.Take(4)
	q.Unshift(first)
	if again := q.Take(4); !slices.Equal(values(again), values(first)) {
		t.Errorf("%v, then %v", values(first), values(again))
	}
	if gone := q.RemoveIf(func(s string) bool { return strings.HasPrefix(s, "0") }); len(gone) != 2 || q.Len() != 0 {
		t.Errorf("removed %v, %d left", values(gone), q.Len())
	}
}

func TestShortFlowCrowdsOutTheLongest(t *testing.T) {
	var q Queue[string]
	fillQueue(&q, Start, "flood", 3, 10)
	fillQueue(&q, Start, "b", 1, 10)
	if v, ok := q.Evict("b"); !ok || v != "2flood2" {
		t.Errorf("crowded out %q, %v", v, ok)
	}
	if v, ok := q.Evict("b"); ok {
		t.Errorf("crowded out %q of two", v)
	}
	if got := values(q.Take(9)); len(got) != 3 || q.Len() != 0 {
		t.Errorf("left %v", got)
	}
}

func TestFull(t *testing.T) {
	var q Queue[string]
	fillQueue(&q, Start, "a", 12, MaxBytes/16)
	if q.Full() {
		t.Error("full at three quarters")
	}
	if fillQueue(&q, Urgent, "", 4, MaxBytes/16); !q.Full() {
		t.Error("not full at MaxBytes")
	}
	q.Unshift(q.Take(2))
	q.Evict("b")
	q.RemoveIf(func(string) bool { return true })
	if fillQueue(&q, Extend, "", MaxItems-1, 0); q.Full() || q.bytes != 0 {
		t.Errorf("full %v with %d bytes, after all large items have left", q.Full(), q.bytes)
	}
	if fillQueue(&q, Extend, "", 1, 0); !q.Full() {
		t.Error("not full at MaxItems")
	}
}
