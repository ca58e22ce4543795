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
	"tandem/node/client"
)

func (a *app) packageCommand() *cobra.Command {
	return a.entityCommand(core.SubjectPackage, a.packageBuy(), a.packageBought())
}

func (a *app) subscriptionCommand() *cobra.Command {
	type S = client.Subscription
	n := a.noun(core.SubjectSubscription)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, []render.Column[S]{
			cli.Col("STATUS", func(s S) any { return s.Status }),
			cli.Col("PERIOD BEGAN", func(s S) any { return s.Began }),
			cli.Col("NEXT BOOKING", func(s S) any { return s.Due }),
			cli.Col("SPENT", func(s S) any { return s.Spent }),
			cli.Col("GIFT LEFT", func(s S) any { return s.GiftLeft }),
		})
		return err
	})
	return n.group(n.list(), show, n.create(), n.set(), n.remove())
}

// packageBuy charges an account for a package.
func (a *app) packageBuy() *cobra.Command {
	cmd := &cobra.Command{Use: "buy ACCOUNT PACKAGE", Short: "Buy a package for an account", Args: cobra.ExactArgs(2)}
	memo := cmd.Flags().String("memo", "", "note to store in the ledger")
	key := cmd.Flags().String("key", "", "idempotency key: repeating the command with the same key buys the package only once")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		account, id := args[0], args[1]
		*key = cmp.Or(*key, client.NewKey())
		bought, err := c.BuyPackage(ctx, account, client.Buy{Package: id, Memo: *memo}, *key)
		if err != nil {
			again := fmt.Sprintf("tandem account package buy %s %s%s", settings.Quote(account), settings.Quote(id), cli.Once(*key, *memo))
			return cli.Unpaid(cmd, fmt.Sprintf("package %q not bought for account %q", id, account), err, again)
		}
		return a.Changed(cli.Change{
			What:  fmt.Sprintf("package %q bought for account %q as purchase %d", id, account, bought.Purchase),
			Index: bought.Index, Object: bought,
		})
	})
	return cmd
}

func (a *app) packageBought() *cobra.Command {
	cmd := &cobra.Command{Use: "bought ACCOUNT", Short: "List an account's packages in the order in which they are used", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		list, err := c.Purchases(ctx, args[0])
		if err != nil {
			return err
		}
		type P = client.Purchase
		return render.List(a.Printer(), list.Items, []render.Column[P]{
			cli.Col("PURCHASE", func(p P) any { return p.ID }),
			cli.Col("PACKAGE", func(p P) any { return p.Package }),
			cli.Col("LEFT", func(p P) any { return p.Left }),
			cli.Col("RESERVED", func(p P) any { return p.Reserved }),
			cli.Col("PREFIXES", func(p P) any { return p.Prefixes }),
			cli.Col("BOUGHT", func(p P) any { return p.BoughtAt }),
			cli.Col("VALID TILL", func(p P) any { return p.ValidTill }),
		})
	})
	return cmd
}
