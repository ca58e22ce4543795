package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

func (a *app) fraudCommand() *cobra.Command {
	return cli.Group("fraud", "Review toll fraud incidents, and set up fraud rules", a.fraudList(), a.fraudClear())
}

func (a *app) fraudRuleCommand() *cobra.Command {
	n := a.noun(core.SubjectFraudRule)
	show := n.show(func(t target) error {
		columns := settingColumns(t.Entity, func(*schema.Field) bool { return true })
		if a.Flags.Format == render.Table { // a built-in rule consists mostly of defaults
			for i, f := range t.old.Settings {
				if !f.IsSet() && (f.Default != "" || f.Name == "action") {
					columns[i+1].Value = func(settings.Object) any { return "default: " + cmp.Or(f.Default, f.String()) }
				}
			}
		}
		return render.Object(a.Printer(), t.old, columns)
	})
	return n.group(n.list(), show, n.create(), n.set(), n.remove(), a.fraudDryRun())
}

func (a *app) fraudList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List open fraud incidents with their evidence", Args: cobra.NoArgs}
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

func (a *app) fraudClear() *cobra.Command {
	cmd := &cobra.Command{Use: "clear ACCOUNT", Short: "Clear a customer's fraud incidents and reset its fraud counters", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.ClearIncidents(ctx, args[0])
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("fraud incidents of account %q cleared", args[0]), Index: done.Index})
	})
	return cmd
}

func (a *app) fraudDryRun() *cobra.Command {
	cmd := &cobra.Command{
		Use: "dry-run ID", Short: "Show how a fraud rule would have affected the calls of the last day", Args: cobra.ExactArgs(1),
		Example: "  tandem fraud rule create expensive --min-price 0.30 --disabled\n  tandem fraud rule dry-run expensive",
	}
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, args []string) error {
		run, err := c.DryRunFraudRule(ctx, args[0])
		if err != nil {
			return err
		}
		return a.showFraudRun(run, "")
	})
	return cmd
}

// showFraudRun prints how a fraud rule would have affected past calls. The note follows the summary.
func (a *app) showFraudRun(run client.DryRun, note string) error {
	if run.Partial {
		a.warnPartial()
	}
	p := a.Printer()
	if p.Format == render.Table {
		err := a.Say("the rule applies to %d of %d calls since %s; customers that would have violated it: %d%s\n", run.Watched, run.CDRs, p.Text(run.Since), len(run.Findings), note)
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
}
