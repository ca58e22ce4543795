package node

import (
	"context"

	"tandem/node/monitor"
	"tandem/node/monitor/checks"
	"tandem/node/notify/alarm"
)

// openMonitor creates the monitor, which combines the findings of all nodes into the cluster's alarms.
func (n *Node) openMonitor() {
	n.checker = &checks.Checker{
		Node: n, Cluster: n.cluster, Alarms: n.alarms, CDRs: n.opts.CDRs, Stats: n.stats, Failover: n.failover,
		Listeners: n.listeners, Throttle: &n.throttle, Gateways: n.gateways, Room: n.opts.Room, Logger: n.log,
	}
	host := &monitor.Host{Proc: n.opts.Proc, Room: n.opts.Room, RefusedSignIns: n.refusedSignIns.Load}
	if n.outbox != nil {
		host.Unsettled = n.outbox.Len
	}
	n.findings = monitor.NewPeers(n.cluster, n.alarms, host)
	n.monitor = monitor.New(monitor.Config{
		Node: n, Status: n.cluster.Status, Stats: n.stats, Gauges: n.findings.Gauges, Notify: n.channels.Notify, Logger: n.log,
	})
}

// Alarms returns the problems found by the checks of this node and of the other nodes.
func (n *Node) Alarms(ctx context.Context) []alarm.Alarm { return n.findings.Alarms(ctx) }

// Inconsistency returns the invariants that the node's latest snapshot breaks, or nil.
func (n *Node) Inconsistency() error { return n.replica.Inconsistency() }
