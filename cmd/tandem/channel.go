package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) channelCommand() *cobra.Command {
	return a.entityCommand(core.SubjectChannel, a.channelTest(), a.channelUndelivered(), a.channelRetry(), a.channelDiscard())
}

func (a *app) channelTest() *cobra.Command {
	cmd := &cobra.Command{Use: "test ID", Short: "Send a test message through a channel", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		test, err := c.TestChannel(ctx, args[0])
		if err != nil {
			return err
		}
		if test.Error != "" {
			return &cli.Failure{
				Code: cli.ExitFailed, What: fmt.Sprintf("node %s cannot send to channel %q", test.Node, args[0]), Why: test.Error,
				Next: "check the channel's settings with tandem alarm channel show " + args[0] + ", and test it again",
			}
		}
		return render.Object(a.Printer(), test, []render.Column[client.ChannelTest]{cli.Col("ACCEPTED FROM", func(t client.ChannelTest) any { return t.Node })})
	})
	return cmd
}

func (a *app) channelUndelivered() *cobra.Command {
	cmd := &cobra.Command{Use: "undelivered", Short: "List alarm notifications that could not be delivered", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, cli.Page(0), c.Deliveries))
		if err != nil {
			return err
		}
		type D = client.Delivery
		return render.List(a.Printer(), items, []render.Column[D]{
			cli.Col("AT", func(d D) any { return d.At }),
			cli.Col("CHANNEL", func(d D) any { return d.Channel }),
			cli.Col("ALARM", func(d D) any { return id(d.Alarm.ID) }),
			cli.Col("CHANGE", func(d D) any { return d.Change }),
			cli.Col("ATTEMPTS", func(d D) any { return d.Attempts }),
			cli.Col("NEXT ATTEMPT", func(d D) any { return d.Due }),
			cli.Col("ERROR", func(d D) any { return d.Error }),
		})
	})
	return cmd
}

func (a *app) channelRetry() *cobra.Command {
	cmd := &cobra.Command{Use: "retry ID", Short: "Retry all failed messages of a channel now", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.RetryDeliveries(ctx, args[0])
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: cli.Count(int(done.Count), "message") + " queued again", Index: done.Index, Object: done})
	})
	return cmd
}

func (a *app) channelDiscard() *cobra.Command {
	cmd := &cobra.Command{Use: "discard ID", Short: "Discard the failed messages of a channel", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		if !a.Flags.Yes {
			return cli.Refused(fmt.Sprintf("discard the messages of channel %q", args[0]), "the messages will never be sent; the alarm history is kept")
		}
		done, err := c.DiscardDeliveries(ctx, args[0])
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: cli.Count(int(done.Count), "message") + " discarded", Index: done.Index, Object: done})
	})
	return cmd
}
