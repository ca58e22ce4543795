package node

import (
	"sync/atomic"

	"tandem/node/metrics"
)

// counters count what this node did to keep calls alive, since its start.
type counters struct {
	taken      atomic.Uint64 // addresses opened
	handedOver atomic.Uint64 // addresses handed over
	declared   atomic.Uint64 // members declared dead
	fenced     atomic.Uint64 // own incarnations that others declared dead
	aside      atomic.Uint64 // own incarnations that ended since the disk hung
	conflicts  atomic.Uint64 // alarms: another host answers for an address
}

// takeover is what the metrics show of it.
func (n *Node) takeover() metrics.Takeover {
	open, leaving := n.listeners.count()
	return metrics.Takeover{
		Serving: n.Serving(), Leased: n.leased(), LeaseLeft: n.cluster.LeaseLeft(), Draining: n.draining(),
		Open: open, Leaving: leaving,
		Taken: n.counters.taken.Load(), HandedOver: n.counters.handedOver.Load(), Declared: n.counters.declared.Load(),
		Fenced: n.counters.fenced.Load(), Aside: n.counters.aside.Load(), Conflicts: n.counters.conflicts.Load(),
	}
}
