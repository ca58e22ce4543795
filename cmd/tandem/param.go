package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/cmd/tandem/manual"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) paramCommand() *cobra.Command {
	return cli.Group("param", "Show and change system parameters", a.paramList(), a.paramGet(), a.paramSet())
}

func (a *app) paramList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List system parameters", Args: cobra.NoArgs}
	vos := cmd.Flags().Bool("vos", false, "also show the default values of VOS3000")
	changed := cmd.Flags().Bool("changed", false, "only parameters that differ from their default")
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
			columns = append(columns[:3:3], append([]render.Column[P]{cli.Col("VOS", func(p P) any { return p.VOSDefault })}, columns[3:]...)...)
		}
		return render.List(a.Printer(), items, columns)
	})
	return cmd
}

// findParameter reads a parameter. For a VOS3000 parameter that Tandem does not have, the error says what to use instead.
func findParameter(ctx context.Context, c *client.Client, name string) (client.Parameter, error) {
	if advice := manual.Counterpart(name); advice != "" {
		return client.Parameter{}, &cli.Failure{
			Code: cli.ExitFailed, What: name + " is a parameter of VOS3000, but not of Tandem", Why: advice, Next: "tandem help parameters",
		}
	}
	p, _, err := c.Parameter(ctx, name)
	return p, err
}

func (a *app) paramGet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "get NAME", Aliases: []string{"show"}, Short: "Show a system parameter by its Tandem or VOS3000 name", Args: cobra.ExactArgs(1),
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		p, err := findParameter(ctx, c, args[0])
		if err != nil {
			return err
		}
		type P = client.Parameter
		return render.Object(a.Printer(), p, []render.Column[P]{
			cli.Col("NAME", func(p P) any { return p.Name }),
			cli.Col("VALUE", func(p P) any { return p.Value }),
			cli.Col("DEFAULT", func(p P) any { return p.Default }),
			cli.Col("VOS", func(p P) any { return p.VOSDefault }),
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
	cmd.RunE = a.previewed(cmd, a.previewOf(core.SubjectParameter), func(ctx context.Context, c *client.Client, args []string) error {
		old, err := findParameter(ctx, c, args[0])
		if err != nil {
			return fmt.Errorf("parameter %s not set: %w", args[0], err)
		}
		if old.Has(args[1]) {
			return a.Unchanged("parameter %s", old.Name)
		}
		set := c.SetParameter
		if a.Flags.Yes {
			set = c.ConfirmParameter
		}
		p, r, err := set(ctx, args[0], args[1])
		if why, ok := errors.AsType[*client.Problem](err); ok && why.Code == client.CodeConflict && old.Group == "history" {
			return cli.Refused("set "+old.Name, why.Detail)
		}
		if err != nil {
			return fmt.Errorf("parameter %s not set: %w", args[0], err)
		}
		done := cli.Change{
			What: "parameter " + p.Name + " set", Index: r.Index, Object: p,
			Changes: []settings.Change{{Name: p.Name, Old: old.Setting(), New: p.Value}},
		}
		// In the group "history", the change or its undo can delete CDRs. No command makes a parameter unset again.
		if old.Group != "history" && !old.Provisional {
			done.Undo = fmt.Sprintf("tandem param set %s %s", p.Name, settings.Argument(old.Value))
		}
		return a.Changed(done)
	})
	return cmd
}
