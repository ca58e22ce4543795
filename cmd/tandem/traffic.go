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
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) trafficCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "stats", Args: cobra.NoArgs, Short: "Show recent ASR, ACD, PDD and revenue by minute, account or gateway",
		Example: "  tandem calls stats --by routing_gateway --last 15m\n  tandem calls stats --by account --name acme --last 24h --step 1h",
	}
	var q client.TrafficQuery
	f := cmd.Flags()
	f.StringVar(&q.By, "by", "", "group the rows by account, carrier, mapping_gateway or routing_gateway")
	f.StringVar(&q.Name, "name", "", "only this account or gateway; requires --by")
	f.IntVar(&q.Top, "top", 0, "only this many accounts or gateways, those with the most attempts")
	last := f.Duration("last", time.Hour, "length of the period")
	to := f.String("to", "", "end of the period: a day (2026-11-21), an age (24h) or RFC 3339; the default is now")
	step := f.Duration("step", 0, "show one row for each interval of this length, in whole minutes")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) (err error) {
		if q.To, err = a.moment(*to, time.Now()); err != nil {
			return cli.BadUsage("--to: %v", err)
		}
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
			cli.Col("LOSS", func(t T) any {
				if t.Loss == nil {
					return nil
				}
				return fmt.Sprintf("%.2f %%", *t.Loss)
			}),
			cli.Col("JITTER", func(t T) any { return cli.OrNothing(t.Jitter) }),
			cli.Col("ROUND TRIP", func(t T) any { return cli.OrNothing(t.RoundTrip) }),
			cli.Col("REVENUE", func(t T) any { return byCurrency(t.Revenue) }),
			cli.Col("COST", func(t T) any {
				if t.UnknownCostCalls > 0 {
					return strings.TrimPrefix(byCurrency(t.Cost)+", unknown for "+cli.Count(int(t.UnknownCostCalls), "call"), ", ")
				}
				return byCurrency(t.Cost)
			}),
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
