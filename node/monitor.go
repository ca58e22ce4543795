package node

import (
	"context"

	"tandem/node/monitor"
	"tandem/node/monitor/checks"
	"tandem/node/monitor/usage"
	"tandem/node/notify/alarm"
)

// openMonitor creates the monitor, which combines the problems found by all nodes into the cluster's alarms.
func (n *Node) openMonitor() {
	n.checker = &checks.Checker{
		Node: n, Cluster: n.cluster, Alarms: n.alarms, CDRs: n.opts.CDRs, Stats: n.stats, Failover: n.failover,
		Branches: n.branches, Listeners: n.listeners, Links: &n.uplinks, Throttle: &n.throttle, Limits: &n.admission.Limits,
		Gateways:   n.gateways,
		Identities: n.identities, DiskSpace: n.opts.DiskSpace, Logger: n.log,
	}
	host := &monitor.Host{Proc: n.opts.Proc, DiskSpace: n.opts.DiskSpace, RefusedSignIns: n.refusedSignIns.Load}
	if n.outbox != nil {
		host.Unsettled = n.outbox.Len
	}
	n.usage = usage.New(usage.Config{Cluster: n.cluster, Proc: n.opts.Proc, Dir: n.opts.DataDir, DiskSpace: n.opts.DiskSpace, Relay: n.opts.Relay, Logger: n.log})
	n.findings = monitor.NewPeers(n.cluster, n.alarms, host)
	n.monitor = monitor.New(monitor.Config{
		Node: n, Status: n.cluster.Status, Stats: n.stats, Gauges: n.findings.Gauges, Notify: n.channels.Notify, Logger: n.log,
	})
}

// Alarms returns the problems found by the checks of this node and of the other nodes.
func (n *Node) Alarms(ctx context.Context) []alarm.Alarm { return n.findings.Alarms(ctx) }

// Inconsistency returns an error if the latest snapshot of this node violates an invariant of the state, and nil
// otherwise.
func (n *Node) Inconsistency() error { return n.replica.Inconsistency() }

// ReplayDifference returns an error if this process has replayed a log entry with another result than its first run.
func (n *Node) ReplayDifference() error { return n.replica.Difference() }
