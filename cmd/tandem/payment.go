package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
)

func (a *app) paymentCommand() *cobra.Command {
	undo := func(c *client.Client, ctx context.Context, arg, memo, key string) (client.PaymentRecord, client.Receipt, error) {
		number, err := strconv.ParseUint(arg, 10, 64)
		if err != nil {
			return client.PaymentRecord{}, client.Receipt{}, cli.BadUsage("invalid payment number %q: see tandem account payment list", arg)
		}
		return c.UndoPayment(ctx, number, memo, key)
	}
	return cli.Group("payment", "Search and undo payments", a.paymentList(),
		a.counterEntry("undo NUMBER", "Undo a payment by booking the opposite amount", undo))
}

func (a *app) paymentList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "Search payments, newest first", Args: cobra.NoArgs}
	var q client.PaymentQuery
	f := cmd.Flags()
	f.StringVar(&q.Account, "account", "", "only payments of this account")
	f.StringVar(&q.Type, "type", "", "only this type: topup, debit, opening, adjustment, zeroing or reversal")
	f.StringVar(&q.Method, "method", "", "only payments with this method")
	f.StringVar(&q.Reference, "reference", "", "only payments with this reference")
	f.StringVar(&q.Search, "search", "", "only payments with this text in the account, reference, method, memo or amount")
	f.StringVar(&q.Actor, "by", "", "only payments booked by this user or token")
	limit := f.Int("limit", 50, "maximum number of payments; 0 lists all")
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
			cli.Col("REVERSED", func(p P) any { return unlessZero(p.Reversed) }),
			cli.Col("UNDONE BY", func(p P) any { return id(p.UndoneBy) }),
			cli.Col("MEMO", func(p P) any { return p.Memo }),
		})
	})
	return cmd
}

// counterEntry returns a CLI command that books a correcting payment. The cluster calculates the payment's amount.
func (a *app) counterEntry(
	use, short string, post func(c *client.Client, ctx context.Context, arg, memo, key string) (client.PaymentRecord, client.Receipt, error),
) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1)}
	memo := cmd.Flags().String("memo", "", "note to store in the ledger")
	key := cmd.Flags().String("key", "", "idempotency key: repeating the command with the same key books the amount only once")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		*key = cmp.Or(*key, client.NewKey())
		p, r, err := post(c, ctx, args[0], *memo, *key)
		if err != nil {
			return cli.Unpaid(cmd, "nothing was booked", err, cmd.CommandPath()+" "+settings.Quote(args[0])+cli.Once(*key, *memo))
		}
		return a.Changed(cli.Change{
			What:  fmt.Sprintf("account %q: %s of %s %s", p.Account, p.Type, p.Amount, p.Currency),
			Index: r.Index, Undo: fmt.Sprint("tandem account payment undo ", p.Number), Object: p,
		})
	})
	return cmd
}
