package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
)

// customerDeck holds the options for exporting a rate table as a rate deck for a customer.
type customerDeck struct {
	client.RateDeckQuery
	file, previous string
}

func (a *app) rateExport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export TABLE", Short: "Export the current rates as CSV, or write a rate deck for a customer",
		Long:    "Prints the current rates as CSV. With --for customer, it writes a rate deck to send to a customer.\nAll other flags require --for customer.",
		Example: "  tandem rate export telco-buy --for customer --percent 12 --decimals 4 --previous may.xlsx --file june.xlsx",
		PreRun:  a.AllowTimeForFiles,
	}
	var d customerDeck
	f := cmd.Flags()
	reader := f.String("for", "", "set to customer for a rate deck with effective dates, increments and marked changes")
	f.StringVar(&d.file, "file", "", "write to this file, .xlsx or .csv")
	f.StringVar(&d.previous, "previous", "", "the deck that the customer received last time; without it, all prefixes are marked as new")
	f.StringVar(&d.From, "from", "", "date or time from which the exported rates apply (default: now)")
	f.StringVar(&d.Percent, "percent", "0", "markup in percent on prices and connect fees")
	f.StringVar(&d.Fixed, "fixed", "0", "fixed markup on the price per minute")
	f.StringVar(&d.MinMargin, "min-margin", "0", "minimum markup on the price per minute")
	f.StringVar(&d.Decimals, "decimals", "9", "round prices up to this many decimals")
	plain := d
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		if *reader == "customer" {
			return a.offer(ctx, c, table, d)
		}
		if *reader != "" || d != plain {
			return cli.BadUsage("markups and files need --for customer")
		}
		csv, _, err := c.ExportRates(ctx, table)
		if err == nil {
			_, err = a.Out.Write(csv)
		}
		return err
	})
	return cmd
}

// offer writes a rate deck for a customer. If no file is given, it prints the deck as CSV.
func (a *app) offer(ctx context.Context, c *client.Client, table string, d customerDeck) (err error) {
	var previous []byte
	if d.previous != "" {
		if previous, err = cli.ReadFile(d.previous, a.In, client.MaxDeckFile); err != nil {
			return err
		}
	}
	d.Format = client.FormatOf(d.file)
	list, err := c.RateDeck(ctx, table, previous, d.RateDeckQuery)
	switch {
	case err != nil:
	case d.file != "":
		err = os.WriteFile(d.file, list, 0o644)
	default:
		_, err = a.Raw.Write(list)
	}
	return err
}
