package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
)

// invoiceCommand returns the command "invoice" with its subcommands.
func (a *app) invoiceCommand() *cobra.Command {
	cmd := cli.Group("invoice", "List, issue and export invoices and credit notes",
		a.invoiceList(), a.invoiceShow(), a.invoiceCreate(), a.invoiceCredit(), a.invoiceSend(), a.invoiceExport(), a.invoiceNumbers(), a.invoiceResume(),
		a.fontCommand())
	cmd.Long = "Lists, issues and exports invoices and credit notes. To invoice a customer every month, run\n" +
		"\"tandem account set ID --invoice-period month\". \"tandem help invoices\" explains the steps."
	return cmd
}

func invoiceFilterFlags(cmd *cobra.Command) *client.InvoiceFilter {
	q, f := new(client.InvoiceFilter), cmd.Flags()
	f.StringVar(&q.Account, "account", "", "only the documents that this customer has received")
	f.StringVar(&q.Reseller, "reseller", "", "the documents that this reseller has issued, instead of your own")
	f.StringVar(&q.State, "state", "", "only this state: open, overdue, paid, cancelled, credit-note or undelivered")
	f.StringVar(&q.From, "from", "", "only documents dated on or after this day, such as 2026-11-01")
	f.StringVar(&q.To, "to", "", "only documents dated on or before this day")
	f.StringVar(&q.Search, "search", "", "only documents with this text in the number, the account or the customer's name")
	return q
}

func (a *app) invoiceList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "Search invoices and credit notes, newest first", Args: cobra.NoArgs}
	cmd.Example = "  tandem invoice list --state overdue"
	filter, limit := invoiceFilterFlags(cmd), cmd.Flags().Int("limit", 50, "maximum number of documents; 0 lists all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(*limit, client.Each(ctx, client.InvoiceQuery{Page: cli.Page(*limit), InvoiceFilter: *filter}, c.Invoices().List))
		if err != nil {
			return err
		}
		type I = client.Invoice
		return cli.Listing(a.Session, items, *limit, []render.Column[I]{
			cli.Col("NUMBER", func(d I) any { return d.Number }),
			cli.Col("DATE", func(d I) any { return d.Date }),
			cli.Col("ACCOUNT", func(d I) any { return d.Account }),
			cli.Col("NET", func(d I) any { return d.Net }),
			cli.Col("TAX", func(d I) any { return d.Tax }),
			cli.Col("TOTAL", func(d I) any { return d.Total }),
			cli.Col("OPEN", func(d I) any { return d.Open }),
			cli.Col("CUR", func(d I) any { return d.Currency }),
			cli.Col("DUE", func(d I) any { return d.Due }),
			cli.Col("STATE", func(d I) any { return d.State }),
			cli.Col("CORRECTS", func(d I) any { return d.Corrects }),
		})
	})
	return cmd
}

func (a *app) invoiceShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show NUMBER", Short: "Show an invoice or a credit note, or save it as PDF", Args: cobra.ExactArgs(1)}
	cmd.Example = "  tandem invoice show INV-2026-000017 --file invoice.pdf"
	file := cmd.Flags().String("file", "", "save the document to this PDF file")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		if *file != "" {
			data, err := c.Invoices().PDF(ctx, args[0])
			return a.saveDownload(*file, data, err)
		}
		d, err := c.Invoices().Get(ctx, args[0])
		if err != nil {
			return err
		}
		return a.printInvoice(&d)
	})
	return cmd
}

// printInvoice shows a document in English, followed by what has happened since it was issued.
func (a *app) printInvoice(d *client.Invoice) error {
	if a.Flags.Format != render.Table {
		return render.Object(a.Printer(), d, nil)
	}
	d.Language = ""
	text := export.Text(report.Invoice(d, report.Artwork{}))
	if d.Number == "" {
		text += fmt.Sprintf("\nSeller: %q\nCustomer: %q\n%s", d.Seller.Name, d.Buyer.Name, cli.GapLines(d.Gaps))
	}
	if d.Number != "" {
		text += fmt.Sprintf("\nState: %s\nOpen: %s %s\n", d.State, d.Open.Format(d.Currency), d.Currency)
	}
	for _, s := range d.Settlements {
		by := strings.TrimSpace(s.By + " " + s.CreditNote)
		if s.Payment != 0 {
			by += fmt.Sprint(" ", s.Payment)
		}
		text += fmt.Sprintf("Settled: %s at %s by %s\n", s.Amount.Format(d.Currency), s.At, by)
	}
	if !d.Mailed.IsZero() {
		text += fmt.Sprintf("Mailed: %s\n", d.Mailed)
	}
	if d.MailError != "" {
		text += fmt.Sprintf("Mail failed: %s\n", d.MailError)
	}
	_, err := fmt.Fprint(a.Out, text)
	return err
}

func (a *app) saveDownload(name string, data []byte, err error) error {
	if err == nil {
		err = os.WriteFile(name, data, 0o640)
	}
	if err != nil {
		return err
	}
	return a.Say("%s written, %d bytes\n", name, len(data))
}

const invoiceKeyHelp = "idempotency key: repeating the command with the same key issues the document only once"

func (a *app) invoiceCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create --account ID", Short: "Issue an invoice for the charges that are on no invoice yet", Args: cobra.NoArgs}
	cmd.Long = "Issues an invoice for all charges of a customer that are on no invoice yet. An invoice cannot be changed or\n" +
		"deleted, so check it with --dry-run first."
	cmd.Example = "  tandem invoice create --account acme --period last-month --dry-run"
	var in client.InvoiceRequest
	f := cmd.Flags()
	f.StringVar(&in.Period, "period", "", "invoice the charges up to the end of this period, such as today or last-month (default: up to now)")
	account, key := f.String("account", "", "the customer's account"), f.String("key", "", invoiceKeyHelp)
	dry := f.Bool("dry-run", false, "show the invoice without issuing it")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) error {
		if *account == "" {
			return cli.BadUsage("--account is required")
		}
		if *key = cmp.Or(*key, client.NewKey()); *dry {
			d, err := c.Invoices().Preview(ctx, *account, in)
			if err != nil {
				return err
			}
			return cmp.Or(a.printInvoice(&d), c.DryRun(ctx, func(c *client.Client) error {
				if _, _, err := c.Invoices().Issue(ctx, *account, in, *key); err != nil {
					return fmt.Errorf("the invoice could not be issued: %w", err)
				}
				return nil
			}))
		}
		d, r, err := c.Invoices().Issue(ctx, *account, in, *key)
		if err != nil {
			return cli.Unpaid(cmd, "no invoice was issued", err, "tandem invoice create --account "+settings.Quote(*account)+repeatedFlags(cmd, *key, "period"))
		}
		return a.printIssued(&d, r, "to cancel it, run tandem invoice credit "+d.Number+" --rebill --reason cancelled")
	})
	return cmd
}

// repeatedFlags returns the idempotency key and each named flag that the user has given, for repeating a command.
func repeatedFlags(cmd *cobra.Command, key string, names ...string) (flags string) {
	for _, name := range names {
		if f := cmd.Flag(name); f.Changed {
			flags += " --" + name + "=" + settings.Quote(f.Value.String())
		}
	}
	return flags + cli.Once(key, "")
}

func (a *app) printIssued(d *client.Invoice, r client.Receipt, next string) error {
	what := fmt.Sprintf("%s issued to account %q: %s + %s tax = %s %s", d.Number, d.Account,
		d.Net.Format(d.Currency), d.Tax.Format(d.Currency), d.Total.Format(d.Currency), d.Currency)
	if d.Open > 0 {
		what += fmt.Sprintf(", %s to pay by %s", d.Open.Format(d.Currency), d.Due)
	}
	return a.Changed(cli.Change{What: what, Index: r.Index, Next: next, Object: d})
}

func (a *app) invoiceCredit() *cobra.Command {
	cmd := &cobra.Command{Use: "credit NUMBER --reason TEXT", Short: "Issue a credit note for all or part of an invoice", Args: cobra.ExactArgs(1)}
	cmd.Example = "  tandem invoice credit INV-2026-000017 --amount 20 --reason \"Outage on 3 November\""
	var in client.CreditRequest
	f := cmd.Flags()
	f.StringVar(&in.Reason, "reason", "", "the reason, which is printed on the credit note")
	f.BoolVar(&in.Rebill, "rebill", false, "cancel the invoice without giving money back, and put its charges on the next invoice")
	amount := f.String("amount", "", "the amount to credit, before tax (default: all that has not been credited yet)")
	rate := f.String("tax-rate", "", "the tax rate of the amount in percent, if the invoice has several tax rates")
	key := f.String("key", "", invoiceKeyHelp)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) (err error) {
		if f.Changed("amount") {
			in.Amount = new(billing.Amount)
			err = in.Amount.UnmarshalText([]byte(*amount))
		}
		if f.Changed("tax-rate") && err == nil {
			in.Rate = new(billing.Percent)
			err = in.Rate.UnmarshalText([]byte(*rate))
		}
		if err != nil {
			return cli.Usage(err)
		}
		if in.Reason == "" {
			return cli.BadUsage("--reason is required, because the credit note must say why it was issued")
		}
		*key = cmp.Or(*key, client.NewKey())
		d, r, err := c.Invoices().Credit(ctx, args[0], in, *key)
		if err != nil {
			again := "tandem invoice credit " + settings.Quote(args[0]) + repeatedFlags(cmd, *key, "reason", "amount", "tax-rate", "rebill")
			return cli.Unpaid(cmd, "no credit note was issued", err, again)
		}
		return a.printIssued(&d, r, "")
	})
	return cmd
}

func (a *app) invoiceSend() *cobra.Command {
	cmd := &cobra.Command{Use: "send NUMBER", Short: "Mail an invoice or a credit note to its account again", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		d, r, err := c.Invoices().Send(ctx, args[0])
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("%s queued for mailing to account %q", d.Number, d.Account), Index: r.Index, Object: d})
	})
	return cmd
}

func (a *app) invoiceExport() *cobra.Command {
	cmd := &cobra.Command{Use: "export", Short: "Export invoices and credit notes as CSV for accounting", Args: cobra.NoArgs, PreRun: a.AllowTimeForFiles}
	cmd.Example = "  tandem invoice export --from 2026-11-01 --to 2026-11-30 --file november.csv"
	filter, file := invoiceFilterFlags(cmd), cmd.Flags().String("file", "", "write to this file instead of the standard output")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		data, err := c.Invoices().Export(ctx, *filter)
		if *file != "" || err != nil {
			return a.saveDownload(*file, data, err)
		}
		_, err = a.Out.Write(data)
		return err
	})
	return cmd
}

func (a *app) invoiceNumbers() *cobra.Command {
	cmd := &cobra.Command{Use: "numbers", Short: "Show the next number of each series of invoices and credit notes", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		numbers, err := c.Invoices().Numbers(ctx)
		if err != nil {
			return err
		}
		type N = client.InvoiceNumbers
		err = render.Object(a.Printer(), numbers, []render.Column[N]{
			cli.Col("ON HOLD", func(n N) any { return n.Paused }),
			cli.Col("NEXT", func(n N) any { return n.Next }),
		})
		if err != nil || !numbers.Paused {
			return err
		}
		return a.Say("next: compare these numbers with the documents that were sent before the restore, then run tandem invoice resume\n")
	})
	return cmd
}

func (a *app) invoiceResume() *cobra.Command {
	cmd := &cobra.Command{
		Use: "resume [NUMBER...]", Short: "Confirm the next invoice numbers after a restore, and resume invoicing", Args: cobra.ArbitraryArgs,
		Long: "A restore can lose documents that customers have already received. Give the next unused number of each series that\n" +
			"has lost documents. The other series continue as \"tandem invoice numbers\" shows.",
		Example: "  tandem invoice resume INV-2027-000018 CN-2027-000003 --yes",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, next []string) error {
		if !a.Flags.Yes {
			return cli.Refused("resume invoicing", "if a next number is too low, two documents get the same number; check it with tandem invoice numbers")
		}
		done, err := c.Invoices().ConfirmNumbers(ctx, next)
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: "invoicing resumed", Index: done.Index, Object: done})
	})
	return cmd
}
