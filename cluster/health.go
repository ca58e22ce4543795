package cluster

import (
	"time"
)

// track records the time at which each Raft member last became healthy.
func (c *Cluster) track() {
	servers := c.servers()
	now := time.Now()
	c.mu.Lock()
	known := c.healthy
	c.mu.Unlock()
	fresh := map[string]time.Time{}
	for _, s := range servers {
		id := string(s.ID)
		if c.isHealthy(id) {
			fresh[id] = now
			if since, was := known[id]; was {
				fresh[id] = since
			}
		}
	}
	c.mu.Lock()
	c.healthy = fresh
	c.mu.Unlock()
}

// healthySince returns the time since which a Raft member has been healthy.
func (c *Cluster) healthySince(id string) (since time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	since, ok = c.healthy[id]
	return since, ok
}
