package gateways

import (
	"log/slog"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/call"
)

// backoffs commits that gateways want to be left alone for a while: once for
// each wish, though every call that a full gateway refuses brings it again. What is no
// routing gateway, a phone, has none.
type backoffs struct {
	out     func(gateway string) (out, known bool) // as the state has it
	propose call.Proposer
	log     *slog.Logger

	mu    sync.Mutex      // guards under
	under map[string]bool // way
}

// Backoff returns what hears of a gateway's Retry-After and commits it, without blocking.
func (d *Directory) Backoff() func(gateway string, wait time.Duration) {
	b := &backoffs{propose: d.cfg.Proposer, log: d.cfg.Logger, under: map[string]bool{}, out: func(gateway string) (out, known bool) {
		now := d.logTime()
		d.cfg.State.View(func(s *fsm.State) {
			var g fsm.RoutingGateway
			g, known = s.RoutingGateway(gateway)
			out = g.OutUntil > now
		})
		return out, known
	}}
	return b.take
}

// take hears of a Retry-After. It does not block.
func (b *backoffs) take(gateway string, d time.Duration) {
	if out, known := b.out(gateway); out || !known || !b.begin(gateway) {
		return
	}
	body := &fsm.GatewayHealth{Gateway: gateway, Out: d, Reason: "Retry-After"}
	b.propose.Submit(call.Command{Priority: cluster.PriorityStart, Flow: call.AdminFlow, Body: body}, func(_ fsm.Result, err error) {
		b.mu.Lock()
		delete(b.under, gateway)
		b.mu.Unlock()
		if err != nil {
			b.log.Warn("gateway back-off not committed", "gateway", gateway, "err", err)
		}
	})
}

// begin reports whether no command about a gateway is under way, and notes one.
func (b *backoffs) begin(gateway string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.under[gateway] {
		return false
	}
	b.under[gateway] = true
	return true
}
