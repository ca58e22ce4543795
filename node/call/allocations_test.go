//go:build !race

package call

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
)

// TestAllocationsPerCall limits what call control and package sdp allocate for a relayed call that rings and is answered.
// The race detector empties pools at random, so the counts are repeatable only without it.
func TestAllocationsPerCall(t *testing.T) {
	const calls, mostObjects, mostBytes = 20, 110, 19_000
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "100")
		place := func() {
			for range calls {
				w.caller.call("4420")
				settle()
				w.one.says(180, false)
				settle()
				w.one.says(200, true)
				settle()
				w.caller.sendBye()
				settle()
			}
		}
		place() // the shards allocate their buffers
		objectsBefore, bytesBefore := ownAllocations()
		runtime.MemProfileRate = 1
		place()
		objects, bytes := ownAllocations()
		objects, bytes = (objects-objectsBefore)/calls, (bytes-bytesBefore)/calls
		if objects > mostObjects || bytes > mostBytes || objects < mostObjects/2 {
			t.Errorf("a call costs %d allocations and %d bytes, want about %d and %d", objects, bytes, mostObjects, mostBytes)
		}
		w.over()
	})
}

// ownAllocations sums the heap profile of call control and package sdp. It leaves out the tests and our other packages.
func ownAllocations() (objects, bytes int64) {
	runtime.GC()
	runtime.GC() // the profile can be two collections old
	n, _ := runtime.MemProfile(nil, true)
	records := make([]runtime.MemProfileRecord, 2*n+100)
	n, _ = runtime.MemProfile(records, true)
	for _, r := range records[:n] {
		frames := runtime.CallersFrames(r.Stack())
		f, more := frames.Next()
		for more && !strings.HasPrefix(f.Function, "tandem/") {
			f, more = frames.Next()
		}
		own := strings.HasPrefix(f.Function, "tandem/node/call") || strings.HasPrefix(f.Function, "tandem/media/sdp")
		if own && !strings.HasSuffix(f.File, "_test.go") {
			objects, bytes = objects+r.AllocObjects, bytes+r.AllocBytes
		}
	}
	return objects, bytes
}
