package main

import (
	"context"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) menuTry() *cobra.Command {
	cmd := &cobra.Command{
		Use: "try ID [INPUT...]", Args: cobra.MinimumNArgs(1), Short: "Try a voice menu without a call",
		Long: "Try a voice menu without a call. Whenever the menu waits, it takes the next INPUT: keys, an HTTP response,\n" +
			"timeout, or the outcome of a dialled call (answered, busy or no-answer). Nothing is dialled or charged.",
		Example: "  tandem number menu try front 1 answered",
	}
	caller := cmd.Flags().String("caller", "", "the number that replaces the placeholder {caller}")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		events, err := c.TryMenu(ctx, args[0], *caller, args[1:])
		if err != nil {
			return err
		}
		type E = client.MenuEvent
		return render.List(a.Printer(), events.Items, []render.Column[E]{
			cli.Col("STEP", func(e E) any { return e.Step }),
			cli.Col("SAY", func(e E) any { return e.Say }),
			cli.Col("THEN", func(e E) any { return e.Then }),
			cli.Col("VALUE", func(e E) any { return e.Value }),
		})
	})
	return cmd
}
