package node

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"tandem/node/api"
	"tandem/node/metrics"
)

// Bounds of the HTTP server against slow or silent clients.
const (
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 60 * time.Second // an import of a large rate table over a slow line
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 32 << 10        // each of thousands of connections may take as much
	stopTimeout       = 5 * time.Second // for requests in progress when the node stops
)

// openAPI makes the API's handler.
func (n *Node) openAPI() error {
	if n.opts.HTTP == nil {
		return nil
	}
	exporter, err := metrics.Handler(n.sources())
	if err != nil {
		return err
	}
	cfg := api.Config{
		Node: string(n.id), Version: n.opts.Version, Witness: n.opts.Witness,
		Proposer: n.proposer, State: n, Cluster: n.cluster, Operator: n, Keyring: n, CDRs: n.opts.CDRs, Traces: n, Vault: n.vault,
		Authenticated: n.visitors.authenticated, RefusedSignIns: &n.refusedSignIns, DataDir: n.opts.DataDir,
		Ready: n.Ready, Now: n.LogTime, Alarms: n.Alarms, Certificates: n.showCertificates, Metrics: exporter, Logger: n.log,
	}
	if n.opts.Faults != nil {
		cfg.Chaos = n.opts.Faults
	}
	n.handler, err = api.New(cfg)
	return err
}

// sources is where the metrics come from.
func (n *Node) sources() metrics.Sources {
	s := metrics.Sources{
		Version: n.opts.Version, Cluster: n.cluster, State: n, Calls: n.calls, Admission: n.admission, CDRs: n.opts.CDRs,
		SIP: n.listeners.SIPStats, Media: n.listeners.MediaTotals,
	}
	s.Broken = n.replica.broken.Load
	s.RefusedSignIns = n.refusedSignIns.Load
	s.Visitors = n.visitors.turnedAway
	s.Unacknowledged = n.unacked.totals
	s.Takeover = func() metrics.Takeover {
		t := n.failover.Stats()
		t.Conflicts = n.conflicts.Load()
		return t
	}
	s.Certificates = func() map[string]time.Time {
		ends := map[string]time.Time{}
		for _, c := range n.Certificates() {
			ends[c.Name] = c.Ends
		}
		return ends
	}
	s.Alarms = n.alarms.All
	if n.gateways != nil {
		s.Health = n.gateways.check
	}
	if n.phones != nil {
		s.Phones = n.phones.Stats()
	}
	if n.outbox != nil {
		s.Outbox = n.outbox
	}
	return s
}

// serveAPI answers HTTP until ctx ends.
func (n *Node) serveAPI(ctx context.Context) error {
	if n.opts.HTTP == nil {
		<-ctx.Done()
		return nil
	}
	srv := &http.Server{
		Handler:           n.handler,
		ConnContext:       n.visitors.enter,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnState:         n.visitors.turned,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		IdleTimeout:       idleTimeout,
		ErrorLog:          slog.NewLogLogger(n.log.Handler(), slog.LevelDebug),
	}
	failed := make(chan error, 1)
	go func() { failed <- srv.Serve(n.opts.HTTP) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	err := srv.Shutdown(stop)
	if err != nil {
		err = errors.Join(err, srv.Close())
	}
	if served := <-failed; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}
