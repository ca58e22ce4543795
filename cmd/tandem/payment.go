package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node/client"
)

func (a moneyCommands) paymentCommand() *cobra.Command {
	undo := func(c *client.Client, ctx context.Context, arg, memo, key string) (client.PaymentRecord, client.Receipt, error) {
		number, err := strconv.ParseUint(arg, 10, 64)
		if err != nil {
			return client.PaymentRecord{}, client.Receipt{}, cli.BadUsage("%q is no number of a payment: see tandem payment list", arg)
		}
		return c.UndoPayment(ctx, number, memo, key)
	}
	return cli.Group("payment", "Money that was paid into and out of accounts", a.paymentList(),
		a.counterEntry("undo NUMBER", "Undo a payment by a counter-entry", undo))
}

func (a moneyCommands) paymentList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "Search payments, newest first", Args: cobra.NoArgs}
	var q client.PaymentQuery
	f := cmd.Flags()
	f.StringVar(&q.Account, "account", "", "of this account")
	f.StringVar(&q.Type, "type", "", "recharge, debit, opening, adjustment, zeroing or reversal")
	f.StringVar(&q.Method, "method", "", "paid in this way")
	f.StringVar(&q.Reference, "reference", "", "with this reference")
	f.StringVar(&q.Actor, "by", "", "made by this token or user")
	limit := f.Int("limit", 50, "most payments; 0: all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		q.Page = cli.Page(*limit)
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.Payments))
		if err != nil {
			return err
		}
		type P = client.PaymentRecord
		return cli.Listing(a.Session, items, *limit, []render.Column[P]{
			cli.Col("NUMBER", func(p P) any { return id(p.Number) }),
			cli.Col("AT", func(p P) any { return p.At }),
			cli.Col("ACCOUNT", func(p P) any { return p.Account }),
			cli.Col("TYPE", func(p P) any { return p.Type }),
			cli.Col("AMOUNT", func(p P) any { return p.Amount }),
			cli.Col("CUR", func(p P) any { return p.Currency }),
			cli.Col("METHOD", func(p P) any { return p.Method }),
			cli.Col("REFERENCE", func(p P) any { return p.Reference }),
			cli.Col("BY", func(p P) any { return p.Actor }),
			cli.Col("UNDONE BY", func(p P) any { return id(p.UndoneBy) }),
			cli.Col("MEMO", func(p P) any { return p.Memo }),
		})
	})
	return cmd
}

// counterEntry is a command for a payment whose amount the cluster works out.
func (a moneyCommands) counterEntry(
	use, short string, post func(c *client.Client, ctx context.Context, arg, memo, key string) (client.PaymentRecord, client.Receipt, error),
) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1)}
	memo := cmd.Flags().String("memo", "", "for the ledger")
	key := cmd.Flags().String("key", "", "pays once, however often the command is repeated")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		*key = cmp.Or(*key, client.NewKey())
		p, r, err := post(c, ctx, args[0], *memo, *key)
		if err != nil {
			return cli.Unpaid("no counter-entry made", err, cmd.CommandPath()+" "+settings.Quote(args[0])+cli.Once(*key, *memo))
		}
		return a.Changed(cli.Change{
			What:  fmt.Sprintf("account %q: %s of %s %s", p.Account, p.Type, p.Amount, p.Currency),
			Index: r.Index, Undo: fmt.Sprint("tandem payment undo ", p.Number), Object: p,
		})
	})
	return cmd
}
