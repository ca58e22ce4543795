package main

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
)

func (a *app) contextCommand() *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List the saved contexts (connections to clusters)", Args: cobra.NoArgs}
	list.RunE = func(*cobra.Command, []string) error {
		p, _, err := cli.LoadContexts(a.Env)
		if err != nil {
			return err
		}
		return render.List(a.Printer(), slices.Sorted(maps.Keys(p.Contexts)), []render.Column[string]{
			cli.Col("NAME", func(n string) any { return n }),
			cli.Col("CURRENT", func(n string) any { return n == p.Current }),
			cli.Col("ADDR", func(n string) any { return p.Contexts[n].Addrs }),
			cli.Col("CA", func(n string) any { return p.Contexts[n].CA }),
		})
	}
	save := &cobra.Command{
		Use: "save NAME", Short: "Save the current --addr, --token and --ca as a named context, and switch to it", Args: cobra.ExactArgs(1),
		Example: "  tandem config context save prod --addr 10.0.0.11:8443,10.0.0.12:8443 --token $TANDEM_TOKEN --ca ./cluster/cluster/pki/ca.pem",
	}
	save.RunE = a.changePlaces(func(p *cli.Contexts, name string) error {
		if a.Flags.Token == "" {
			return cli.BadUsage("a context needs a token: set --token or TANDEM_TOKEN")
		}
		at := cli.Context{Addrs: a.Flags.Addrs, Token: a.Flags.Token, CA: a.Flags.CA}
		if at.CA != "" { // the saved path must work from any directory
			abs, err := filepath.Abs(at.CA)
			if err != nil {
				return err
			}
			at.CA = abs
		}
		p.Contexts[name], p.Current = at, name
		return nil
	})
	use := &cobra.Command{Use: "use NAME", Short: "Use a saved context (connection to a cluster) for all further commands", Args: cobra.ExactArgs(1)}
	use.RunE = a.changePlaces(func(p *cli.Contexts, name string) error {
		p.Current = name
		return p.Has(name)
	})
	rm := &cobra.Command{Use: "rm NAME", Short: "Remove a saved context (connection to a cluster)", Args: cobra.ExactArgs(1)}
	rm.RunE = a.changePlaces(func(p *cli.Contexts, name string) error {
		err := p.Has(name)
		delete(p.Contexts, name)
		if p.Current == name {
			p.Current = ""
		}
		return err
	})
	c := cli.Group("context", "Save and switch between connections to clusters", list, save, use, rm)
	for _, below := range []*cobra.Command{use, rm} {
		below.ValidArgsFunction = func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
			p, _, _ := cli.LoadContexts(a.Env) // an unreadable file yields no names
			return slices.Sorted(maps.Keys(p.Contexts)), cobra.ShellCompDirectiveNoFileComp
		}
	}
	return c
}

// changePlaces returns a command handler that loads the saved CLI contexts, calls the given function to modify them,
// and saves them.
func (a *app) changePlaces(change func(*cli.Contexts, string) error) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		p, file, err := cli.LoadContexts(a.Env)
		if err != nil {
			return err
		}
		if err := change(&p, args[0]); err != nil {
			return err
		}
		if err := p.Save(file); err != nil {
			return err
		}
		return a.Say("current context: %s (%s)\n", cmp.Or(p.Current, "none"), file)
	}
}
