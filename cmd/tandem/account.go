package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/fsm"
	"tandem/node/api/client"
)

func (a *app) accountCommand() *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List accounts", Args: cobra.NoArgs}
	list.RunE = a.api(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := collect(0, client.Each(ctx, client.ObjectQuery{Page: page(0)}, c.Accounts))
		if err != nil {
			return err
		}
		return render.List(a.printer(), items, accountColumns())
	})
	n := a.noun(fsm.SubjectAccount)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, accountStatus())
		return err
	})
	return group("account", "Customers' and vendors' accounts", list, show,
		n.create(), n.set(),
		a.accountPay("topup", "Pay money into an account"), a.accountPay("adjust", "Correct an account's balance"),
		a.accountLock("lock", true), a.accountLock("unlock", false), a.accountLedger(), n.remove())
}

func accountColumns() []render.Column[client.Account] {
	type A = client.Account
	return []render.Column[A]{
		col("ID", func(a A) any { return a.ID }),
		col("TYPE", func(a A) any { return a.Type }),
		col("CUR", func(a A) any { return a.Currency }),
		col("BALANCE", func(a A) any { return a.Balance }),
		col("CREDIT", func(a A) any { return a.Credit }),
		col("RESERVED", func(a A) any { return a.Reserved }),
		col("AVAILABLE", func(a A) any { return a.Available }),
		col("RATE TABLE", func(a A) any { return a.RateTable }),
		col("CALLS", func(a A) any { return a.Live }),
		col("LOCKED", func(a A) any { return a.Locked }),
	}
}

func accountStatus() []render.Column[client.Account] {
	type A = client.Account
	return []render.Column[A]{
		col("BALANCE", func(a A) any { return a.Balance }),
		col("RESERVED", func(a A) any { return a.Reserved }),
		col("AVAILABLE", func(a A) any { return a.Available }),
		col("SPENT TODAY", func(a A) any { return a.Spent }),
		col("CALLS", func(a A) any { return a.Live }),
		col("CALLS EVER", func(a A) any { return a.CallsTotal }),
		col("CREATED", func(a A) any { return a.Created }),
	}
}

// orNothing leaves a length of time out when there is none.
func orNothing(s client.Seconds) any {
	if s == 0 {
		return nil
	}
	return s
}

// noMoney leaves an amount out when there is none.
func noMoney(m billing.Amount) any {
	if m == 0 {
		return nil
	}
	return m
}

// accountPay moves money between the house and an account.
func (a *app) accountPay(use, short string) *cobra.Command {
	cmd := &cobra.Command{Use: use + " ID AMOUNT", Short: short, Args: cobra.ExactArgs(2)}
	if use == "adjust" {
		cmd.Long = short + ". A negative amount needs \"--\" before it: tandem account adjust acme -- -5.00"
	}
	memo := cmd.Flags().String("memo", "", "for the ledger")
	key := cmd.Flags().String("key", "", "pays once, however often the command is repeated")
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		amount, err := billing.ParseAmount(args[1])
		if err != nil {
			return usage(err)
		}
		pay, done := c.TopUp, "topped up by"
		if use == "adjust" {
			pay, done = c.Adjust, "adjusted by"
		}
		*key = cmp.Or(*key, client.NewKey())
		posted, err := pay(ctx, id, client.Payment{Amount: amount, Memo: *memo}, *key)
		if err != nil {
			again := fmt.Sprintf("tandem account %s %s%s -- %s", use, settings.Quote(id), once(*key, *memo), amount)
			return unpaid(fmt.Sprintf("account %q not %s %s", id, done, amount), err, again)
		}
		undo := fmt.Sprintf("tandem account adjust %s --memo 'undo of index %d' -- %s", settings.Quote(id), posted.Index, -amount)
		return a.changed(change{
			What:  fmt.Sprintf("account %q %s %s %s", id, done, posted.Amount, posted.Currency),
			Index: posted.Index, Undo: undo, Object: posted,
		})
	})
	return cmd
}

func (a *app) accountLock(use string, locked bool) *cobra.Command {
	cmd := &cobra.Command{Use: use + " ID", Short: "Refuse all calls of an account", Args: cobra.ExactArgs(1)}
	undo := "unlock"
	if !locked {
		cmd.Short, undo = "Let an account call again", "lock"
	}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		account, r, err := c.LockAccount(ctx, args[0], locked)
		if err != nil {
			return fmt.Errorf("account %q not %sed: %w", args[0], use, err)
		}
		return a.changed(change{
			What: fmt.Sprintf("account %q %sed", args[0], use), Index: r.Index,
			Undo: fmt.Sprintf("tandem account %s %s", undo, settings.Quote(args[0])), Object: account,
		})
	})
	return cmd
}

func (a *app) accountLedger() *cobra.Command {
	cmd := &cobra.Command{Use: "ledger ID", Short: "List an account's transfers, newest first", Args: cobra.ExactArgs(1)}
	limit := cmd.Flags().Int("limit", 50, "most transfers; 0: all")
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		partial := false
		items, err := collect(*limit, client.Each(ctx, client.LedgerQuery{Page: page(*limit), Account: args[0]}, noting(&partial, c.Ledger)))
		if err != nil {
			return err
		}
		if partial {
			a.warnPartial()
		}
		type T = client.Transfer
		return listing(a, items, *limit, []render.Column[T]{
			col("SEQ", func(t T) any { return id(t.Seq) }),
			col("AT", func(t T) any { return t.At }),
			col("KIND", func(t T) any { return t.Kind }),
			col("DEBIT", func(t T) any { return t.Debit }),
			col("CREDIT", func(t T) any { return t.Credit }),
			col("AMOUNT", func(t T) any { return t.Amount }),
			col("CUR", func(t T) any { return t.Currency }),
			col("CDR", func(t T) any { return id(t.CDR) }),
			col("INDEX", func(t T) any { return t.Index }),
			col("BY", func(t T) any { return t.Actor }),
			col("MEMO", func(t T) any { return t.Memo }),
		})
	})
	return cmd
}

// orNone leaves a number out when it is 0.
func orNone(n uint64) any {
	if n == 0 {
		return nil
	}
	return n
}
