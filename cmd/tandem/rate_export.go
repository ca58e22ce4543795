package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/node/client"
)

// customerDeck says what a customer gets of a rate table.
type customerDeck struct {
	client.PriceListQuery
	file, previous string
}

func (a moneyCommands) rateExport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export TABLE", Short: "Print the rates in force as CSV, or write a customer's price list",
		Long:    "Prints the rates in force as CSV. With --for customer it writes the list that a customer gets; the other flags are for that.",
		Example: "  tandem rate export telco-buy --for customer --percent 12 --decimals 4 --previous may.xlsx --file june.xlsx",
		PreRun:  a.allowTimeForFiles,
	}
	var d customerDeck
	f := cmd.Flags()
	reader := f.String("for", "", "customer: with dates and increments as carriers write them, and changes marked")
	f.StringVar(&d.file, "file", "", "write to this file, .xlsx or .csv")
	f.StringVar(&d.previous, "previous", "", "the list that the customer got before; without it all codes are new")
	f.StringVar(&d.From, "from", "", "day or time whose prices it has, and from which changes count; default: now")
	f.StringVar(&d.Percent, "percent", "0", "markup on prices and connect fees")
	f.StringVar(&d.Fixed, "fixed", "0", "markup on the price of a minute")
	f.StringVar(&d.MinMargin, "min-margin", "0", "least markup on the price of a minute")
	f.StringVar(&d.Decimals, "decimals", "9", "round prices up to so many")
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

// offer writes a customer's list. Without a file it prints CSV.
func (a moneyCommands) offer(ctx context.Context, c *client.Client, table string, d customerDeck) (err error) {
	var previous []byte
	if d.previous != "" {
		if previous, err = a.read(d.previous); err != nil {
			return err
		}
	}
	d.Format = client.FormatOf(d.file)
	list, err := c.PriceList(ctx, table, previous, d.PriceListQuery)
	switch {
	case err != nil:
	case d.file != "":
		err = os.WriteFile(d.file, list, 0o644)
	default:
		_, err = a.Out.Write(list)
	}
	return err
}
