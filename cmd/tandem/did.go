package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) didCommand() *cobra.Command {
	n := a.noun(core.SubjectDID)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, didStatusColumns())
		return err
	})
	commands := append([]*cobra.Command{a.didList()}, a.objectFileCommands(core.SubjectDID, client.DIDFiles, "did")...)
	return n.group(append(commands, show, n.create(), n.set(), n.remove())...)
}

func (a *app) didList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List and search DIDs", Args: cobra.NoArgs,
		Example: "  tandem did list --where state=free\n  tandem did list --where account=acme",
	}
	query, limit := cli.ListFlags(cmd), cmd.Flags().Int("limit", 100, "maximum number of DIDs; 0 lists all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		query.Page = cli.Page(*limit)
		items, err := cli.Collect(*limit, client.Each(ctx, *query, c.DIDs))
		if err != nil {
			return err
		}
		type N = client.DID
		return cli.Listing(a.Session, items, *limit, []render.Column[N]{
			cli.Col("NUMBER", func(n N) any { return n.Number }),
			cli.Col("LAST", func(n N) any { return n.Last }),
			cli.Col("STATE", func(n N) any { return n.State }),
			cli.Col("ACCOUNT", func(n N) any { return n.Account }),
			cli.Col("TARGET", func(n N) any { return cmp.Or(n.Gateway, n.Phone, n.AccessNumber, n.Forward) }),
			cli.Col("MONTHLY FEE", func(n N) any { return n.MonthlyFee }),
			cli.Col("SUPPLIER", func(n N) any { return n.Supplier }),
			cli.Col("LIVE", func(n N) any { return n.Live }),
		})
	})
	return cmd
}

// didStatusColumns returns the columns for the fields of a DID that are not settings.
func didStatusColumns() []render.Column[client.DID] {
	type N = client.DID
	return []render.Column[N]{
		cli.Col("STATE", func(n N) any { return n.State }),
		cli.Col("SINCE", func(n N) any { return n.Since }),
		cli.Col("RESTS UNTIL", func(n N) any { return n.RestsUntil }),
		cli.Col("SUSPENDED", func(n N) any { return n.Suspended }),
		cli.Col("LIVE", func(n N) any { return n.Live }),
	}
}
