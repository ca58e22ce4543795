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

func (a *app) searchCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "search WORD...", Args: cobra.MinimumNArgs(1), Short: "Find objects, numbers, invoices, settings and manual pages",
		Example: "  tandem config search acme\n  tandem config search retention",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		list, err := c.Search(ctx, strings.Join(args, " "))
		if err != nil {
			return err
		}
		if list.Partial {
			fmt.Fprintln(cmd.ErrOrStderr(), "Very long lists were searched only by ID. To search all their fields, use their list command.")
		}
		type H = client.SearchHit
		return render.List(a.Printer(), list.Items, []render.Column[H]{
			cli.Col("KIND", func(h H) any { return h.Kind }),
			cli.Col("TYPE", func(h H) any { return h.Entity }),
			cli.Col("ID", func(h H) any { return h.ID }),
			cli.Col("TITLE", func(h H) any { return h.Title }),
		})
	})
	return cmd
}
