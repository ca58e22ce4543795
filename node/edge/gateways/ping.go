package gateways

import (
	"context"
	"net/netip"
	"time"

	"tandem/fsm/directory"
	"tandem/node/data/replica"
	"tandem/node/edge/health"
)

// Ping sends OPTIONS to all addresses of a routing gateway concurrently, even if the gateway is disabled or has health
// checks turned off. The results do not affect the gateway's health status.
func (d *Directory) Ping(ctx context.Context, g *directory.RoutingGateway) (all []health.Ping, _ error) {
	var addrs []netip.AddrPort
	for _, a := range g.Targets() {
		addrs = append(addrs, replica.AddrPort(a))
	}
	if len(addrs) == 0 && g.Host != "" {
		addrs = d.Resolve(g.Host, g.Transport(), 0)
	}
	results, sent := make(chan health.Ping, len(addrs)), time.Now()
	for _, addr := range addrs {
		d.probeGateway(health.Peer{Addr: addr, Via: g.Transport()}, func(status int) {
			results <- health.Ping{Addr: addr, Status: status, Took: time.Since(sent)}
		})
	}
	for range addrs {
		select {
		case p := <-results:
			all = append(all, p)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return all, nil
}
