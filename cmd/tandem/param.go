package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node/client"
)

func (a *app) paramCommand() *cobra.Command {
	return cli.Group("param", "System parameters", a.paramList(), a.paramGet(), a.paramSet())
}

func (a *app) paramList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List system parameters", Args: cobra.NoArgs}
	vos := cmd.Flags().Bool("vos", false, "show VOS3000's defaults beside ours")
	changed := cmd.Flags().Bool("changed", false, "only those that are not at their default")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Parameters(ctx)
		if err != nil {
			return err
		}
		items := list.Items
		if *changed {
			items = nil
			for _, p := range list.Items {
				if p.Changed {
					items = append(items, p)
				}
			}
		}
		type P = client.Parameter
		columns := []render.Column[P]{
			cli.Col("NAME", func(p P) any { return p.Name }),
			cli.Col("VALUE", func(p P) any { return p.Value }),
			cli.Col("DEFAULT", func(p P) any { return p.Default }),
			cli.Col("UNIT", func(p P) any { return p.Unit }),
			cli.Col("ABOUT", func(p P) any { return p.About }),
		}
		if *vos {
			columns = append(columns[:3:3], append([]render.Column[P]{cli.Col("VOS", func(p P) any { return p.Vendor })}, columns[3:]...)...)
		}
		return render.List(a.Printer(), items, columns)
	})
	return cmd
}

func (a *app) paramGet() *cobra.Command {
	cmd := &cobra.Command{Use: "get NAME", Short: "Show a system parameter by its name or an alias", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		p, _, err := c.Parameter(ctx, args[0])
		if err != nil {
			return err
		}
		type P = client.Parameter
		return render.Object(a.Printer(), p, []render.Column[P]{
			cli.Col("NAME", func(p P) any { return p.Name }),
			cli.Col("VALUE", func(p P) any { return p.Value }),
			cli.Col("DEFAULT", func(p P) any { return p.Default }),
			cli.Col("VOS", func(p P) any { return p.Vendor }),
			cli.Col("UNIT", func(p P) any { return p.Unit }),
			cli.Col("RANGE", func(p P) any { return p.Range }),
			cli.Col("GROUP", func(p P) any { return p.Group }),
			cli.Col("ALIASES", func(p P) any { return p.Aliases }),
			cli.Col("ABOUT", func(p P) any { return p.About }),
		})
	})
	return cmd
}

func (a *app) paramSet() *cobra.Command {
	cmd := &cobra.Command{Use: "set NAME VALUE", Short: "Change a system parameter", Args: cobra.ExactArgs(2)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		old, _, err := c.Parameter(ctx, args[0])
		if err != nil {
			return fmt.Errorf("parameter %s not set: %w", args[0], err)
		}
		if old.Value == args[1] {
			return a.Unchanged("parameter %s", old.Name)
		}
		p, r, err := c.SetParameter(ctx, args[0], args[1])
		if err != nil {
			return fmt.Errorf("parameter %s not set: %w", args[0], err)
		}
		return a.Changed(cli.Change{
			What: "parameter " + p.Name + " set", Index: r.Index, Object: p,
			Changes: []settings.Change{{Name: p.Name, Old: old.Value, New: p.Value}},
			Undo:    fmt.Sprintf("tandem param set %s %s", p.Name, settings.Quote(old.Value)),
		})
	})
	return cmd
}
