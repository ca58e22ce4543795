package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node/client"
)

func (a *app) paymentCommand() *cobra.Command {
	undo := func(c *client.Client, ctx context.Context, arg, memo, key string) (client.PaymentRecord, client.Receipt, error) {
		number, err := strconv.ParseUint(arg, 10, 64)
		if err != nil {
			return client.PaymentRecord{}, client.Receipt{}, badUsage("%q is no number of a payment: see tandem payment list", arg)
		}
		return c.UndoPayment(ctx, number, memo, key)
	}
	return group("payment", "Money that was paid into and out of accounts", a.paymentList(),
		a.counterEntry("undo NUMBER", "Undo a payment by a counter-entry", undo))
}

func (a *app) paymentList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "Search payments, newest first", Args: cobra.NoArgs}
	var q client.PaymentQuery
	f := cmd.Flags()
	f.StringVar(&q.Account, "account", "", "of this account")
	f.StringVar(&q.Type, "type", "", "recharge, debit, opening, adjustment, zeroing or reversal")
	f.StringVar(&q.Method, "method", "", "paid in this way")
	f.StringVar(&q.Reference, "reference", "", "with this reference")
	f.StringVar(&q.Actor, "by", "", "made by this token or user")
	limit := f.Int("limit", 50, "most payments; 0: all")
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, _ []string) error {
		q.Page = page(*limit)
		items, err := collect(*limit, client.Each(ctx, q, c.Payments))
		if err != nil {
			return err
		}
		type P = client.PaymentRecord
		return listing(a, items, *limit, []render.Column[P]{
			col("NUMBER", func(p P) any { return id(p.Number) }),
			col("AT", func(p P) any { return p.At }),
			col("ACCOUNT", func(p P) any { return p.Account }),
			col("TYPE", func(p P) any { return p.Type }),
			col("AMOUNT", func(p P) any { return p.Amount }),
			col("CUR", func(p P) any { return p.Currency }),
			col("METHOD", func(p P) any { return p.Method }),
			col("REFERENCE", func(p P) any { return p.Reference }),
			col("BY", func(p P) any { return p.Actor }),
			col("UNDONE BY", func(p P) any { return id(p.UndoneBy) }),
			col("MEMO", func(p P) any { return p.Memo }),
		})
	})
	return cmd
}

// counterEntry is a command for a payment whose amount the cluster works out.
func (a *app) counterEntry(
	use, short string, post func(c *client.Client, ctx context.Context, arg, memo, key string) (client.PaymentRecord, client.Receipt, error),
) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1)}
	memo := cmd.Flags().String("memo", "", "for the ledger")
	key := cmd.Flags().String("key", "", "pays once, however often the command is repeated")
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		*key = cmp.Or(*key, client.NewKey())
		p, r, err := post(c, ctx, args[0], *memo, *key)
		if err != nil {
			return unpaid("no counter-entry made", err, cmd.CommandPath()+" "+settings.Quote(args[0])+once(*key, *memo))
		}
		return a.changed(change{
			What:  fmt.Sprintf("account %q: %s of %s %s", p.Account, p.Type, p.Amount, p.Currency),
			Index: r.Index, Undo: fmt.Sprint("tandem payment undo ", p.Number), Object: p,
		})
	})
	return cmd
}
