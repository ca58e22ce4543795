package demo

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
)

// Showcase runs a small wholesaler until ctx ends, for people to look around in the
// console: three nodes, a simulated day behind them, and real calls from now on.
func Showcase(ctx context.Context, cfg Config) (err error) {
	cfg.complete()
	show := newShow(cfg)
	defer show.end()
	show.event("simulating a day of calls")
	cluster, stop, err := start(ctx, cfg, show, func(first config.Config) error { return recovery.Seed(first, playPast) })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()

	guest := customers[0].id
	settings := client.Patch{"role": access.RolePortal, "account": guest, "password": cluster.Password()}
	if _, err := cluster.Client().CreateObject(ctx, fsm.EntityOf(core.SubjectUser), guest, settings); err != nil {
		return err
	}
	show.event("a customer's view: user %s, the same password", guest)
	if err := awaitVoters(ctx, cluster); err != nil {
		return err
	}
	show.event("calls are flowing; try kill -9 %d (%s) and watch the console; Ctrl-C ends it all", cluster.PID(0), cluster.Name(0))
	return callUntilDone(ctx, cluster)
}

// awaitVoters waits until the nodes that have joined the first one vote, so that any may die.
func awaitVoters(ctx context.Context, cluster *local.Cluster) error {
	for {
		if status, _, err := cluster.Client().Status(ctx); err != nil || status.Survives > 0 {
			return err
		}
		if err := until(ctx, time.Now().Add(redraw)); err != nil {
			return err
		}
	}
}

// callUntilDone runs customers and carriers until ctx ends or one of them fails.
func callUntilDone(parent context.Context, cluster *local.Cluster) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancelCause(parent)
	defer stop(nil)
	for _, c := range carriers {
		carrier, err := load.NewCarrier(load.CarrierConfig{
			Listen: listen, Addr: netip.AddrPortFrom(c.ip, sipPort), Think: c.pdd, Ring: answerAfter - c.pdd, RTP: true, Talk: talk, Refuse: c.refusal,
		})
		if err != nil {
			return err
		}
		running.Go(func() { stop(carrier.Run(ctx)) })
	}
	for _, c := range customers {
		callers, err := load.NewCallers(load.CallersConfig{
			Listen: listen, Addr: netip.AddrPortFrom(c.ip, sipPort), Targets: targets(cluster),
			CPS: c.cps, RTP: true, Caller: anyCaller, Callee: anyCallee, Drain: time.Millisecond,
		})
		if err != nil {
			return err
		}
		running.Go(func() {
			_, err := callers.Run(ctx)
			stop(err)
		})
	}
	if <-ctx.Done(); parent.Err() != nil {
		return nil
	}
	return context.Cause(ctx)
}
