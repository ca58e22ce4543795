package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/node/client"
)

func (a callCommands) trafficCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "traffic", Args: cobra.NoArgs, Short: "ASR, ACD, PDD and money, by minute, account or gateway",
		Example: "  tandem traffic --by egress --last 15m\n  tandem traffic --by account --name acme --last 24h --step 1h",
	}
	var q client.TrafficQuery
	f := cmd.Flags()
	f.StringVar(&q.By, "by", "", "a row for each account, vendor, ingress or egress")
	f.StringVar(&q.Name, "name", "", "only this account or gateway; goes with --by")
	last := f.Duration("last", time.Hour, "how far back, from a minute to 168h")
	step := f.Duration("step", 0, "a row for each period of this length, in whole minutes")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		q.Minutes, q.Step = int(last.Minutes()), int(step.Minutes())
		list, err := c.Traffic(ctx, q)
		if err != nil {
			return err
		}
		type T = client.Traffic
		return render.List(a.Printer(), list.Items, []render.Column[T]{
			cli.Col("NAME", func(t T) any { return t.Name }),
			cli.Col("FROM", func(t T) any { return t.From }),
			cli.Col("ATTEMPTS", func(t T) any { return t.Attempts }),
			cli.Col("ANSWERED", func(t T) any { return t.Answered }),
			cli.Col("ASR", func(t T) any { return fmt.Sprintf("%.1f %%", t.ASR) }),
			cli.Col("ACD", func(t T) any { return t.ACD }),
			cli.Col("PDD", func(t T) any { return t.PDD }),
			cli.Col("REVENUE", func(t T) any { return byCurrency(t.Revenue) }),
			cli.Col("COST", func(t T) any { return byCurrency(t.Cost) }),
		})
	})
	return cmd
}

func byCurrency(amounts map[string]billing.Amount) string {
	var parts []string
	for _, currency := range slices.Sorted(maps.Keys(amounts)) {
		parts = append(parts, fmt.Sprintf("%s %s", amounts[currency], currency))
	}
	return strings.Join(parts, ", ")
}
