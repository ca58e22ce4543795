package gateways

import (
	"log/slog"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/node/call"
)

// backoffs suspends routing to a gateway that responds with Retry-After. An overloaded gateway repeats the header in
// every rejection, but only one GatewayHealth command is committed for each suspension. Retry-After is ignored unless
// it comes from a routing gateway.
type backoffs struct {
	out     func(gateway string) (out, known bool) // reports whether the gateway is already backed off, and whether it exists
	propose call.Proposer
	log     *slog.Logger

	mu    sync.Mutex      // guards the map below
	under map[string]bool // gateways whose GatewayHealth command is being committed
}

// Backoff takes a routing gateway out of routing for the time that the gateway has requested with Retry-After. It does
// not wait for the commit.
func (d *Directory) Backoff(gateway string, wait time.Duration) { d.backoffs.take(gateway, wait) }

func (d *Directory) newBackoffs() *backoffs {
	return &backoffs{propose: d.cfg.Proposer, log: d.cfg.Logger, under: map[string]bool{}, out: func(gateway string) (out, known bool) {
		now := d.logTime()
		d.cfg.State.View(func(s *fsm.State) {
			var g directory.RoutingGateway
			g, known = s.Directory.RoutingGateway(gateway)
			out = g.OutUntil > now
		})
		return out, known
	}}
}

// take handles a Retry-After of duration d from a gateway. It does not block.
func (b *backoffs) take(gateway string, d time.Duration) {
	if out, known := b.out(gateway); out || !known || !b.begin(gateway) {
		return
	}
	body := &directory.GatewayHealth{Gateway: gateway, Out: d, Reason: "Retry-After"}
	b.propose.Submit(call.Command{Priority: cluster.PriorityStart, Flow: call.AdminFlow, Body: body}, func(_ fsm.Result, err error) {
		b.mu.Lock()
		delete(b.under, gateway)
		b.mu.Unlock()
		if err != nil {
			b.log.Warn("recording a gateway's Retry-After pause failed", "gateway", gateway, "err", err)
		}
	})
}

// begin records that this node is reporting a gateway's Retry-After to the cluster. It returns false if a report for
// that gateway is already in progress.
func (b *backoffs) begin(gateway string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.under[gateway] {
		return false
	}
	b.under[gateway] = true
	return true
}
