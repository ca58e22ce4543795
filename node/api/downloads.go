package api

import (
	"sync"

	"tandem/node/client"
)

// The results of an export.
const exportWritten, exportFailed = "written", "failed"

// Downloads counts the profiles and exports that a node has produced. It is safe for concurrent use, and its zero value is ready.
type Downloads struct{ profiles, exports labelCounts }

// Profiles returns the number of profiles of each kind.
func (d *Downloads) Profiles() map[string]uint64 {
	return d.profiles.of(client.ProfileCPU, client.ProfileHeap, client.ProfileGoroutine)
}

// Exports returns the number of exports of all data, by result.
func (d *Downloads) Exports() map[string]uint64 { return d.exports.of(exportWritten, exportFailed) }

type labelCounts struct {
	mu      sync.Mutex // guards byLabel
	byLabel map[string]uint64
}

func (c *labelCounts) add(label string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byLabel == nil {
		c.byLabel = map[string]uint64{}
	}
	c.byLabel[label]++
}

func (c *labelCounts) of(labels ...string) map[string]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := map[string]uint64{}
	for _, label := range labels {
		all[label] = c.byLabel[label]
	}
	return all
}
