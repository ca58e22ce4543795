package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/fsm"
	"tandem/node/api/client"
	"tandem/node/deck"
)

// customerDeck says what a customer gets of a rate table.
type customerDeck struct {
	markup               deck.Markup
	file, previous, from string
}

func (a *app) rateExport() *cobra.Command {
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
	f.StringVar(&d.from, "from", "0s", "day or time from which changes count")
	f.TextVar(&d.markup.Percent, "percent", billing.Price(0), "markup on prices and connect fees")
	f.TextVar(&d.markup.Fixed, "fixed", billing.Price(0), "markup on the price of a minute")
	f.TextVar(&d.markup.Margin, "min-margin", billing.Price(0), "least markup on the price of a minute")
	f.IntVar(&d.markup.Decimals, "decimals", 9, "round prices up to so many")
	plain := d
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		if *reader != "customer" && (*reader != "" || d != plain) {
			return badUsage("markups and files need --for customer")
		}
		csv, _, err := c.ExportRates(ctx, table)
		if err != nil {
			return err
		}
		if *reader == "" {
			_, err = a.out.Write(csv)
			return err
		}
		t, _, err := c.RateTable(ctx, table)
		if err != nil {
			return err
		}
		return a.offer(d, csv, t.Currency)
	})
	return cmd
}

// offer writes a customer's list of the exported rates.
func (a *app) offer(d customerDeck, export []byte, currency string) error {
	rows, err := deckRows(export)
	if err != nil {
		return err
	}
	since, err := a.moment(d.from, time.Now())
	if err := errors.Join(err, d.markup.Apply(rows)); err != nil {
		return usage(err)
	}
	var before []deck.Row
	if d.previous != "" {
		file, err := a.read(d.previous)
		if err != nil {
			return err
		}
		if before, err = deckRows(file); err != nil {
			return fmt.Errorf("%s: %w", d.previous, err)
		}
	}
	return a.writeTable(d.file, deck.Offer(rows, before, currency, fsm.Instant(since.Unix())))
}

// deckRows reads a price list in which nothing may be wrong.
func deckRows(file []byte) ([]deck.Row, error) {
	d, err := deck.Read(file, deck.Options{})
	if err != nil {
		return nil, err
	}
	if len(d.Problems) > 0 {
		return nil, fmt.Errorf("row %d: %s", d.Problems[0].Row, d.Problems[0].Message)
	}
	return d.Rows, nil
}

// writeTable writes rows in the format that a file's name asks for. Without a name it prints CSV.
func (a *app) writeTable(file string, rows iter.Seq[[]any]) error {
	if file == "" {
		return deck.WriteCSV(a.out, rows)
	}
	write := deck.WriteCSV
	if strings.EqualFold(filepath.Ext(file), ".xlsx") {
		write = deck.WriteXLSX
	}
	var b bytes.Buffer
	if err := write(&b, rows); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return os.WriteFile(file, b.Bytes(), 0o644)
}
