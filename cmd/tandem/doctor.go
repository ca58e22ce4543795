package main

import (
	"context"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) doctorCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "doctor", Short: "List settings that are valid but suspicious", Args: cobra.NoArgs,
		Long: "Lists settings that are valid but probably not intended, such as a carrier without a rate table.\n" +
			"It changes nothing. To apply a fix, use the set command of the object, as in the examples.\n" +
			"For the health of the nodes, use tandem status.",
		Example: "  tandem config doctor\n  tandem account set acme --rate-table std\n  tandem gateway set telco-out --disabled=false",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		found, err := c.Findings(ctx)
		if err != nil {
			return err
		}
		if len(found.Items) == 0 && a.Flags.Format == render.Table {
			return a.Say("no suspicious settings found\n")
		}
		type F = client.SettingFinding
		return render.List(a.Printer(), found.Items, []render.Column[F]{
			cli.Col("KIND", func(f F) any { return f.Entity }),
			cli.Col("ID", func(f F) any { return f.ID }),
			cli.Col("PROBLEM", func(f F) any { return f.Problem }),
			cli.Col("FIX", func(f F) any { return f.Fix }),
		})
	})
	return cmd
}
