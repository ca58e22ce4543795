package sim_test

import (
	"testing"
	"testing/synctest"
	"time"

	"tandem/node"
)

// TestHeldUpAtStart freezes a process for a while at each moment of its startup. The other nodes may declare it dead
// before it learns that it was announced. It must still serve calls afterwards.
func TestHeldUpAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 6)
		s := x.nodes[2]
		for at := time.Duration(0); at < 60*time.Millisecond; at += 3 * time.Millisecond {
			s.Stop()
			s.Start()
			time.Sleep(at)
			s.Incarnation().FreezeFor(3 * time.Second)
			x.eventually("all nodes serve", func(n *node.Node) bool { return n.Serving() })
		}
		x.finish()
	})
}
