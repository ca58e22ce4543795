package node

import (
	"context"
	"net/netip"
	"time"

	"tandem/node/api"
	"tandem/node/api/panel"
	"tandem/node/api/reset"
	"tandem/node/call/rtpstats"
	"tandem/node/failover"
	"tandem/node/failover/repair"
	"tandem/node/host/faults"
	"tandem/node/host/group"
	"tandem/node/monitor/metrics"
)

// openAPI creates the API's handler.
func (n *Node) openAPI() error {
	rtp := rtpstats.New(n.id, n.cluster, n.calls) // a node without an API must still answer its peers
	if n.opts.HTTP == nil {
		return nil
	}
	exporter, err := metrics.Handler(n.sources())
	if err != nil {
		return err
	}
	cfg := api.Config{
		Node: string(n.id), Version: n.opts.Version, Witness: n.opts.Witness,
		Proposer: n.proposer, State: n, Cluster: n.cluster, Operator: n, Keyring: n, CDRs: n.opts.CDRs, Stats: n.stats, Traces: n, Vault: n.secrets.Vault,
		Background:    &n.replica.Background,
		Authenticated: n.web.Authenticated, Limited: &n.limited, RefusedSignIns: &n.refusedSignIns, DataDir: n.opts.DataDir,
		RejectedNotices: &n.rejectedNotices, Budgets: &n.budgets, Downloads: &n.downloads,
		Branches: n.Branches(), History: n.History(), Events: n.replica.Feed, SinkStatus: n.sinks.Status,
		Ready: n.Ready, Now: n.LogTime, Alarms: n.Alarms, Certificates: n.showCertificates, Metrics: exporter, Logger: n.log,
	}
	n.resets = reset.NewMailer(reset.Config{View: n.View, Propose: n.proposer.Propose, Channels: n.channels, Logger: n.log})
	cfg.Resets, cfg.Recordings, cfg.Relay = n.resets, n.Recordings(), n.opts.Relay
	cfg.MediaStats, cfg.Hosts, cfg.Manual, cfg.SIPPort = rtp.Of, n.usage.Hosts, n.opts.Manual, n.opts.SIP.Port
	cfg.H323Port, cfg.Repair, cfg.Enqueue = n.h323Port(), repair.Available(), n.proposer.Enqueue
	web := &n.opts.SIP.Secure
	cfg.CredentialKey, cfg.WebSocket = n.credentialKey(), api.WebSocket{Port: web.WebPort, Secure: web.Web}
	if leaf := web.Certificate.Leaf; leaf != nil {
		cfg.WebSocket.Names = leaf.DNSNames
	}
	if n.gateways != nil {
		cfg.Lookups, cfg.Ping = n.lookups.Answers, n.gateways.Ping
	}
	if n.opts.Faults != nil {
		n.opts.Faults.Host = n.faultHost()
		cfg.Chaos = n.opts.Faults
	}
	if n.handler, err = api.New(cfg); err != nil {
		return err
	}
	n.openPanel()
	return nil
}

// openPanel creates the handler for VOS3000 panels, which needs the API's handler.
func (n *Node) openPanel() {
	if n.opts.PanelPort == nil {
		return
	}
	cfg := n.opts.Panel
	cfg.API, cfg.Logger = n.handler, n.log
	cfg.Admitted = func(request context.Context) { n.web.Authenticated(request, "") }
	n.panel = panel.New(cfg)
}

// runAPI starts the HTTP servers and the jobs that only they need.
func (n *Node) runAPI(edge *group.Group) {
	if n.opts.HTTP != nil {
		edge.Run("statistics", n.stats.Run)
		edge.Run("password resets", n.resets.Run)
		edge.Run("spreading", n.spreader.Run)
		edge.Critical("api", func(ctx context.Context) error { return n.web.Serve(ctx, n.opts.HTTP, n.handler, n.log) })
	}
	if n.panel != nil {
		edge.Critical("panels", func(ctx context.Context) error { return n.web.Serve(ctx, n.opts.PanelPort, n.panel, n.log) })
	}
}

// sources returns the sources of the metrics.
func (n *Node) sources() metrics.Sources {
	s := metrics.Sources{
		Version: n.opts.Version, Cluster: n.cluster, State: n, Calls: n.calls, Admission: n.admission, CDRs: n.opts.CDRs,
		SIP: n.listeners.SIPStats, Media: n.listeners.MediaTotals, Transcoding: n.opts.Transcoding, Kernel: n.opts.Kernel,
	}
	s.H323 = n.listeners.H323Stats
	s.Broken, s.Differences = n.replica.Broken.Load, n.replica.Differences.Load
	s.Panics = n.panics.Total
	s.DeniedWaivers, s.ChargeRules = n.replica.Charges.DeniedWaivers, n.replica.Charges.ByRule
	s.Audio = n.replica.Audio.Each
	s.BadBackups, s.Inconsistent = n.origin.BadBackups, n.replica.Inconsistent.Load
	s.Stats, s.Recordings = n.stats, n.recordings.Stats
	s.Traces, s.History = n.traces.Stats, n.archive.Status
	s.APILimited, s.Throttled = n.limited.Totals, n.budgets.Rejected
	s.RefusedSignIns, s.RejectedNotices = n.refusedSignIns.Load, n.rejectedNotices.Load
	s.HTTPRejected, s.Profiles, s.ClusterExports = n.web.TurnedAway, n.downloads.Profiles, n.downloads.Exports
	s.PanelRequests = func() map[[2]string]uint64 { return n.panel.Totals() } // the handler is created later
	s.Sinks = n.sinks.Statuses
	s.Unacknowledged = n.unacked.Totals
	s.Takeover = func() failover.Takeover {
		t := n.failover.Stats()
		t.Conflicts = n.conflicts.Load()
		return t
	}
	s.Certificates = func() map[string]time.Time {
		ends := map[string]time.Time{}
		for _, c := range n.showCertificates() {
			ends[c.Name] = c.Ends.Time
		}
		return ends
	}
	s.Alarms = n.alarms.All
	if n.gateways != nil {
		s.Health, s.Lookups, s.Identities = n.gateways.Check, n.lookups.Counts, n.identities.Counts
	}
	if n.phones != nil {
		s.Phones, s.RAS = n.phones.Stats(), n.gatekeeper.Stats()
	}
	if n.outbox != nil {
		s.Outbox = n.outbox
	}
	return s
}

// faultHost describes this node to the fault injector.
func (n *Node) faultHost() faults.Host {
	at, err := netip.ParseAddrPort(n.opts.Cluster.Advertise)
	return faults.Host{DataDir: n.opts.DataDir, Dedicated: err == nil && !at.Addr().IsLoopback(), Drain: func(on bool) error {
		ctx, cancel := context.WithTimeout(context.Background(), faults.MaxFor)
		defer cancel()
		return n.failover.SetDrain(ctx, on)
	}}
}
