package memory

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(noLimit))
	expect := func(when string, low, high int64) {
		t.Helper()
		if got := debug.SetMemoryLimit(-1); got < low || got > high {
			t.Errorf("the limit %s is %d, want %d to %d", when, got, low, high)
		}
	}
	const size = 64 << 20
	state := make([]byte, size)
	defer runtime.KeepAlive(state)
	runtime.GC()

	Limit()
	expect("of a small heap", noLimit, noLimit)
	lift := limitAbove(size)
	expect("of a large heap", 2*size, 3*size)
	limitAbove(size)()
	expect("after a nested use", 2*size, 3*size)
	lift()
	expect("at the end", noLimit, noLimit)
}
