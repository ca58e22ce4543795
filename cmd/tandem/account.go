package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a moneyCommands) accountCommand() *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List accounts", Args: cobra.NoArgs}
	list.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, client.ObjectQuery{Page: cli.Page(0)}, c.Accounts))
		if err != nil {
			return err
		}
		return render.List(a.Printer(), items, accountColumns())
	})
	n := a.noun(core.SubjectAccount)
	show := n.show(func(t target) error {
		_, err := showObject(a.app, t, accountStatus())
		return err
	})
	return cli.Group("account", "Customers' and vendors' accounts", list, show,
		n.create(), n.set(),
		a.accountPay("topup", "Pay money into an account"), a.accountPay("adjust", "Correct an account's balance"),
		a.accountPay("debit", "Pay money out: to a vendor, or back to a client"),
		a.counterEntry("zero ID", "Make an account's balance zero", (*client.Client).ZeroAccount),
		a.accountLock("lock", true), a.accountLock("unlock", false), a.accountLedger(), a.accountTime(), n.remove())
}

func accountColumns() []render.Column[client.Account] {
	type A = client.Account
	return []render.Column[A]{
		cli.Col("ID", func(a A) any { return a.ID }),
		cli.Col("TYPE", func(a A) any { return a.Type }),
		cli.Col("CUR", func(a A) any { return a.Currency }),
		cli.Col("BALANCE", func(a A) any { return a.Balance }),
		cli.Col("CREDIT", func(a A) any { return a.Credit }),
		cli.Col("RESERVED", func(a A) any { return a.Reserved }),
		cli.Col("AVAILABLE", func(a A) any { return a.Available }),
		cli.Col("RATE TABLE", func(a A) any { return a.RateTable }),
		cli.Col("CALLS", func(a A) any { return a.Live }),
		cli.Col("LOCKED", func(a A) any { return a.Locked }),
	}
}

func accountStatus() []render.Column[client.Account] {
	type A = client.Account
	return []render.Column[A]{
		cli.Col("BALANCE", func(a A) any { return a.Balance }),
		cli.Col("RESERVED", func(a A) any { return a.Reserved }),
		cli.Col("AVAILABLE", func(a A) any { return a.Available }),
		cli.Col("ARREARS", func(a A) any { return unlessZero(a.Arrears) }),
		cli.Col("SPENT TODAY", func(a A) any { return a.Spent }),
		cli.Col("CALLS", func(a A) any { return a.Live }),
		cli.Col("CALLS EVER", func(a A) any { return a.CallsTotal }),
		cli.Col("CREATED", func(a A) any { return a.Created }),
	}
}

// accountPay moves money between the house and an account.
func (a moneyCommands) accountPay(use, short string) *cobra.Command {
	cmd := &cobra.Command{Use: use + " ID AMOUNT", Short: short, Args: cobra.ExactArgs(2)}
	if use == "adjust" {
		cmd.Long = short + ". A negative amount needs \"--\" before it: tandem account adjust acme -- -5.00"
	}
	var p client.Payment
	cmd.Flags().StringVar(&p.Memo, "memo", "", "for the ledger")
	cmd.Flags().StringVar(&p.Method, "method", "", "how it was paid, such as bank, card or cash")
	cmd.Flags().StringVar(&p.Reference, "reference", "", "of the bank or the invoice; an account takes each one once")
	if use != "adjust" {
		cmd.Flags().BoolVar(&p.Opening, "opening", false, "it is the balance that the account brings along")
	}
	key := cmd.Flags().String("key", "", "pays once, however often the command is repeated")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		amount, err := billing.ParseAmount(args[1])
		if err != nil {
			return cli.Usage(err)
		}
		pay, done := c.TopUp, "topped up by"
		switch p.Amount = amount; use {
		case "adjust":
			pay, done = c.Adjust, "adjusted by"
		case "debit":
			p.Amount, done = -amount, "debited with"
		}
		*key = cmp.Or(*key, client.NewKey())
		posted, err := pay(ctx, id, p, *key)
		if err != nil {
			again := fmt.Sprintf("tandem account %s %s%s -- %s", use, settings.Quote(id), cli.Once(*key, p.Memo)+paymentFlags(p), amount)
			return cli.Unpaid(fmt.Sprintf("account %q not %s %s", id, done, amount), err, again)
		}
		undo := fmt.Sprintf("tandem account adjust %s --memo 'undo of index %d' -- %s", settings.Quote(id), posted.Index, -p.Amount)
		if posted.Number != 0 {
			undo = fmt.Sprint("tandem payment undo ", posted.Number)
		}
		return a.Changed(cli.Change{
			What:  fmt.Sprintf("account %q %s %s %s", id, done, amount, posted.Currency),
			Index: posted.Index, Undo: undo, Object: posted,
		})
	})
	return cmd
}

// paymentFlags repeats what was said about a payment beside amount and memo.
func paymentFlags(p client.Payment) (flags string) {
	if p.Method != "" {
		flags += " --method " + settings.Quote(p.Method)
	}
	if p.Reference != "" {
		flags += " --reference " + settings.Quote(p.Reference)
	}
	if p.Opening {
		flags += " --opening"
	}
	return flags
}

func (a moneyCommands) accountTime() *cobra.Command {
	cmd := &cobra.Command{Use: "time ID NUMBER", Short: "Print how many seconds an account could talk to a number now, or why not", Args: cobra.ExactArgs(2)}
	caller := cmd.Flags().String("caller", "", "who calls")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		s, _, err := c.Simulate(ctx, client.SimulateRequest{Account: args[0], Callee: args[1], Caller: *caller})
		if err != nil {
			return err
		}
		if s.SIPStatus != 0 {
			return &cli.Failure{
				Code: cli.ExitFailed, What: fmt.Sprintf("the call would get %d (%s)", s.SIPStatus, s.Code), Why: s.Detail,
				Next: fmt.Sprintf("tandem route simulate %s --account %s", settings.Quote(args[1]), settings.Quote(args[0])),
			}
		}
		_, err = fmt.Fprintln(a.Out, int(s.Affords.Duration().Seconds()))
		return err
	})
	return cmd
}

func (a moneyCommands) accountLock(use string, locked bool) *cobra.Command {
	cmd := &cobra.Command{Use: use + " ID", Short: "Refuse all calls of an account", Args: cobra.ExactArgs(1)}
	undo := "unlock"
	if !locked {
		cmd.Short, undo = "Let an account call again", "lock"
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		account, r, err := c.LockAccount(ctx, args[0], locked)
		if err != nil {
			return fmt.Errorf("account %q not %sed: %w", args[0], use, err)
		}
		return a.Changed(cli.Change{
			What: fmt.Sprintf("account %q %sed", args[0], use), Index: r.Index,
			Undo: fmt.Sprintf("tandem account %s %s", undo, settings.Quote(args[0])), Object: account,
		})
	})
	return cmd
}

func (a moneyCommands) accountLedger() *cobra.Command {
	cmd := &cobra.Command{Use: "ledger ID", Short: "List an account's transfers, newest first", Args: cobra.ExactArgs(1)}
	limit := cmd.Flags().Int("limit", 50, "most transfers; 0: all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		partial := false
		items, err := cli.Collect(*limit, client.Each(ctx, client.LedgerQuery{Page: cli.Page(*limit), Account: args[0]}, noting(&partial, c.Ledger)))
		if err != nil {
			return err
		}
		if partial {
			a.warnPartial()
		}
		type T = client.Transfer
		return cli.Listing(a.Session, items, *limit, []render.Column[T]{
			cli.Col("SEQ", func(t T) any { return id(t.Seq) }),
			cli.Col("AT", func(t T) any { return t.At }),
			cli.Col("KIND", func(t T) any { return t.Kind }),
			cli.Col("DEBIT", func(t T) any { return t.Debit }),
			cli.Col("CREDIT", func(t T) any { return t.Credit }),
			cli.Col("AMOUNT", func(t T) any { return t.Amount }),
			cli.Col("CUR", func(t T) any { return t.Currency }),
			cli.Col("CDR", func(t T) any { return id(t.CDR) }),
			cli.Col("INDEX", func(t T) any { return t.Index }),
			cli.Col("BY", func(t T) any { return t.Actor }),
			cli.Col("MEMO", func(t T) any { return t.Memo }),
		})
	})
	return cmd
}
