//go:build !race

package cluster_test

import (
	"math"
	"runtime"
	"sync"
	"testing"

	"tandem/cluster"
)

// A command passes through a batch, a frame, an entry and three replicas, and all of them reuse their buffers. A longer
// body therefore costs hardly any memory, apart from its compressed form in the log.
func TestBodiesAreNotCopiedToNewMemory(t *testing.T) {
	nodes, _ := startReal(t, 3, func(*cluster.Config) {})
	const rounds, together, size = 12, 30, 2000
	allocated := func(body []byte) float64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for round := range rounds {
			var all sync.WaitGroup
			all.Add(together)
			for range together {
				nodes[round%3].Submit(cluster.Command{Body: body}, func(_ cluster.Result, err error) {
					if err != nil {
						t.Error(err)
					}
					all.Done()
				})
			}
			all.Wait()
		}
		runtime.ReadMemStats(&after)
		return float64(after.TotalAlloc-before.TotalAlloc) / (rounds * together)
	}
	long := make([]byte, size)
	base, copies := allocated(nil), math.Inf(1)
	for i := 0; i < 6 && copies > 2; i++ { // the buffers grow at first, and whenever a batch is larger than all before it
		copies = (allocated(long) - base) / size
	}
	if t.Logf("%.2f copies", copies); copies > 2 {
		t.Errorf("each body is copied to new memory %.1f times, want at most twice", copies)
	}
}
