package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/render"
	"tandem/node/client"
)

func (a *app) fraudCommand() *cobra.Command {
	return group("fraud", "Customers who have broken a fraud rule", a.fraudList(), a.fraudClear())
}

func (a *app) fraudList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List open incidents with their evidence", Args: cobra.NoArgs}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Incidents(ctx)
		if err != nil {
			return err
		}
		type I = client.Incident
		return render.List(a.printer(), list.Items, []render.Column[I]{
			col("ACCOUNT", func(i I) any { return i.Account }),
			col("RULE", func(i I) any { return i.Rule }),
			col("ACTION", func(i I) any { return i.Action }),
			col("SINCE", func(i I) any { return i.Since }),
			col("UNTIL", func(i I) any { return i.Until }),
			col("EVIDENCE", func(i I) any { return i.Evidence }),
			col("CALLEE", func(i I) any { return i.Callee }),
			col("ENDED", func(i I) any { return i.Ended }),
			col("REFUSED", func(i I) any { return i.Refused }),
		})
	})
	return cmd
}

func (a *app) fraudClear() *cobra.Command {
	cmd := &cobra.Command{Use: "clear ACCOUNT", Short: "Lift a customer's incidents and start counting afresh", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.ClearIncidents(ctx, args[0])
		if err != nil {
			return err
		}
		return a.changed(change{What: fmt.Sprintf("fraud incidents of account %q cleared", args[0]), Index: done.Index})
	})
	return cmd
}

func (a *app) fraudDryRun() *cobra.Command {
	cmd := &cobra.Command{
		Use: "dry-run ID", Short: "Show what a rule would have done to the calls of the last day", Args: cobra.ExactArgs(1),
		Example: "  tandem fraud-rule create dear --min-price 0.30 --disabled\n  tandem fraud-rule dry-run dear",
	}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		run, err := c.DryRunFraudRule(ctx, args[0])
		if err != nil {
			return err
		}
		p := a.printer()
		if p.Format == render.Table {
			err := a.say("the rule watches %d of %d calls since %s; customers who would have broken it: %d\n", run.Watched, run.Records, p.Text(run.Since), len(run.Findings))
			if err != nil || len(run.Findings) == 0 {
				return err
			}
		}
		type F = client.Finding
		return render.List(p, run.Findings, []render.Column[F]{
			col("ACCOUNT", func(f F) any { return f.Account }),
			col("AT", func(f F) any { return f.At }),
			col("EVIDENCE", func(f F) any { return f.Evidence }),
			col("CALLEE", func(f F) any { return f.Callee }),
			col("WOULD REFUSE", func(f F) any { return f.Refused }),
			col("WORTH", func(f F) any { return f.Fees }),
		})
	})
	return cmd
}
