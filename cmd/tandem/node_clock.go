package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

// notableOffset is the largest difference between the cluster's clock and the hosts' clocks that needs no action.
const notableOffset = 4 * time.Second

func (a *app) clockCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "clock", Short: "Compare the cluster's time with the hosts' clocks, and correct it", Args: cobra.NoArgs,
		Long: "Shows the hosts' clocks and the cluster's time. CDRs, prices and expiry dates use the cluster's time.\n" +
			"If the cluster's time is behind, for example after all nodes were down for more than 15 minutes,\n" +
			"add --advance to move it forward. See tandem help clock.",
		Example: "  tandem cluster clock\n  tandem cluster clock --advance --yes",
	}
	advance := cmd.Flags().Bool("advance", false, "move the cluster's time forward to the hosts' clocks; this cannot be undone")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		clock, _, err := c.Cluster().Clock(ctx)
		if err != nil {
			return err
		}
		behind := clock.Hosts.Sub(clock.Cluster.Time).Round(time.Second)
		if !*advance {
			direction, next := "BEHIND", ""
			if behind < 0 {
				direction = "AHEAD"
			}
			if behind.Abs() > notableOffset {
				next = "check the hosts' clocks, then follow tandem help clock"
			}
			return render.Object(a.Printer(), clock, []render.Column[client.Clock]{
				cli.Col("CLUSTER", func(k client.Clock) any { return k.Cluster }),
				cli.Col("HOSTS", func(k client.Clock) any { return k.Hosts }),
				cli.Col(direction, func(client.Clock) any { return behind.Abs().String() }),
				cli.Col("HOSTS AGREE", func(k client.Clock) any { return k.Agreed }),
				cli.Col("NEXT", func(client.Clock) any { return next }),
			})
		}
		if !a.Flags.Yes && behind > 0 {
			return &cli.Failure{
				Code: cli.ExitFailed, What: "the cluster's time was not changed",
				Why:  fmt.Sprintf("it would advance by %v to %s, which cannot be undone", behind, clock.Hosts.UTC().Format(time.RFC3339)),
				Next: "if that time is right, repeat the command with --yes",
			}
		}
		_, r, err := c.Cluster().AdvanceClock(ctx, client.Time{Time: time.Now()})
		if err != nil {
			return fmt.Errorf("the cluster's time was not changed: %w", err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("the cluster's time advanced by %v", max(behind, 0)), Index: r.Index})
	})
	return cmd
}
