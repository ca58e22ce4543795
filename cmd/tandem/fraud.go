package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/node/client"
)

func (a callCommands) fraudCommand() *cobra.Command {
	return cli.Group("fraud", "Customers who have broken a fraud rule", a.fraudList(), a.fraudClear())
}

func (a callCommands) fraudList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List open incidents with their evidence", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Incidents(ctx)
		if err != nil {
			return err
		}
		type I = client.Incident
		return render.List(a.Printer(), list.Items, []render.Column[I]{
			cli.Col("ACCOUNT", func(i I) any { return i.Account }),
			cli.Col("RULE", func(i I) any { return i.Rule }),
			cli.Col("ACTION", func(i I) any { return i.Action }),
			cli.Col("SINCE", func(i I) any { return i.Since }),
			cli.Col("UNTIL", func(i I) any { return i.Until }),
			cli.Col("EVIDENCE", func(i I) any { return i.Evidence }),
			cli.Col("CALLEE", func(i I) any { return i.Callee }),
			cli.Col("ENDED", func(i I) any { return i.Ended }),
			cli.Col("REFUSED", func(i I) any { return i.Refused }),
		})
	})
	return cmd
}

func (a callCommands) fraudClear() *cobra.Command {
	cmd := &cobra.Command{Use: "clear ACCOUNT", Short: "Lift a customer's incidents and start counting afresh", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.ClearIncidents(ctx, args[0])
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("fraud incidents of account %q cleared", args[0]), Index: done.Index})
	})
	return cmd
}

func (a callCommands) fraudDryRun() *cobra.Command {
	cmd := &cobra.Command{
		Use: "dry-run ID", Short: "Show what a rule would have done to the calls of the last day", Args: cobra.ExactArgs(1),
		Example: "  tandem fraud-rule create dear --min-price 0.30 --disabled\n  tandem fraud-rule dry-run dear",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		run, err := c.DryRunFraudRule(ctx, args[0])
		if err != nil {
			return err
		}
		p := a.Printer()
		if p.Format == render.Table {
			err := a.Say("the rule watches %d of %d calls since %s; customers who would have broken it: %d\n", run.Watched, run.Records, p.Text(run.Since), len(run.Findings))
			if err != nil || len(run.Findings) == 0 {
				return err
			}
		}
		type F = client.Finding
		return render.List(p, run.Findings, []render.Column[F]{
			cli.Col("ACCOUNT", func(f F) any { return f.Account }),
			cli.Col("AT", func(f F) any { return f.At }),
			cli.Col("EVIDENCE", func(f F) any { return f.Evidence }),
			cli.Col("CALLEE", func(f F) any { return f.Callee }),
			cli.Col("WOULD REFUSE", func(f F) any { return f.Refused }),
			cli.Col("WORTH", func(f F) any { return f.Fees }),
		})
	})
	return cmd
}
