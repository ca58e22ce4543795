package call

import (
	"runtime"
	"testing"

	"tandem/fsm/directory"
)

// answeredCall returns a function that runs one answered call through call control. It builds identifiers and SIP
// messages, but does not relay, send or commit anything.
func answeredCall(tb testing.TB) func() {
	bench := newBench(tb)
	bench.media = directory.MediaOff // freed ports cannot be reused immediately
	fresh := *bench.call
	return func() {
		bench.call = newCall(fresh.id, fresh.kit, fresh.listener)
		for _, event := range []string{"invite", "commit", "180", "commit", "200", "commit", "ack", "bye A", "commit"} {
			bench.happen(event)
		}
		if bench.call.phase != over {
			tb.Fatalf("the call is in phase %d", bench.call.phase)
		}
	}
}

func BenchmarkCall(b *testing.B) {
	call := answeredCall(b)
	b.ReportAllocs()
	for b.Loop() {
		call()
	}
}

// BenchmarkIdleCall measures the heap that an answered call holds in call control,
// without its media session.
func BenchmarkIdleCall(b *testing.B) {
	bench := newBench(b)
	bench.media = directory.MediaOff
	fresh := *bench.call
	const calls = 5000
	for b.Loop() {
		kept := make([]*Call, 0, calls)
		before := inUse()
		for range calls {
			call := newCall(fresh.id, fresh.kit, fresh.listener)
			bench.call = call
			for _, event := range []string{"invite", "commit", "180", "commit", "200", "commit", "ack"} {
				bench.happen(event)
			}
			kept = append(kept, call)
		}
		b.ReportMetric(float64(inUse()-before)/calls, "B/call")
		runtime.KeepAlive(kept)
	}
}

func inUse() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
