package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/render"
	"tandem/node/api/client"
)

func (a *app) profitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "profit", Args: cobra.NoArgs, Short: "Revenue, cost and profit of calls, the worst first",
		Example: "  tandem profit --by destination --account acme --from 2026-11-01",
	}
	var q client.ProfitQuery
	f := cmd.Flags()
	f.StringVar(&q.By, "by", "customer", "customer, vendor, destination or day")
	from := f.String("from", "24h", "ended at or after: RFC 3339, an age or a day, as in cdr search")
	to := f.String("to", "", "ended before, as --from")
	f.StringVar(&q.Account, "account", "", "only the calls of this client, agent or vendor")
	f.StringVar(&q.Agent, "agent", "", "the profit of this agent in place of ours")
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, _ []string) (err error) {
		now := time.Now()
		if q.From, err = a.moment(*from, now); err != nil {
			return badUsage("--from: %v", err)
		}
		if q.To, err = a.moment(*to, now); err != nil {
			return badUsage("--to: %v", err)
		}
		list, err := c.Profits(ctx, q)
		if err != nil {
			return err
		}
		if list.Partial {
			a.warnPartial()
		}
		type P = client.Profit
		return render.List(a.printer(), list.Items, []render.Column[P]{
			col(strings.ToUpper(q.By), func(p P) any { return p.Name }),
			col("CALLS", func(p P) any { return p.Calls }),
			col("TALK", func(p P) any { return p.Talk }),
			col("REVENUE", func(p P) any { return p.Revenue }),
			col("COST", func(p P) any { return p.Cost }),
			col("PROFIT", func(p P) any { return p.Profit }),
			col("CUR", func(p P) any { return p.Currency }),
		})
	})
	return cmd
}
