package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/help"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/client/vos"
	"tandem/node/office/report"
)

func (a *app) accountCommand() *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List accounts", Args: cobra.NoArgs}
	query := cli.ListFlags(list)
	days := list.Flags().Uint("runs-out-within", 0, "list only accounts that will run out of money within this many `days`")
	list.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		query.Where = strings.NewReplacer("type=customer", "type=customer", "type=carrier", "type=carrier", "type=reseller", "is_reseller=true").Replace(query.Where)
		if *days > 0 {
			query.Where, query.Sort = fmt.Sprintf("days_left<%d,%s", *days, query.Where), cmp.Or(query.Sort, "days_left")
		}
		items, err := cli.Collect(0, client.Each(ctx, *query, c.Accounts))
		if err != nil {
			return err
		}
		columns := accountColumns(a.Flags.Format)
		encoded := func(a client.Account) bool { return vos.Name(a.ID, a.Note) != a.ID }
		if a.Flags.Format == render.Table && slices.ContainsFunc(items, encoded) {
			columns = append(columns, cli.Col("NAME IN VOS3000", func(a client.Account) any { return vos.Name(a.ID, a.Note) }))
		}
		if a.Flags.Format == render.Table && slices.ContainsFunc(items, func(a client.Account) bool { return a.TurnedOff != nil }) {
			columns = append(columns, cli.Col("TURNED OFF", turnedOff))
		}
		return render.List(a.Printer(), items, columns)
	})
	n := a.noun(core.SubjectAccount)
	n.shorthands = accountTypes
	show := n.show(func(t target) error {
		_, err := showObject(a, t, accountStatus())
		return err
	})
	return cli.Group("account", "Manage customers, carriers, resellers and their payments", list, show,
		n.create(), n.set(),
		a.accountPay("topup", "Book a payment from a customer or to a carrier"), a.accountPay("adjust", "Correct an account's balance by an amount"),
		a.accountPay("debit", "Pay money back to a customer; for a carrier, the same as topup"),
		a.counterEntry("zero ID", "Set an account's balance to zero", (*client.Client).ZeroAccount),
		a.accountLock("lock", true), a.accountLock("unlock", false), a.accountLedger(), a.accountTime(), n.remove())
}

// accountTypes lets --type take the words customer, carrier and reseller. A reseller is a customer that may have
// customers of its own.
func accountTypes(cmd *cobra.Command) func(*target) error {
	flag := cmd.Flags().Lookup("type")
	flag.Usage = help.AccountTypeUsage
	return func(*target) error {
		if flag.Value.String() == "reseller" {
			return errors.Join(flag.Value.Set("customer"), cmd.Flags().Set("is-reseller", "true"))
		}
		return nil
	}
}

func accountColumns(format render.Format) []render.Column[client.Account] {
	type A = client.Account
	return []render.Column[A]{
		cli.Col("ID", func(a A) any { return a.ID }),
		cli.Col("TYPE", func(a A) any {
			if a.IsReseller {
				return "reseller"
			}
			return a.Type
		}),
		cli.Col("CUR", func(a A) any { return a.Currency }),
		cli.Col("BALANCE", func(a A) any { return a.Balance }),
		cli.Col("CREDIT", func(a A) any { return a.Credit }),
		cli.Col("RESERVED", func(a A) any { return a.Reserved }),
		cli.Col("AVAILABLE", available),
		cli.Col("RATE TABLE", func(a A) any { return a.RateTable }),
		cli.Col("CALLS", func(a A) any { return a.Live }),
		cli.Col("LOCKED", func(a A) any { return a.Locked }),
		cli.Col("DAYS LEFT", func(a A) any {
			if a.DaysLeft == nil {
				return nil
			}
			if *a.DaysLeft > 365 && format == render.Table {
				return "over a year"
			}
			return int(*a.DaysLeft)
		}),
	}
}

// turnedOff names the settings of an account that have no effect, each with its cause.
func turnedOff(a client.Account) any {
	var all []string
	for _, off := range a.TurnedOff {
		all = append(all, off.Setting+" by "+off.By)
	}
	return strings.Join(all, ", ")
}

// available returns the amount that an account's further calls may cost, or nil for a carrier that sets no limit.
func available(a client.Account) any {
	if a.Type == "carrier" && !a.Prepaid && a.MaxOwed == 0 {
		return nil
	}
	return a.Available
}

// onlyFor returns a column that is empty for accounts of any other type.
func onlyFor(accountType, head string, value func(client.Account) any) render.Column[client.Account] {
	return cli.Col(head, func(a client.Account) any {
		if a.Type != accountType {
			return nil
		}
		return value(a)
	})
}

func accountStatus() []render.Column[client.Account] {
	type A = client.Account
	return []render.Column[A]{
		cli.Col("BALANCE", func(a A) any { return a.Balance }),
		onlyFor("carrier", "WE OWE", func(a A) any { return max(a.Balance, 0) }),
		onlyFor("carrier", "PREPAID LEFT", func(a A) any { return unlessZero(max(-a.Balance, 0)) }),
		cli.Col("RESERVED", func(a A) any { return a.Reserved }),
		cli.Col("AVAILABLE", available),
		cli.Col("GIFT", func(a A) any { return unlessZero(a.Gift) }),
		cli.Col("ARREARS", func(a A) any { return unlessZero(a.Arrears) }),
		onlyFor("customer", "SPENT TODAY", func(a A) any { return a.Spent }),
		cli.Col("CALLS", func(a A) any { return a.Live }),
		onlyFor("customer", "CALLS EVER", func(a A) any { return a.CallsTotal }),
		cli.Col("CREATED", func(a A) any { return a.Created }),
	}
}

// accountPay returns a command that moves money between the operator and an account.
func (a *app) accountPay(use, short string) *cobra.Command {
	cmd := &cobra.Command{Use: use + " ID AMOUNT", Short: short, Args: cobra.ExactArgs(2)}
	cmd.Example = "  tandem account " + use + " acme 100 --method bank --reference INV-17"
	if use == "adjust" {
		cmd.Long = short + ". Put \"--\" before a negative amount: tandem account adjust acme -- -5.00"
	}
	var p client.Payment
	cmd.Flags().StringVar(&p.Memo, "memo", "", "note to store in the ledger")
	cmd.Flags().StringVar(&p.Method, "method", "", "payment method, such as bank, card or cash")
	cmd.Flags().StringVar(&p.Reference, "reference", "", "bank reference or invoice number; it must be unique within the account, unless its payment was undone")
	cmd.Flags().StringVar(&p.Invoice, "invoice", "", "number of the invoice that the payment settles first, or that a refund opens again")
	if use != "adjust" {
		cmd.Flags().BoolVar(&p.Opening, "opening", false, "book the amount as the account's opening balance")
	}
	key := cmd.Flags().String("key", "", "idempotency key: repeating the command with the same key books the payment only once")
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
		toCarrier := false
		if use == "debit" || use == "topup" && amount < 0 { // otherwise the result's sign shows the account type
			account, _, _ := c.Account(ctx, id) // the payment itself reports any error
			toCarrier = account.Type == "carrier"
		}
		if toCarrier && amount < 0 {
			return cli.Usage(fmt.Errorf("a payment to carrier %q cannot be negative: book a refund with tandem account adjust", id))
		}
		if *key == "" && use == "topup" && !a.Flags.Yes { // a command with a key may be a retry, whose first try has settled the invoice
			if err := checkOverpayment(ctx, c, id, p); err != nil {
				return err
			}
		}
		*key = cmp.Or(*key, client.NewKey())
		posted, err := pay(ctx, id, p, *key)
		if err != nil {
			again := fmt.Sprintf("tandem account %s %s%s -- %s", use, settings.Quote(id), cli.Once(*key, p.Memo)+paymentFlags(p), amount)
			return cli.Unpaid(cmd, fmt.Sprintf("account %q not %s %s", id, done, amount), err, again)
		}
		what := fmt.Sprintf("account %q %s %s %s", id, done, amount, posted.Currency)
		if toCarrier || p.Amount > 0 && posted.Amount < 0 {
			what = fmt.Sprintf("carrier %q paid: we owe it %s %s less", id, amount, posted.Currency)
		}
		if posted.Duplicate {
			what = fmt.Sprintf("nothing booked: payment %d of account %q already has this key", posted.Number, id)
		}
		change := cli.Change{What: what, Index: posted.Index, Object: posted, Unchanged: posted.Duplicate}
		if posted.Number != 0 && !posted.Duplicate {
			change.Undo = fmt.Sprint("tandem account payment undo ", posted.Number)
		}
		return a.Changed(change)
	})
	return cmd
}

// checkOverpayment asks for a confirmation if a payment exceeds the open amount of the invoice that it names.
func checkOverpayment(ctx context.Context, c *client.Client, account string, p client.Payment) error {
	if p.Invoice == "" {
		return nil
	}
	d, err := c.Invoices().Get(ctx, p.Invoice)
	if err != nil || d.Account != account || p.Amount <= d.Open { // the payment itself reports a wrong invoice
		return nil
	}
	return cli.Refused(fmt.Sprintf("book %s %s for invoice %s", p.Amount, d.Currency, d.Number),
		fmt.Sprintf("only %s %s of it is open, and the rest would stay in the account", d.Open, d.Currency))
}

// paymentFlags returns the command-line flags for a payment's details, other than its amount and memo.
func paymentFlags(p client.Payment) (flags string) {
	if p.Method != "" {
		flags += " --method " + settings.Quote(p.Method)
	}
	if p.Reference != "" {
		flags += " --reference " + settings.Quote(p.Reference)
	}
	if p.Invoice != "" {
		flags += " --invoice " + settings.Quote(p.Invoice)
	}
	if p.Opening {
		flags += " --opening"
	}
	return flags
}

func (a *app) accountTime() *cobra.Command {
	cmd := &cobra.Command{Use: "time ID NUMBER", Short: "Show how long an account can afford to call a number", Args: cobra.ExactArgs(2)}
	cmd.Long = "Prints how long an account can afford to call the given number, in seconds. For a customer, the time is\n" +
		"based on its available balance. For a prepaid carrier, the time is based on what is left of our prepayment."
	caller := cmd.Flags().String("caller", "", "caller's number")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		s, _, err := c.Simulate(ctx, client.SimulateRequest{Account: args[0], Callee: args[1], Caller: *caller})
		if err != nil {
			return err
		}
		if s.SIPStatus != 0 {
			return &cli.Failure{
				Code: cli.ExitFailed, What: fmt.Sprintf("the call would be rejected with %d (%s)", s.SIPStatus, s.Code), Why: s.Detail,
				Next: fmt.Sprintf("tandem route simulate %s --account %s", settings.Quote(args[1]), settings.Quote(args[0])),
			}
		}
		_, err = fmt.Fprintln(a.Out, int(s.Affords.Duration().Seconds()))
		return err
	})
	return cmd
}

func (a *app) accountLock(use string, locked bool) *cobra.Command {
	cmd := &cobra.Command{Use: use + " ID", Short: "Lock an account, so that its calls are rejected", Args: cobra.ExactArgs(1)}
	undo := "unlock"
	if !locked {
		cmd.Short, undo = "Unlock an account, so that it can call again", "lock"
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		before, _, unread := c.Account(ctx, args[0])
		account, r, err := c.LockAccount(ctx, args[0], locked)
		if err != nil {
			return fmt.Errorf("account %q not %sed: %w", args[0], use, err)
		}
		what := fmt.Sprintf("account %q %sed", args[0], use)
		for _, off := range account.TurnedOff {
			if off.Setting == "locked" {
				what += fmt.Sprintf(", but it still gets calls, because the parameter %s turns the lock off", off.By)
			}
		}
		done := cli.Change{What: what, Index: r.Index, Object: account}
		if unread == nil && before.Locked != locked {
			done.Undo = fmt.Sprintf("tandem account %s %s", undo, settings.Quote(args[0]))
		}
		return a.Changed(done)
	})
	return cmd
}

func (a *app) accountLedger() *cobra.Command {
	cmd := &cobra.Command{Use: "ledger ID", Short: "List an account's ledger entries, newest first", Args: cobra.ExactArgs(1)}
	p, f := client.LedgerPeriod{}, cmd.Flags()
	limit := f.Int("limit", 50, "maximum number of entries; 0 lists all, which is the default for a period")
	f.StringVar(&p.Period, "period", "", "only entries of this period, as in a statement: yesterday, last-week, last-month, 2026-11 or 2026-11-21")
	f.StringVar(&p.From, "from", "", "start of the period: 2026-11-21, 2026-11-21T10:00, RFC 3339 or an age such as 24h")
	f.StringVar(&p.To, "to", "", "end of the period, exclusive, in the same formats as --from")
	f.StringVar(&p.Zone, "zone", "", "time zone of the period and of the column AT (default for the period: the account's time zone)")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, args []string) error {
		if p.Period+p.From+p.To != "" && !f.Changed("limit") {
			*limit = 0
		}
		at := func(t client.Transfer) any { return t.At }
		if zone, err := report.LoadZone(p.Zone); p.Zone != "" && err == nil { // the node explains an invalid zone
			at = func(t client.Transfer) any { return t.At.In(zone).Format(client.ZonedTime) }
		}
		partial := false
		items, err := cli.Collect(*limit, client.Each(ctx, client.LedgerQuery{Page: cli.Page(*limit), Account: args[0], LedgerPeriod: p}, noting(&partial, c.Ledger)))
		if err != nil {
			return err
		}
		if partial {
			a.warnPartial()
		}
		type T = client.Transfer
		return cli.Listing(a.Session, items, *limit, []render.Column[T]{
			cli.Col("SEQ", func(t T) any { return id(t.Seq) }),
			cli.Col("AT", at),
			cli.Col("KIND", func(t T) any { return t.Kind }),
			cli.Col("DEBIT", func(t T) any { return t.Debit }),
			cli.Col("CREDIT", func(t T) any { return t.Credit }),
			cli.Col("AMOUNT", func(t T) any { return t.Amount }),
			cli.Col("CUR", func(t T) any { return t.Currency }),
			cli.Col("CDR", func(t T) any { return id(t.CDR) }),
			cli.Col("INDEX", func(t T) any { return t.Index }),
			cli.Col("BY", func(t T) any { return t.Actor }),
			cli.Col("MEMO", func(t T) any { return t.Memo }),
			cli.Col("REVERSES", func(t T) any {
				return strings.ReplaceAll(strings.Trim(fmt.Sprint(slices.Compact(t.Reverses)), "[]"), " ", "-")
			}),
		})
	})
	return cmd
}
