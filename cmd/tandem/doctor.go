package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) doctorCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "doctor", Short: "List what is missing in the configuration", Args: cobra.NoArgs,
		Long: "Lists what each object lacks, such as a carrier without a rate table or a DID without a target.\n" +
			"It changes nothing. To apply a fix, run its command. Words in capitals stand for your input.\n" +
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
			cli.Col("BLOCKS", func(f F) any { return f.Blocks }),
			cli.Col("PROBLEM", func(f F) any { return f.Problem }),
			cli.Col("FIX", func(f F) any { return f.Fix }),
			cli.Col("COMMAND", func(f F) any { return f.Command }),
		})
	})
	return cmd
}

// readinessOf returns the readiness of an object if the output is for a person. It ignores errors, because the command
// that asks has already succeeded.
func (a *app) readinessOf(ctx context.Context, c *client.Client, t target) (r client.Readiness) {
	if !a.Flags.Quiet && a.Flags.Format == render.Table {
		r, _ = c.Readiness(ctx, t.Name(), t.id)
	}
	return r
}

// usersLine names the objects that use an object, or returns "" if there are none.
func usersLine(r client.Readiness) string {
	var names []string
	for _, user := range r.UsedBy {
		names = append(names, user.Entity+" "+user.ID)
	}
	if r.MoreUsers {
		names = append(names, "and more")
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("used by: %s\n", strings.Join(names, ", "))
}
