package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

// onlinePaymentCommand returns the command "tandem account online-payment".
func (a *app) onlinePaymentCommand() *cobra.Command {
	return cli.Group("online-payment", "List online payments, create payment links and resolve unmatched payments", a.onlinePaymentList(), a.onlinePaymentLink(),
		a.onlinePaymentDecide("assign NUMBER ACCOUNT", "Credit an unmatched payment to an account", 2),
		a.onlinePaymentDecide("dismiss NUMBER", "Close an unmatched payment without crediting it", 1))
}

func onlinePaymentColumns() []render.Column[client.OnlinePayment] {
	type P = client.OnlinePayment
	return []render.Column[P]{
		cli.Col("NUMBER", func(p P) any { return strconv.FormatUint(p.Number, 10) }),
		cli.Col("AT", func(p P) any { return p.At }),
		cli.Col("PROVIDER", func(p P) any { return p.Provider }),
		cli.Col("ACCOUNT", func(p P) any { return p.Account }),
		cli.Col("INVOICE", func(p P) any { return p.Invoice }),
		cli.Col("AMOUNT", func(p P) any { return p.Amount }),
		cli.Col("RETURNED", func(p P) any { return p.Returned }),
		cli.Col("CUR", func(p P) any { return p.Currency }),
		cli.Col("STATUS", func(p P) any { return p.Status }),
		cli.Col("UNDONE", func(p P) any { return p.Undone }),
		cli.Col("REFERENCE", func(p P) any { return p.Reference }),
		cli.Col("PROBLEM", func(p P) any { return p.Problem }),
	}
}

func (a *app) onlinePaymentList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List online payments, newest first", Args: cobra.NoArgs}
	var q client.OnlinePaymentQuery
	cmd.Flags().StringVar(&q.Account, "account", "", "only payments of this account")
	cmd.Flags().StringVar(&q.Status, "status", "", "only this status: pending, failed, credited, unmatched or dismissed")
	limit := cmd.Flags().Int("limit", 50, "maximum number of payments; 0 lists all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		q.Page = cli.Page(*limit)
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.Online().Payments))
		if err != nil {
			return err
		}
		return cli.Listing(a.Session, items, *limit, onlinePaymentColumns())
	})
	return cmd
}

func (a *app) onlinePaymentLink() *cobra.Command {
	cmd := &cobra.Command{
		Use: "link ACCOUNT [AMOUNT]", Short: "Create a link at which a customer can top up or pay an invoice", Args: cobra.RangeArgs(1, 2),
		Example: "  tandem account online-payment link acme 50",
	}
	var in client.Checkout
	cmd.Flags().StringVar(&in.Provider, "provider", "", "payment provider; needed only if the account can use several")
	cmd.Flags().StringVar(&in.Invoice, "invoice", "", "`number` of the invoice to pay, instead of an amount")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) (err error) {
		if (len(args) == 2) == (in.Invoice != "") {
			return cli.BadUsage("give either an amount or --invoice")
		}
		if len(args) == 2 {
			if in.Amount, err = billing.ParseAmount(args[1]); err != nil {
				return cli.BadUsage("%v", err)
			}
		}
		p, r, err := c.Online().Start(ctx, args[0], in)
		if err != nil {
			return fmt.Errorf("no link created: %w", err)
		}
		return a.Changed(cli.Change{
			What: fmt.Sprintf("account %q can pay %s %s at %s", p.Account, p.Amount, p.Currency, p.URL), Index: r.Index, Object: p,
		})
	})
	return cmd
}

// onlinePaymentDecide returns the command that assigns an unmatched payment if it takes two arguments, or else dismisses the payment.
func (a *app) onlinePaymentDecide(use, short string, arguments int) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(arguments)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		number, err := strconv.ParseUint(args[0], 10, 64)
		var p client.OnlinePayment
		var r client.Receipt
		switch {
		case err != nil:
			return cli.BadUsage("invalid payment number %q: see tandem account online-payment list", args[0])
		case len(args) == 2:
			p, r, err = c.Online().Assign(ctx, number, args[1])
		case !a.Flags.Yes:
			return cli.Refused(fmt.Sprint("dismiss online payment ", number), "no account will get the money, and this cannot be undone")
		default:
			p, r, err = c.Online().Dismiss(ctx, number)
		}
		if err != nil && len(args) == 2 {
			return cli.Unpaid(cmd, "nothing was booked", err, cli.CheckPayments)
		} else if err != nil {
			return fmt.Errorf("dismiss online payment %d: %w", number, err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("online payment %d of %s %s %s", p.Number, p.Amount, p.Currency, p.Status), Index: r.Index, Object: p})
	})
	return cmd
}
