package cluster_test

import (
	"testing"
	"time"
)

// TestNodeIsBackAfterALongCut checks that a node reconnects promptly after a long network outage. TCP backs off its
// retransmissions, so an old connection would stay silent long after the outage has ended.
func TestNodeIsBackAfterALongCut(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		n := l.leader()
		l.propose(n, "before")
		l.isolate(n)
		time.Sleep(2 * time.Minute)
		l.net.Heal()
		time.Sleep(3 * time.Second)
		l.propose(n, "after")
		l.equal(2)
	})
}
