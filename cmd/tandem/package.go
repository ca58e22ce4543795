package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/fsm"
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
			col("STATUS", func(s S) any { return s.Status }),
			col("PERIOD BEGAN", func(s S) any { return s.Began }),
			col("NEXT BOOKING", func(s S) any { return s.Due }),
			col("SPENT", func(s S) any { return s.Spent }),
			col("GIFT LEFT", func(s S) any { return s.GiftLeft }),
		})
		return err
	})
	return group(n.name(), fsm.EntityOf(core.SubjectSubscription).Help, n.list(), show, n.create(), n.set(), n.remove())
}

// packageBuy charges an account for a package.
func (a *app) packageBuy() *cobra.Command {
	cmd := &cobra.Command{Use: "buy ACCOUNT PACKAGE", Short: "Buy a package for an account", Args: cobra.ExactArgs(2)}
	memo := cmd.Flags().String("memo", "", "for the ledger")
	key := cmd.Flags().String("key", "", "buys once, however often the command is repeated")
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		account, id := args[0], args[1]
		*key = cmp.Or(*key, client.NewKey())
		bought, err := c.BuyPackage(ctx, account, client.Buy{Package: id, Memo: *memo}, *key)
		if err != nil {
			again := fmt.Sprintf("tandem package buy %s %s%s", settings.Quote(account), settings.Quote(id), once(*key, *memo))
			return unpaid(fmt.Sprintf("package %q not bought for account %q", id, account), err, again)
		}
		return a.changed(change{
			What:  fmt.Sprintf("package %q bought for account %q as purchase %d", id, account, bought.Purchase),
			Index: bought.Index, Object: bought,
		})
	})
	return cmd
}

func (a *app) packageBought() *cobra.Command {
	cmd := &cobra.Command{Use: "bought ACCOUNT", Short: "List what an account has bought, in the order of use", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		list, err := c.Purchases(ctx, args[0])
		if err != nil {
			return err
		}
		type P = client.Purchase
		return render.List(a.printer(), list.Items, []render.Column[P]{
			col("PURCHASE", func(p P) any { return p.ID }),
			col("PACKAGE", func(p P) any { return p.Package }),
			col("LEFT", func(p P) any { return p.Left }),
			col("RESERVED", func(p P) any { return p.Reserved }),
			col("PREFIXES", func(p P) any { return p.Prefixes }),
			col("BOUGHT", func(p P) any { return p.BoughtAt }),
			col("VALID TILL", func(p P) any { return p.ValidTill }),
		})
	})
	return cmd
}
