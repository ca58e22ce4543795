// Package memory limits the growth of a large process while it writes and verifies a snapshot.
//
// The garbage collector lets the heap grow to twice the memory in use. A snapshot temporarily keeps the old versions of
// changed records and a second set of indexes, so without [Limit] the process would grow to three times the size of its
// state. The package never changes the collector's settings for a small heap or between snapshots.
package memory

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	largeHeap      = 1 << 30 // bytes in use from which a limit is worth the additional collections
	noLimit        = math.MaxInt64
	maxCollections = 4

	liveHeap = "/gc/heap/live:bytes"
	stacks   = "/memory/classes/heap/stacks:bytes"
)

// Limit sets the soft memory limit of the process to about the size that it reaches without a snapshot. Call the returned
// function after the snapshot. It blocks for up to four garbage collections, and then lifts the limit.
//
// Limit does nothing if the process already has a limit, for example from the environment variable GOMEMLIMIT.
func Limit() (lift func()) { return limitAbove(largeHeap) }

func limitAbove(smallest int64) (lift func()) {
	live := read(liveHeap)
	if live < smallest || debug.SetMemoryLimit(-1) != noLimit {
		return func() {}
	}
	debug.SetMemoryLimit(2*live + live/4 + read(stacks)) // the quarter is for the runtime's own data
	return func() {
		// The old records are dropped gradually. The last collection decides how far the heap grows without the limit.
		for range maxCollections {
			if runtime.GC(); read(liveHeap) < live+live/6 {
				break
			}
		}
		debug.SetMemoryLimit(noLimit)
	}
}

// Lift ends the limit that [Limit] has set, at once. Call it before building a second copy of the state, for which the
// limit has no room.
func Lift() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(noLimit)
	}
}

func read(metric string) int64 {
	samples := []metrics.Sample{{Name: metric}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64())
}
