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

// Showcase runs a small demo wholesaler until ctx ends, so that users can explore the console. It has three nodes, one
// day of simulated history, and real calls from then on.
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

	// Start the live calls immediately, so that the charts show no gap between the demo's simulated history and the
	// live traffic.
	calling, hangUp := context.WithCancel(ctx)
	defer hangUp()
	ended := make(chan error, 1)
	go func() { ended <- callUntilDone(calling, cluster) }()
	if err := welcome(ctx, cluster, show); err != nil {
		hangUp()
		return errors.Join(err, <-ended)
	}
	return <-ended
}

// welcome finishes setting up the demo cluster and prints suggestions for what the user can try.
func welcome(ctx context.Context, cluster *local.Cluster, show *show) error {
	portalUser := customers[0].id
	for user, role := range map[string]string{portalUser: access.RolePortal, reseller: access.RoleReseller} {
		settings := client.Patch{"role": role, "account": user, "password": cluster.Password()}
		if _, err := cluster.Client().CreateObject(ctx, fsm.EntityOf(core.SubjectUser).Path, user, settings); err != nil {
			return err
		}
	}
	show.event("to see the console as a customer, sign in as %s; as a reseller, sign in as %s; the password is the same", portalUser, reseller)
	if err := errors.Join(createLiveObjects(ctx, cluster), awaitVoters(ctx, cluster)); err != nil {
		return err
	}
	show.event("calls are running; try kill -9 %d (%s) and watch the console; press Ctrl-C to stop the demo", cluster.PID(0), cluster.Name(0))
	return nil
}

// awaitVoters waits until all nodes are voters, so that the cluster survives the loss of any one node.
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
	running.Go(func() { stop(keepRegistered(ctx, cluster)) })
	for _, c := range customers {
		warmUp := int(50 * c.cps)
		callers, err := load.NewCallers(load.CallersConfig{
			Listen: listen, Addr: netip.AddrPortFrom(c.ip, sipPort), Targets: targets(cluster),
			CPS: c.cps, RTP: true, Caller: anyCaller, Callee: calleesAfter(warmUp), Rush: warmUp, Drain: time.Millisecond,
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
